# Prints a list of mutants with corrected first lines, for `mutants.sh --learn`.
#
#     awk -v learned=FILE -f tools/mutants/learn.awk LIST
#
# FILE has lines "name suite:test" or "name suite". That suite comes first, and the others stay.

BEGIN { while ((getline <learned) > 0) target_of[$1] = $2 }

/^[^ \t#+-]/ && $1 in target_of {
    line = $1 " " target_of[$1]
    split(target_of[$1], first, ":")
    for (i = 2; i <= NF; i++) {
        sub(/:.*/, "", $i)
        if ($i != first[1]) line = line " " $i
    }
    $0 = line
}
{ print }
