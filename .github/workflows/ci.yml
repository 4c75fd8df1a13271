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
    # `make check` needs Debian's packages, and bench/limits.txt is for this release's compiler.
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
      - run: .ci/run

  macos:
    runs-on: macos-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - run: brew install hiredis redis
      - run: make demo
