#!/bin/bash
# The ENTRYPOINT and the start script of docs/containers.md, and its advice for Compose.

# The image gets the Dockerfile's steps after the one that copies dlock, and the start script.
build_image() {
    local context
    context=$(mktemp -d)
    cp /usr/local/bin/{worker,migrate,server} "$context"
    sample '^trap ' >"$context/start"
    {
        echo 'FROM base'
        echo 'COPY start migrate server /'
        sample '^ENTRYPOINT' | sed '1,/^COPY --from=build/d'
    } >"$context/Dockerfile"

    base_image /bin/redis-server | docker import --change 'ENV PATH=/usr/local/bin:/bin' - base
    docker build --tag image "$context"
}

set_up() {
    progress "Docker $(package_version docker.io), Compose $(package_version docker-compose)"
    echo '{ "iptables": false, "bridge": "none" }' >/etc/docker/daemon.json
    systemctl start docker
    build_image
}

reset() {
    docker ps --all --quiet | xargs --no-run-if-empty docker rm --force
    empty_redis
}

show_state() {
    local name
    docker ps --all --format '{{.Names}}: {{.Status}}'
    for name in $(docker ps --all --format '{{.Names}}'); do
        docker logs --tail 5 "$name" 2>&1 | sed "s/^/$name: /"
    done
}

# run NAME ARGUMENT...
run() { docker run --detach --network host --env DLOCK_URL --hostname "$1" --name "$@"; }
run_start_script() { run "$1" --env RELEASE=7 --entrypoint sh image start; }
has_exited() { [ "$(docker inspect --format '{{.State.Status}}' "$1")" = exited ]; }

# start_leader_and_standby OPTION...
start_leader_and_standby() {
    run leader "$@" image
    await 30 1 'worker started'
    run standby "$@" image
    await_leader_and_standby 30 lock:worker
}

start_two_migrations() {
    run_start_script first
    await 30 1 'migrate started'
    run_start_script second
    within 30 'a container that waits for the migration' has_waiter lock:migrate
}

# The first container has ended its migration and started no server, and the second took over.
expect_only_the_second_to_migrate() {
    within 5 'the end of the first container' has_exited first
    await 30 1 'second server started'
    expect 1 'second migrate finished'
    expect 1 'migrate finished'
    expect 1 'server started'
}

check_without_dlock_the_judge_sees_two_workers() {
    run leader --entrypoint worker image
    run standby --entrypoint worker image
    await 30 1 'worker found another worker'
}

check_one_of_two_containers_leads_and_a_stop_loses_no_task() {
    start_leader_and_standby
    sleep 60
    expect_workers 1 0

    docker stop --time 40 leader
    await_takeover
    expect_workers 2 1
}

# timeout passes TERM on to its whole process group.
check_with_a_signal_for_every_process_the_judge_sees_a_lost_task() {
    run leader --entrypoint dlock image lock:worker timeout 0 worker
    await 30 1 'worker started'
    run standby image
    await_leader_and_standby 30 lock:worker

    docker stop --time 40 leader
    expect_a_lost_task
}

# Docker pauses for up to a minute before it restarts a container.
check_a_leader_and_a_standby_return_after_an_outage() {
    start_leader_and_standby --restart always
    outage 120
    await_leader_and_standby 90 lock:worker 2
    expect 0 'worker found another worker'
    expect 2 'worker started'
}

check_the_start_script_migrates_once() {
    start_two_migrations
    await 30 2 'server started'
    expect 1 'migrate started'
    expect 1 'migrate finished'
}

check_a_stop_ends_the_start_script() {
    start_two_migrations
    docker kill --signal TERM first
    expect_only_the_second_to_migrate
}

# `docker run` passes Ctrl-C on to process 1 in this way.
check_ctrl_c_ends_the_start_script() {
    start_two_migrations
    docker kill --signal INT first
    expect_only_the_second_to_migrate
}

# The task is longer than the leader could last without the server.
check_compose_with_depends_on_loses_no_task() {
    cat >/tmp/compose.yml <<END
services:
  redis:
    image: base
    command: redis-server --port 6380 --bind 127.0.0.1 --hz 1
    network_mode: host
  worker:
    image: image
    depends_on: [redis]
    environment: ["DLOCK_URL=redis://127.0.0.1:6380", TASK_SECONDS=45]
    network_mode: host
    restart: always
    stop_grace_period: 60s
END
    docker-compose --file /tmp/compose.yml up --detach
    await 30 1 'worker started'
    docker-compose --file /tmp/compose.yml stop
    expect_workers 1 1
}
