#!/bin/sh
# No service that make installs stays enabled or running, and others are left alone. Stand-ins play
# apt, dpkg and the service commands, and keep a machine's state in a folder.
# shellcheck disable=SC2016 # the stand-ins and eval expand these

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
bin=$work/bin
export machine="$work/machine"
mkdir "$bin" "$work/packages"
for tool in sh sed sort paste uname id mkdir env cat grep ln rm touch; do
    ln -s "$(command -v $tool)" "$bin"
done
cp tools/packages/deps.sh tools/packages/clang.sh "$work/packages"
sed -E "s,([ \"])/etc/,\1$machine/etc/," tools/packages/services.sh >"$work/packages/services.sh"

# stand_in NAME COMMANDS
stand_in() { printf '#!/bin/sh\n%s\n' "$2" >"$bin/$1" && chmod +x "$bin/$1"; }
stand_in sudo 'exec "$@"'
stand_in start-service 'touch "$machine/running/$1"; ln -sf /dev/null "$machine/etc/rc2.d/S01$1"'
stand_in apt-get 'case $* in *install*) . "$machine/installation" ;; esac'
# `unpack PACKAGE FILE` does what dpkg does for a new package with one service.
stand_in unpack 'echo "Unpacking $1:amd64 (1.0) ..."; echo "$2" >"$machine/files/$1"
    rm -f "$machine/status/$1"; name=${2##*/}; start-service "${name%.service}"'
stand_in dpkg-query 'case $1 in
    -L) shift; for package; do cat "$machine/files/$package"; done ;;
    -W) cat "$machine/status/$4" ;;
    esac'
stand_in systemctl 'case $1 in
    is-enabled) cat "$machine/states/$2" || [ -L "$machine/etc/rc2.d/S01$2" ] ;;
    is-active) [ -e "$machine/running/$2" ] ;;
    stop) [ -e "$machine/stuck" ] || rm "$machine/running/$2" ;;
    disable) rm "$machine/etc/rc2.d/S01$2" ;;
    esac'

fresh_machine() {
    rm -rf "$machine"
    for folder in running files status states etc/rc2.d etc/systemd/system; do
        mkdir -p "$machine/$folder"
    done
}
# installs PACKAGE COMMANDS: make asks for this package, and apt then runs these commands.
installs() {
    echo "$2" >"$machine/installation"
    run 60 env -C "$work" PATH="$bin" sh packages/deps.sh install "absent=$1"
}
# leaves STATUS SERVICES: first those that are enabled, as S01NAME, and then those that run.
leaves() {
    is "$status" "$1" &&
        is "$(find "$machine/etc/rc2.d" "$machine/running" ! -type d -printf '%f\n' | xargs)" "$2"
}
units=/lib/systemd/system

fresh_machine
installs daemon "unpack daemon $units/daemon.service"
check 'a new service is stopped and disabled' leaves 0 ''
check 'the user learns how to start it' says 'systemctl enable --now daemon'

fresh_machine
installs tool "unpack tool /etc/init.d/other; unpack dependency /usr$units/cleaning.timer"
check "so is one with another name, and a dependency's timer" leaves 0 ''

fresh_machine
installs daemon "unpack daemon $units/daemon.service; echo 'no space left'; exit 100"
check 'so is one of a failed installation' eval "leaves 1 '' && says 'no space left'"

fresh_machine
installs daemon "unpack daemon $units/daemon.service; kill \$PPID; exit 100"
check 'so is one of an interrupted installation' leaves 1 ''

fresh_machine
"$bin/start-service" daemon
echo config-files >"$machine/status/daemon"
installs daemon "unpack daemon $units/daemon.service"
check 'so is one whose package was removed earlier' leaves 0 ''

fresh_machine
"$bin/start-service" daemon
echo config-files >"$machine/status/daemon"
echo '[Service]' >"$machine/etc/systemd/system/daemon.service"
installs daemon "unpack daemon $units/daemon.service"
check "the user's own service of that name stays" leaves 0 'S01daemon daemon'

fresh_machine
"$bin/start-service" old
echo "$units/old.service" >"$machine/files/old"
installs tool "echo 'Unpacking old (2.0) over (1.0) ...'"
check 'the service of an upgraded dependency stays' leaves 0 'S01old old'

fresh_machine
touch "$machine/running/daemon"
installs daemon true
check 'a service that the user has only started stays' leaves 0 daemon

fresh_machine
installs tool 'echo static >"$machine/states/tool"'
check 'a unit that cannot be enabled is not mentioned' eval '! says stopping'

fresh_machine
touch "$machine/stuck"
installs daemon "unpack daemon $units/daemon.service"
check 'a service that does not stop is named' says 'daemon is still enabled or running'

# --- a machine without systemd

rm "$bin/systemctl"
stand_in service 'case $2 in
    status) [ -e "$machine/running/$1" ] ;;
    stop) rm "$machine/running/$1" ;;
    esac'
stand_in update-rc.d '[ "$2" = disable ] && rm "$machine/etc/rc2.d/S01$1"'

fresh_machine
installs daemon 'unpack daemon /etc/init.d/daemon'
check 'init scripts: a new service is stopped and disabled' leaves 0 ''

fresh_machine
installs daemon 'unpack daemon /etc/init.d/daemon; rm "$machine/running/daemon"'
check 'init scripts: it is also disabled if it did not start' leaves 0 ''

fresh_machine
ln -s /dev/null "$machine/etc/rc2.d/S01daemon"
installs daemon true
check 'init scripts: a service that was enabled stays' leaves 0 S01daemon

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
