# Prints `make help`, from the rules "target:  ## text" in the files that it reads.
#
#     awk -v order='Group_name: target target Other_group: target' -f help.awk MAKEFILE...

/^[a-z-]+:.*  ## / {
    text[substr($0, 1, index($0, ":") - 1)] = substr($0, index($0, "  ## ") + length("  ## "))
}

END {
    count = split(order, words, " ")
    for (i = 1; i <= count; i++) {
        word = words[i]
        if (word ~ /:$/) {
            gsub(/_/, " ", word)
            print (i > 1 ? "\n" : "") word
        } else {
            printf "  make %-16s %s\n", word, text[word]
        }
    }
    print "\nTargets install the Debian packages that they need, with sudo unless you are root."
    print "At a terminal they ask first. Add NO_INSTALL=1 to list the missing packages instead."
}
