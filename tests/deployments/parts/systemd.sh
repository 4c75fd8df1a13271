#!/bin/bash
# examples/leader.service. A copy of the unit, `standby`, stands for a second host.

UNITS=/etc/systemd/system

set_up() {
    has_rebooted ||
        progress "systemd $(package_version systemd), Redis $(package_version redis-server)"
}

remove_units() {
    local unit
    for unit in leader standby; do
        [ -e $UNITS/$unit.service ] || continue
        systemctl disable --now $unit
        rm $UNITS/$unit.service
    done
    systemctl daemon-reload
}

reset() {
    start_redis
    remove_units
    systemctl unset-environment TASK_SECONDS
    empty_redis
}

show_state() { journalctl --lines 20 --no-hostname --unit leader --unit standby; }

# follow_steps LINE: runs the unit's own steps, as a user who types this line into the editor.
follow_steps() {
    local steps
    steps=$(unit_steps) || exit
    # shellcheck disable=SC2016 # the inner shell expands it
    env --chdir examples --unset DLOCK_URL LINE="$1" \
        bash -c 'editor() { echo "$LINE" >"$1"; };'"$steps" </dev/null
}

start_leader() {
    follow_steps "DLOCK_URL=$DLOCK_URL"
    await 30 1 'worker started'
}

start_leader_and_standby() {
    start_leader
    cp examples/leader.service $UNITS/standby.service
    systemctl start standby
    await_leader_and_standby 30 leader
}

check_without_dlock_the_judge_sees_two_workers() {
    local unit
    echo "DLOCK_URL=$DLOCK_URL" >/etc/leader.env
    for unit in leader standby; do
        sed 's/^ExecStart=dlock .* /ExecStart=/' examples/leader.service >$UNITS/$unit.service
        systemctl start $unit
    done
    await 30 1 'worker found another worker'
}

check_one_of_two_units_leads() {
    start_leader_and_standby
    sleep 60
    systemctl is-active leader
    systemctl is-active standby
    expect_workers 1 0
}

check_a_stop_loses_no_task() {
    start_leader_and_standby
    systemctl stop leader
    await_takeover
    expect_workers 2 1
}

check_with_a_signal_for_every_process_the_judge_sees_a_lost_task() {
    local unit
    echo "DLOCK_URL=$DLOCK_URL" >/etc/leader.env
    for unit in leader standby; do
        sed 's/^KillMode=.*/KillMode=control-group/' examples/leader.service >$UNITS/$unit.service
        systemctl start $unit
        await 30 1 'worker started'
    done
    await_leader_and_standby 30 leader

    systemctl stop leader
    expect_a_lost_task
}

# The task is longer than the leader could last without the server, but within TimeoutStopSec.
check_a_reboot_with_a_local_redis_loses_no_task() {
    if ! has_rebooted; then
        systemctl set-environment TASK_SECONDS=45
        start_leader
        record reboot
        reboot_guest
    fi
    expect 1 'worker finished its task'
    await 30 2 'worker started'
    expect_workers 2 1
}

check_a_leader_and_a_standby_return_after_an_outage() {
    start_leader_and_standby
    outage 120
    await_leader_and_standby 30 leader 2
    expect 0 'worker found another worker'
    expect 2 'worker started'
}

# systemd ignores the first two lines, and the unit's user may not open the socket.
check_the_steps_refuse_a_file_with_which_the_unit_fails() {
    local line
    for line in "export DLOCK_URL=$DLOCK_URL" "$DLOCK_URL" \
        "DLOCK_URL=unix://:$PASSWORD@/run/redis/socket"; do
        if follow_steps "$line"; then
            within 30 "a worker, because the steps accepted '$line'" has_seen 'worker started' 1
        fi
        remove_units
        forget_events
    done
    start_leader
}
