#!/bin/sh
# Mistyped arguments and URLs.
#
#     sh tests/cli/usage/test_command_slips.sh build/debug/dlock
#
# Needs redis-server and redis-cli; uses only its own servers.
# shellcheck disable=SC2016 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/usage/test_command_slips.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh

# fails STATUS TEXT ARGUMENT...
fails() {
    expected=$1 text=$2
    shift 2
    run 20 "$dlock" "$@"
    is "$status" "$expected" && says "$text" && not says hunter2
}

check 'an option is named as typed' fails 64 ': --timeout needs a time' --timeout soon job true
check 'a letter in a group is named' fails 64 ': -w needs a time' --verbose -xw soon job true
check 'a missing value' fails 64 ': --wait needs a value' --wait
check 'a surplus value' fails 64 ': --verbose takes no value' --verbose=hunter2 job true
check 'an unknown letter' fails 64 ': -z is not an option' -nz job true
check 'a wrong number' fails 64 ': --conflict-exit-code needs' --conflict-exit-code x job true
check 'a URL as the key' fails 64 'with -u' "unix://:hunter2@$socket" true
check 'a mistyped action' fails 64 'did you mean status' statsu true
check 'unlock runs no program' fails 64 'dlock -- unlock true' unlock true </dev/null
check 'UNLOCK runs no program' fails 64 'dlock break true' UNLOCK true </dev/null
run 20 "$dlock" -- unlock true </dev/null
check 'unlock is a key after --' is "$status" 0
run 20 "$dlock" true "$dlock" release true </dev/null
check 'release is a key in a script' is "$status" 0

check 'a variable in the prefix' fails 64 'prefix=%24STAGE:' -u "$DLOCK_URL?prefix=\$STAGE:" a true
check 'a password in the path' fails 69 'not shown' -u "$DLOCK_URL&password=hunter2" job true

run 20 "$dlock" -u "$DLOCK_URL?prefix=%24STAGE:" '$JOB' printenv DLOCK_REDIS_KEY
check 'a key may have a dollar' says_only '$STAGE:$JOB'
run 20 "$dlock" --label "$(printf 'caf\303\251')" job true
check 'a label need not be ASCII' is "$status" 0
run 20 "$dlock" --help
check 'the help has --max-locks' says --max-locks

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
