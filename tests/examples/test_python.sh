#!/bin/sh
# make library, and examples/dlock.py with that library. binding.py has the tests of the module.
#
#     sh tests/examples/test_python.sh build/debug/any build/debug/any-dlock build/debug/dlock
# shellcheck source=tests/stress/any.sh
. "$(dirname "$0")/../stress/any.sh"
unset MAKEFLAGS MAKELEVEL MFLAGS
PATH=$(dirname "$(realpath "$2")"):$(dirname "$(realpath "$3")"):$PATH
export DLOCK_LIBRARY="$work/copy/build/libdlock.so" PYTHONPATH="$PWD/examples"
export REDIS_URL="unix://$socket" PYTHONDONTWRITEBYTECODE=1

# --- the library ---

mkdir "$work/copy"
cp -R Makefile dlock.h bench cli examples fuzz stress tests tools "$work/copy"
library() { run 300 make -C "$work/copy" library "$@"; }

library CFLAGS='-O0 -g0'
check 'make library' eval "is $status 0 && says 'libdlock.so, with TLS'"
sed '/^#endif .* DLOCK_H /q' dlock.h >"$work/public.h"
run 60 python3 -c 'import dlock; dlock.Locks("rediss://localhost").close()'
check 'it accepts a URL with TLS' is "$status" 0
# shellcheck disable=SC2046 # words
run 60 python3 -c '
import ctypes, os, sys
size = ctypes.CDLL(os.environ["DLOCK_LIBRARY"]).dlock_sizeof
sys.exit(len(sys.argv) < 5 or not all(size(name.encode()) for name in sys.argv[1:]))
' $(sed -n 's/^\(typedef \)\?struct \(dlock_[a-z_]*\) {.*/\2/p' "$work/public.h")
check 'it knows the size of every public struct' is "$status" 0

# This compiler finds no OpenSSL, and prints its arguments.
printf '#!/bin/sh\n! grep -q openssl && echo "$@"\n' >"$work/cc" && chmod +x "$work/cc"
run 60 sh -c "make -C '$work/copy' library CC='$work/cc' </dev/null"
check 'without OpenSSL, it has no TLS and says so' \
    eval "says 'without TLS, which needs libssl-dev' && says -lhiredis && ! says -lssl"

# --- the module ---

run 60 env DLOCK_LIBRARY="$work/none.so" python3 -c 'import dlock'
check 'a missing library is explained' says "ImportError: $work/none.so"
for field in os_errno margin_ms; do
    sed "s/(\"$field\", c_int[0-9]*),//" examples/dlock.py >"$work/other.py"
    run 60 python3 "$work/other.py"
    check "a module without $field refuses the library" says 'has another dlock_'
done

start_server
run 600 python3 tests/examples/binding.py
check 'the tests of the module pass' eval "is $status 0 && ! says Traceback"

run 120 /usr/bin/python3 -c '
from gevent import monkey; monkey.patch_all()
import dlock, gevent, os
locks = dlock.Locks(os.environ["REDIS_URL"])
gevent.spawn_later(0.2, locks.acquire("green").release)
locks.acquire("green", wait=60).release()'
check 'under gevent, a wait lets the holder run' is "$status" 0

judge "python3 $workers/dlock_py.py" --scenario calm,stop-holder,cut-reply
check 'its worker passes some scenarios of make stress-any' ends 0 'no violation in 3 runs'

conclude
