#!/bin/sh
# Compares C and C++ files with what clang-format makes of them.
#
#     format.sh check FILE...     shows the differences; fails if there are any
#     format.sh fix FILE...       makes them as they should be
#
# Run it in the top folder, with paths that start there.
#
# clang-format has no way to leave a comment behind code in the column that somebody chose for it.
# So the blanks between code and a comment do not count, and are left alone.

. tools/packages/clang.sh
work=$(mktemp -d) || exit 1
trap 'rm -rf "$work"' EXIT
command=$1
shift
different=
[ $# -gt 0 ] || exit 0

# clang-format would read any other file as C++, and garble it.
for file; do
    case $file in
    *.c | *.cc | *.h) ;;
    *)
        echo "format.sh: $file is not C or C++ (.c, .cc or .h); no file was changed" >&2
        exit 2
        ;;
    esac
done

squeeze() {
    sed -i 's|\([^[:blank:]]\)[[:blank:]]\{1,\}\(/[*/]\)|\1 \2|' "$@"
}

# A program takes longer to start than to handle a file, so each gets copies of all files at once.
mkdir "$work/is" "$work/should"
for copy in is should; do
    cp --parents .clang-format "$@" "$work/$copy" || exit 1
done
(cd "$work/should" && "clang-format-$clang_version" -i "$@" && squeeze "$@") || exit 1
(cd "$work/is" && squeeze "$@") || exit 1

for file; do
    ! diff -u --label "$file" --label "$file, formatted" "$work/is/$file" "$work/should/$file" \
        >"$work/patch" || continue
    different="$different $file"
    case $command in
    fix) patch --quiet --ignore-whitespace --no-backup-if-mismatch "$file" "$work/patch" ;;
    *) cat "$work/patch" ;;
    esac || exit 1
done

if [ "$command" != fix ] && [ -n "$different" ]; then
    # `make format` would skip a file that is already committed.
    echo "To format these files, run: sh $0 fix$different" >&2
    exit 1
fi
