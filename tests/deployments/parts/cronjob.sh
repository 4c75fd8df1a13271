#!/bin/bash
# The CronJob of docs/containers.md. A second namespace, `other`, stands for a second cluster.

. tests/deployments/guest/pods.sh

set_up() {
    start_cluster
    kubectl create namespace other
}

# The schedule stays as it is, and the clock moves to shortly before the next 03:00. Sets `job` to
# the name that Kubernetes will choose.
skip_to_next_night() {
    local day=$((24 * 3600))
    local due=$(((EPOCHSECONDS / day + 1) * day + 3 * 3600))
    job=backup-$((due / 60))
    date --set @$((due - 20))
}

schedule() { manifest CronJob | apply "$1"; }

# await_job NAMESPACE NAME
await_job() {
    kubectl wait --for condition=Complete --timeout 90s --namespace "$1" "job/$2" ||
        fail "expected within 90 s: that the Job $2 is complete"
}

run_by_hand() {
    kubectl create job --from cronjob/backup manual
    await_job default manual
}

check_without_dlock_the_judge_sees_two_backups() {
    skip_to_next_night
    manifest CronJob | without_dlock | apply default
    manifest CronJob | without_dlock | apply other
    await 90 2 'backup started'
}

check_two_clusters_make_one_backup() {
    skip_to_next_night
    schedule default
    schedule other
    await 90 1 'backup started'
    await_job default "$job"
    await_job other "$job"
    expect 1 'backup started'
    expect 1 'backup finished'
}

check_an_evicted_backup_runs_again() {
    skip_to_next_night
    schedule default
    await 90 1 'backup started'
    evict "$(first_to 'backup started')"
    await_job default "$job"
    expect 2 'backup started'
    expect 1 'backup finished'
}

check_a_job_with_a_used_name_says_that_it_is_skipped() {
    local log
    # The schedule must not start a Job of its own meanwhile.
    skip_to_next_night
    date --set '+1 hour'
    schedule default
    run_by_hand
    kubectl delete job manual --cascade=foreground
    run_by_hand

    expect 1 'backup finished'
    log=$(kubectl logs job/manual)
    [[ $log = *skip* ]] || fail "the second Job made no backup, and its log says only: '$log'"
}

check_the_backup_runs_after_an_outage_of_six_minutes() {
    skip_to_next_night
    schedule default
    outage $((20 + 6 * 60))
    await_job default "$job"
    expect 1 'backup started'
    expect 1 'backup finished'
}
