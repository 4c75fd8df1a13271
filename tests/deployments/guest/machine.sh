#!/bin/bash
# What all parts need in the guest: an address, Redis, the programs, and a way to reboot.

# The guest has no network card. This address is on a bridge, which the pods also join.
ADDRESS=10.8.0.1
PASSWORD=secret
REBOOTED=/var/rebooted
export DLOCK_URL=redis://:$PASSWORD@$ADDRESS:6379 HOME=/root

create_bridge() {
    ip link add guest address 02:00:00:00:00:01 type bridge
    ip address add $ADDRESS/24 dev guest
    ip link set guest up
}

# install_programs ROOT
install_programs() {
    local bin=$1/usr/local/bin name
    install -D build/release/dlock "$bin/dlock"
    for name in worker my-program; do
        install tests/deployments/programs/worker.sh "$bin/$name"
    done
    for name in backup migrate server; do
        install tests/deployments/programs/job.sh "$bin/$name"
    done
}

# Stands in for the steps of the Dockerfile that need a network. Prints an archive.
base_image() {
    local root programs=(/bin/{sh,bash,sleep,flock,timeout} "$@")
    root=$(mktemp -d)
    chmod 755 "$root"
    install_programs "$root"
    {
        printf '%s\n' "${programs[@]}"
        ldd build/release/dlock "${programs[@]}" | grep -o '/[^ ]* ' | tr -d ' '
    } | sort -u | xargs cp --dereference --parents --target-directory "$root"
    tar -c -C "$root" .
}

start_redis() { systemctl start redis-server; }
stop_redis() { systemctl stop redis-server; }
redis() { REDISCLI_AUTH=$PASSWORD redis-cli -e "$@"; }
empty_redis() {
    start_redis
    redis flushall
}

# This is Debian's own unit. Fewer ticks let the guest skip more of its idle time.
configure_redis() {
    printf '%s\n' "bind 127.0.0.1 $ADDRESS" "requirepass $PASSWORD" 'hz 1' \
        'unixsocket /run/redis/socket' 'unixsocketperm 770' >>/etc/redis/redis.conf
}

# outage SECONDS
outage() {
    progress "Redis is down for $1 s of the guest's time"
    stop_redis
    sleep "$1"
    start_redis
    record 'Redis is back'
}

reboot_guest() {
    touch $REBOOTED
    systemctl reboot
    sleep infinity
}
has_rebooted() { [ -e $REBOOTED ]; }
forget_reboot() { rm -f $REBOOTED; }

package_version() { dpkg-query --show --showformat '${source:Upstream-Version}' "$1"; }

# After a reboot, a worker starts as soon as Redis does, so its events are collected first.
set_up_machine() {
    collect_events
    create_bridge
    install_programs /
    has_rebooted || configure_redis
    start_redis
}
