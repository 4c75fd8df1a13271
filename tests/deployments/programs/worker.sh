#!/bin/bash
# A service with a child process that has a task. After TERM, the task needs TASK_SECONDS more.
# A signal to the child loses the task.

say() { printf '%(%T)T %s worker %s\n' -1 "$HOSTNAME" "$1" >/dev/udp/10.8.0.1/9000; }

finish_task() {
    say 'is stopping'
    sleep "${TASK_SECONDS:-15}"
    kill -USR1 "$child"
    wait "$child"
    if [ "$(kill -l $?)" = USR1 ]; then say 'finished its task'; else say 'lost its task'; fi
    exit 0
}

# The samples mount no volume. But all containers share the user namespace, and so its file.
exec 9</proc/self/ns/user
flock --nonblock 9 || say 'found another worker'

sleep infinity &
child=$!
trap finish_task TERM
say started
wait
say 'lost its task' # a signal has reached the child first
