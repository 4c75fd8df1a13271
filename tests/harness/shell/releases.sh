#!/bin/sh
# Gets released versions from the git history. Read with "." in the top folder.

released_versions() { awk '/^[0-9]/ { print $1 }' tests/releases/commits.txt; }
commit_of() { awk -v version="$1" '$1 == version { print $2 }' tests/releases/commits.txt; }

# has_history_for WHAT: if it fails, it says that WHAT is left out. It looks only for the oldest
# release, so that a wrong line in the list fails a test and does not leave it out.
has_history_for() {
    git cat-file -e "$(commit_of "$(released_versions | head -n 1)")" 2>/dev/null && return
    echo "left out: $1: this copy lacks the git history"
    return 1
}

# unpack_release VERSION FOLDER [PATH...]: the paths must include dlock.h.
unpack_release() (
    wanted=$1 unpacked=$2
    shift 2
    mkdir -p "$unpacked" && git archive "$(commit_of "$wanted")" "$@" | tar -x -C "$unpacked" &&
        head -n 1 "$unpacked/dlock.h" | grep -qF " v$wanted "
)
