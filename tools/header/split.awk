# Prints a form of dlock.h for tests that share one compiled copy of the implementation.
#
#     awk -v keep=PATTERN -f tools/header/split.awk
#
# The static functions and variables of src/ become external, so that tests can still reach them.
# Only the files whose paths match the pattern keep the bodies of their functions. The other files
# keep prototypes, and weak variables, so that sizeof works and each variable has one address.
# Inline functions stay as they are. Errors and debuggers name the lines of src/.

# Prints a line of the implementation. The formatter puts a function's braces on lines of their own.
function convert(line, is_kept) {
    if (line ~ /^static inline |weakref/) {
        sub(/weakref/, "unused, weakref", line)
        print line
    } else if (line ~ /^(static|DLOCK_DEF) [^=]*\(/) {
        sub(/^static /, "", line)
        print line
        state = is_kept ? "" : "head"
    } else if (state == "head" && line == "{") {
        print ";"
        state = "body"
    } else if (state == "body") {
        if (line == "}") state = ""
    } else {
        sub(/^static /, is_kept ? "" : "DLOCKI_WEAK ", line)
        print line
    }
}

function emit(name,    path, line, number, status, quoted) {
    path = name ~ /^build\// ? name : "src/" name
    if (name in begun) return
    begun[name] = 1
    print "#line 1 \"" path "\""
    while ((status = (getline line < path)) > 0) {
        number++
        if (line ~ /^#include "/) {
            split(line, quoted, "\"")
            emit(quoted[2])
        } else if (name !~ /\// || name ~ /^cxx\//) {
            if (line != "#pragma once") print line
        } else if (line != "#pragma once") {
            convert(line, keep != "" && path ~ keep)
        }
        if (line ~ /^(#include "|#pragma once|}$|#e)/) print "#line " number + 1 " \"" path "\""
    }
    if (status < 0) {
        print "split: cannot read " path | "cat >&2"
        exit 1
    }
    close(path)
}

BEGIN {
    # A constant of C++ cannot be weak. C++ files get this form only from `make lint`.
    print "#ifdef __cplusplus\n#define DLOCKI_WEAK static __attribute__((unused))"
    print "#else\n#define DLOCKI_WEAK __attribute__((weak))\n#endif"
    emit("dlock.h")
}
