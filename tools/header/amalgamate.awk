# Prints dlock.h, made of src/. tools/header.sh runs it.
#
# Each #include "file" is replaced by that file. After its first comment, a file has "#pragma once"
# and the includes that it needs to compile alone, up to an empty line. These lines are left out.
# They may name only files that are complete by then, so src/dlock.h fixes the order of the layers.
# A banner names the file of the lines below it, so it is repeated after a nested file.
# The variable `generated` names the file to read in place of the one below build/.

function fail(text) {
    print "amalgamate: " text | "cat >&2"
    exit 1
}

function put(line) {
    if (line != "" || previous != "") print line
    previous = line
}

function banner(path,    dashes) {
    while (length(dashes path) < 93) dashes = dashes "-"
    put("")
    put("/* " dashes " " path " */")
    announced = path
}

function emit(name,    path, file, line, status, in_head, quoted) {
    path = file = "src/" name
    if (name ~ /^build\//) {
        path = name
        file = generated
    }
    if (name in begun) fail(path " is included twice")
    begun[name] = 1
    while ((status = (getline line < file)) > 0) {
        if (line == "#pragma once") {
            in_head = 1
        } else if (line ~ /^#include "/) {
            split(line, quoted, "\"")
            if (!in_head) emit(quoted[2])
            else if (!(quoted[2] in done)) fail(path " uses " quoted[2] ", which is not before it")
        } else if (!in_head || line == "") {
            in_head = 0
            if (line != "" && path != announced) banner(path)
            put(line)
        } else if (line !~ /^#include </) {
            fail(path " needs an empty line after its includes")
        }
    }
    if (status < 0) fail("cannot read " path)
    close(file)
    done[name] = 1
}

BEGIN {
    announced = "src/manual.h"   # no banner: the first line of dlock.h must give the version
    emit("dlock.h")
}
