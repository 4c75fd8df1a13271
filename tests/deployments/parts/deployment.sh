#!/bin/bash
# The Deployment of docs/containers.md.

. tests/deployments/guest/pods.sh

set_up() { start_cluster; }

await_rollout() { kubectl rollout status --timeout "$1s" deployment/worker; }

# deploy [FILTER]
deploy() {
    manifest Deployment | "${1:-cat}" | apply default
    await_leader_and_standby 90 lock:leader
    await_rollout 90
}

check_without_dlock_the_judge_sees_two_workers() {
    manifest Deployment | without_dlock | apply default
    await 90 1 'worker found another worker'
}

check_one_of_two_pods_leads_and_an_eviction_loses_no_task() {
    local leader
    deploy
    expect_workers 1 0
    leader=$(first_to 'worker started')
    [[ $(dlock status lock:leader) = *"$leader"* ]] || fail "dlock status does not name $leader"

    evict "$leader"
    await 40 1 'worker finished its task'
    await_takeover
    expect_workers 2 1
}

# timeout passes TERM on to its whole process group.
under_timeout() { sed 's/, worker\]$/, timeout, "0", worker]/'; }

check_with_a_signal_for_every_process_the_judge_sees_a_lost_task() {
    deploy under_timeout
    evict "$(first_to 'worker started')"
    expect_a_lost_task
}

# The old standby may lead for a moment, so the number of workers varies.
check_a_rollout_loses_no_task() {
    local started
    deploy
    kubectl rollout restart deployment/worker
    await_rollout 120
    within 90 'the end of the old pods' has_pods 2
    await_leader_and_standby 30 lock:leader 2

    started=$(count 'worker started')
    expect_workers "$started" $((started - 1))
}

# A firewall drops the packets. A pod whose connection is refused would be ready only by chance.
check_a_rollout_to_an_unreachable_server_keeps_the_leader() {
    deploy
    iptables --append INPUT --protocol tcp --dport 6380 --jump DROP
    manifest Deployment | apply default "redis://$ADDRESS:6380"
    kubectl rollout restart deployment/worker
    ! await_rollout 60 || fail 'the rollout reports success'

    has_pods 3 || fail 'expected the two old pods and a new one'
    expect 0 'worker is stopping'
    expect_workers 1 0
}

# A container that exited instead of waiting would now be in a back-off of 160 s.
check_a_leader_and_a_standby_return_after_an_outage() {
    deploy
    outage 240
    await_leader_and_standby 30 lock:leader 2
    expect 0 'worker found another worker'
    expect 2 'worker started'
}
