#!/bin/sh
# shellcheck disable=SC2154 # $root is set in deps.sh
# For deps.sh, which reads this file with ".". Debian starts a package's services for the whole
# machine, now and at every boot. We need only the programs, so these services are turned off.

# services_of PACKAGE...: their services, timers and sockets. dpkg knows no files of a package
# before it is installed, so each package's own name counts too.
services_of() {
    {
        printf '%s\n' "$@"
        dpkg-query -L "$@" 2>/dev/null | sed -nE 's,^/etc/init\.d/,,p
            s,^(/usr)?/lib/systemd/system/([^/@]+\.(service|timer|socket|path))$,\2,p'
    } | sed 's/[.]service$//' | sort -u
}

is_enabled() {
    if command -v systemctl >/dev/null; then
        # systemctl also succeeds for units that cannot be enabled.
        state=$(systemctl is-enabled "$1") || return 1
        case $state in static | alias | indirect) return 1 ;; esac
    else
        set -- /etc/rc[2-5S].d/S[0-9][0-9]"$1"
        [ -L "$1" ]
    fi
}

is_in_use() {
    is_enabled "$1" || systemctl is-active "$1" || $root service "$1" status
} >/dev/null 2>&1 </dev/null

# A package that was removed, but not purged, leaves a service that only seems to be enabled.
is_leftover() {
    [ ! -s "/etc/systemd/system/$1.service" ] &&
        [ "$(dpkg-query -W -f '${db:Status-Status}' "$1" 2>/dev/null)" = config-files ]
}

# services_in_use PACKAGE...
services_in_use() {
    for service in $(services_of "$@"); do
        ! is_in_use "$service" || is_leftover "$service" || echo "$service"
    done
}

# newly_unpacked LOG: the packages that apt has added, dependencies too. An upgrade has "over".
newly_unpacked() { sed -n '/ over /d; s/^Unpacking \([^ :]*\).*/\1/p' "$1"; }

# A machine may have systemd, init scripts or both, so some of these commands fail.
turn_off() {
    $root systemctl stop "$1"
    $root service "$1" stop
    $root systemctl disable "$1"
    $root update-rc.d "$1" disable
} >/dev/null 2>&1 </dev/null

# turn_off_services EXCEPTIONS PACKAGE...: the exceptions are lines of services_in_use.
turn_off_services() {
    exceptions=$1
    shift
    for service in $(services_in_use "$@" | grep -vxF -e "$exceptions"); do
        echo "stopping and disabling the new $service; to use it: systemctl enable --now $service"
        turn_off "$service"
        ! is_in_use "$service" || echo "$service is still enabled or running: please turn it off"
    done
}
