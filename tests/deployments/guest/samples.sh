#!/bin/bash
# Reads the samples from their files.

# sample PATTERN: prints the block of docs/containers.md that has such a line, or fails.
sample() {
    awk -v pattern="$1" '
        /^```/ && is_inside && is_found { printf "%s", block; exit }
        /^```/ { is_inside = !is_inside; block = ""; next }
        is_inside { block = block $0 "\n"; is_found = is_found || $0 ~ pattern }
        END { exit !is_found }' docs/containers.md ||
        fail "docs/containers.md has no block with '$1'"
}

# The commands in the comment at the top of the unit.
unit_steps() {
    sed -n '/^\[Unit\]/q; s/^#     //p' examples/leader.service | grep . ||
        fail 'examples/leader.service has no steps'
}
