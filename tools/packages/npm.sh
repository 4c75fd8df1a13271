#!/bin/sh
# Fetches the packages of npm that dlock is compared with, unless they are there: to
# build/neighbours, in the versions of tests/live/neighbours/package-lock.json. That file is
# renewed, there, by `npm install --package-lock-only --omit-lockfile-registry-resolved`.
#
# `npm.sh FROM TO` does the same for the package-lock.json of another folder.
set -e

cd "$(dirname "$0")/../.."
wanted=${1:-tests/live/neighbours}
packages=${2:-build/neighbours}
mkdir -p "$packages"
# Suites that run side by side may ask for the packages.
exec 9>"$packages/lock"
flock 9
cmp -s "$wanted/package-lock.json" "$packages/installed" && exit
cp "$wanted"/package*.json "$packages"
npm ci --prefix "$packages" --ignore-scripts --no-audit --no-fund
cp "$wanted/package-lock.json" "$packages/installed"
