#!/bin/sh
# Fetches Kubernetes, and lets disk.sh install the guest, through sudo unless run by root.
#
#     install.sh FOLDER
set -eu

KUBERNETES=1.30.3
ETCD=3.4.16
folder=$1

fail() {
    echo "install.sh: $*" >&2
    exit 1
}

# The guest runs the command that was built here, so it must have the same libraries.
is_like_the_guest() {
    [ "$(uname -m)" = x86_64 ] && grep -qsx VERSION_CODENAME=bookworm /etc/os-release
}

# fetch PACKAGE VERSION: prints the folder of its programs.
fetch() {
    program=$(sh tools/packages/conda.sh "$@")
    dirname "$program"
}

is_like_the_guest || fail 'the test of the deployments needs Debian 12 on x86-64'

echo "fetching Kubernetes $KUBERNETES and etcd $ETCD"
server=$(fetch kubernetes-server $KUBERNETES)
client=$(fetch kubernetes-client $KUBERNETES)
etcd=$(fetch etcd $ETCD)

echo "installing the guest, which takes a few minutes; the log is $folder/install.log"
mkdir -p "$folder"
root=
[ "$(id -u)" -eq 0 ] || root=sudo
$root sh tests/deployments/disk.sh "$folder" "$etcd/etcd" "$client/kubectl" "$server/kubelet" \
    "$server/kube-apiserver" "$server/kube-controller-manager" "$server/kube-scheduler" \
    >"$folder/install.log" 2>&1 ||
    fail "cannot install the guest: $(tail "$folder/install.log")"
