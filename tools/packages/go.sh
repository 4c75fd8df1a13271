#!/bin/sh
# Runs `go` with these arguments. redsync needs Go 1.26, and Debian 12 has 1.19. So if the installed
# Go is older or missing, this takes one from conda-forge.

# Without cgo, Go needs no C compiler, and builds less of its standard library.
export CGO_ENABLED=0
minor=$(go version 2>/dev/null | sed -n 's/^go version go1\.\([0-9]*\).*/\1/p')
[ "${minor:-0}" -lt 26 ] || exec go "$@"

go=$(sh "${0%go.sh}conda.sh" go 1.26.3) || exit 1
unset GOROOT
exec "$go" "$@"
