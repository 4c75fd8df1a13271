#!/bin/sh
# The clang of the linters, the sanitizers and the fuzzers. Scripts read this file with ".", and the
# Makefile reads the version from it.
# shellcheck disable=SC2034 # for those scripts

clang_version=22
clang=clang-$clang_version
clangxx=clang++-$clang_version
