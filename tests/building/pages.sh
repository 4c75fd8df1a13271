#!/bin/sh
# Sets `pages` to all pages of the manual. Read with ".".

# shellcheck disable=SC2034 # the scripts that read this file use it
pages="README.md CHANGELOG.md CONTRIBUTING.md $(find docs -name '*.md' | sort | xargs)"
