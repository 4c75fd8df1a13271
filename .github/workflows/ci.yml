name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  linux:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # `make check` needs Debian's packages, and bench/limits.txt is for this release's libraries.
    # The tests create namespaces, and need a process 1 that reaps orphans.
    container:
      image: debian:12
      options: --init --privileged
    steps:
      - run: apt-get update && apt-get install -y ca-certificates g++ git make procps
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # some tests build released versions
      # The steps run as root, but the folder belongs to the runner's user.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
        with:
          environment-name: tools
          create-args: gxx=16 cmake=4.4 python=3.15 nodejs=26 openjdk=25 maven go
          micromamba-root-path: /opt/micromamba
      # Only these programs go on the PATH, and the compilers use Debian's libraries.
      - run: |
          tools=/opt/micromamba/envs/tools/bin
          for name in cmake python3 node npm java javac jar mvn go; do
            ln -s "$tools/$name" /usr/local/bin
          done
          for pair in cc=gcc gcc=gcc c++=g++ g++=g++; do
            wrapper=/usr/local/bin/${pair%=*}
            printf '#!/bin/sh\nexec %s --sysroot=/ "$@"\n' "$tools/${pair#*=}" >"$wrapper"
            chmod +x "$wrapper"
          done
      - run: .ci/run

  macos:
    runs-on: macos-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - run: brew install hiredis redis
      - run: make demo
