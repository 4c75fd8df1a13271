#!/bin/sh
# The samples of docs/containers.md, without a container engine: the Dockerfile's step builds the
# command, and each container's command line runs as process 1 of a PID namespace.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
start_server
image=$work/image
export work DLOCK_URL="unix://$socket"

# --- the image

mkdir "$image"
ln -s "$PWD" "$work/dlock"
sed -n 's, /usr/local/bin/$, image,; s,/out,'"$work"'/root,; s/^RUN make/make/p
    s/^COPY --from=build/cp/p' docs/containers.md >"$work/steps"
run 300 env -C "$work" MAKEFLAGS= CFLAGS='-O0 -g0' sh -e steps
check 'the Dockerfile builds and copies the command' [ -x "$image/dlock" ]
[ "$failed" -eq 0 ] || exit 1

# The job runs until its pod's file "exit" has a status. It only notes a TERM.
cat >"$image/worker" <<'END'
#!/bin/sh
trap 'echo TERM >>"$POD/signals"' TERM
echo "$DLOCK_KEY" >"$POD/key"
while [ -d "$POD" ] && [ ! -s "$POD/exit" ]; do sleep 0.1; done
exit "$(cat "$POD/exit")"
END
cp "$image/worker" "$image/backup"
cp "$image/worker" "$image/migrate"
chmod +x "$image"/*

# --- pods

engine='unshare --pid --kill-child --mount-proc'
after_ctrl_c=130
[ "$(id -u)" = 0 ] || engine="$engine --map-root-user"
if ! $engine true 2>"$out"; then
    echo "# skipped: dlock as process 1, because this host allows no PID namespace: $(cat "$out")"
    engine='setsid --fork --wait'
    after_ctrl_c=2 # outside a namespace, the signal itself ends the script
fi

# pod NAME SAMPLE [JOB]: starts the sample's container.
pod() {
    mkdir "$work/$1"
    line=$(/usr/bin/python3 tests/building/manual/container.py "$2" "${3:-backup-1}") || exit 1
    # shellcheck disable=SC2086 # words
    POD=$work/$1 PATH=$image:$PATH env -C "$image" --default-signal=INT $engine \
        sh -c "exec $line" </dev/null >>"$out" 2>&1 &
    echo $! >"$work/$1/engine"
    children="$children $!"
}

# signal NAME SIGNAL: as an engine sends it, only to the first process.
signal() {
    first=$(grep -lsx "PPid:.$(cat "$work/$1/engine")" /proc/[0-9]*/status | tr -cd 0-9)
    kill -s "$2" "$first"
}

# exits NAME STATUS
exits() {
    pid=$(cat "$work/$1/engine")
    until_true 60 has_exited "$pid" || return
    wait "$pid"
    is $? "$2"
}

# job_ends NAME STATUS: the container then exits with the same status.
job_ends() { echo "$2" >"$work/$1/exit" && exits "$1" "$2"; }
works() { until_true 60 [ -s "$work/$1/key" ] && key=$(cat "$work/$1/key"); }
gets_term() { until_true 60 [ -s "$work/$1/signals" ]; }
has_waiter() { is "$(redis zcard "{$key}:queue")" 1; }
waits() { until_true 60 has_waiter && [ ! -e "$work/$1/key" ]; }

# --- the samples

for sample in Dockerfile CronJob Deployment; do
    pod "$sample" "$sample"
    check "$sample: the job runs" works "$sample"
    pod "$sample-2" "$sample"
    check "$sample: a second container waits" waits "$sample-2"
    signal "$sample-2" TERM
    check "$sample: TERM ends the wait with 143" exits "$sample-2" 143

    signal "$sample" TERM
    check "$sample: TERM reaches the job" gets_term "$sample"
    check "$sample: the lock is held during the shutdown" is "$(redis exists "$key")" 1
    check "$sample: the container ends with the job" job_ends "$sample" 143
    check "$sample: the lock is released" is "$(redis exists "$key")" 0
done

for sample in Dockerfile Deployment; do
    run 60 /usr/bin/python3 tests/building/manual/container.py "$sample" none
    check "$sample: a service needs no --drain" eval 'says worker && ! says drain'
done

pod failing CronJob
check 'CronJob: an interrupted job runs again' works failing
pod second CronJob
check 'CronJob: a failure is the status of the pod' job_ends failing 3
check 'CronJob: another pod takes over' eval 'works second && job_ends second 0'
: >"$out"
pod late CronJob
check 'CronJob: a later pod succeeds without the job' exits late 0
check 'CronJob: its log says so' grep -q 'backup-1' "$out"
pod next CronJob backup-2
check 'CronJob: the next Job runs, even on the same date' eval 'works next && job_ends next 0'

pod leader Deployment
works leader
pod standby Deployment
waits standby
"$image/dlock" break "$key" >>"$out"
check 'Deployment: a lost lock ends the job' gets_term leader
echo 0 >"$work/leader/exit"
check 'Deployment: the status is then 75' exits leader 75
check 'Deployment: the waiter takes over' eval 'works standby && job_ends standby 0'

RELEASE=v1 pod start script
works start
signal start INT
check 'start script: Ctrl-C reaches the migration' gets_term start
check 'start script: it ends with the migration' \
    eval "echo 143 >'$work/start/exit' && exits start $after_ctrl_c"

# bash runs its next step after Ctrl-C, unless that signal has ended the current step.
mkdir "$work/called"
line=$(/usr/bin/python3 tests/building/manual/container.py script none)
start env -C "$image" --default-signal=INT POD="$work/called" PATH="$image:$PATH" RELEASE=v2 \
    setsid bash -c "$line; echo next step"
works called
kill -s INT -- "-$running"
gets_term called
echo 143 >"$work/called/exit"
finish
check 'start script: Ctrl-C also ends its caller' eval "is $status 130 && ! says 'next step'"

# --- a server that is down

is_ready() {
    probe=$(/usr/bin/python3 tests/building/manual/container.py probe none) &&
        PATH=$image:$PATH sh -c "$probe" >>"$out" 2>&1
}
DLOCK_URL=unix://$work/late.sock
pod early-leader Deployment
pod early-job CronJob
check 'Deployment: a pod that cannot reach the server is not ready' eval '! is_ready'
sleep 1
launch_server late --port 0 --save ''
children="$children $server_pid"
check 'Deployment: the pod waits for the server' works early-leader
check 'Deployment: then it is ready' is_ready
check 'CronJob: the pod waits for the server' eval 'works early-job && job_ends early-job 0'
job_ends early-leader 0

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
