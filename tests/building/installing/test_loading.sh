#!/bin/sh
# make library, loaded as another language loads it.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
unset MAKEFLAGS MAKELEVEL MFLAGS
export DLOCK_LIBRARY="$work/copy/build/libdlock.so"

mkdir "$work/copy"
cp -R Makefile dlock.h bench cli examples fuzz stress tests tools "$work/copy"
library() { run 300 make -C "$work/copy" library "$@"; }

library CFLAGS='-O0 -g0'
check 'make library' eval "is $status 0 && says 'libdlock.so, with TLS'"
sed '/^#endif .* DLOCK_H /q' dlock.h >"$work/public.h"
run 60 python3 -c '
import ctypes, os, sys
library = ctypes.CDLL(os.environ["DLOCK_LIBRARY"])
library.dlock_open.restype = ctypes.c_void_p
sys.exit(not library.dlock_open(b"rediss://localhost", None, None))'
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

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
