#!/bin/sh
# Celery and gunicorn stop and reload under dlock, and lose no work.
#
#     sh tests/cli/processes/test_command_services.sh build/debug/dlock
#
# Needs Debian's python3-celery, python3-redis and python3-gunicorn.
# shellcheck disable=SC2016,SC2034 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/processes/test_command_services.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh

python=/usr/bin/python3
export PYTHONPATH="$work" C_FORCE_ROOT=1 BROKER="redis+socket://$socket"

cat >"$work/job.py" <<'END'
import os, pathlib, time
HOME = pathlib.Path(os.environ["TMPDIR"])
def work():
    (HOME / "pid").write_text(str(os.getpid()))
    while HOME.exists() and not (HOME / "go").exists():
        time.sleep(0.1)
    (HOME / "done").touch()
def web(environ, start):
    work()
    start("200 OK", [])
    return [b"answer"]
END
cat >"$work/tasks.py" <<'END'
import celery, job, os
app = celery.Celery(broker=os.environ["BROKER"])
task = app.task(name="work")(job.work)
celery.signals.worker_ready.connect(lambda **_: task.delay(), weak=False)
END
cat >"$work/ask.py" <<'END'
import socket, sys
link = socket.socket(socket.AF_UNIX)
link.connect(sys.argv[1])
link.sendall(b"GET / HTTP/1.0\r\n\r\n")
sys.exit(b"answer" not in link.makefile("rb").read())
END

is_working() { until_true 120 [ -s "$home/pid" ]; }
worker_has_exited() { has_exited "$(cat "$home/pid")"; }
# finishes WORDS: the service has printed them, and its worker then finishes under the lock.
finishes() {
    until_true 60 says "$1" && held
    was_held=$?
    : >"$home/go"
    until_true 20 [ -e "$home/done" ] && is $was_held 0
}

# ----------------------------------------------------------------------------------------- Celery

# shellcheck disable=SC2086 # no word, or one
celery() {
    key=celery$homes
    start env PYTHONUNBUFFERED=1 ${starter-} "$dlock" "$@" "$key" "$python" -m celery -A tasks \
        worker -c 1 --without-mingle --without-gossip --without-heartbeat
    is_working
}

celery
kill "$running"
check 'Celery: the running task finishes after TERM' finishes 'Warm shutdown'
ends
check 'Celery: status 0, and the lock is released' eval 'is "$status" 0 && free'

celery --grace 2
kill "$running"
until_true 60 says 'Warm shutdown'
"$dlock" break "$key"
ends
check 'Celery: a lost lock ends the task' \
    eval 'is "$status" 75 && worker_has_exited && [ ! -e "$home/done" ]'

starter=setsid
celery
kill -- "-$running"
check "Celery: TERM for dlock's whole group kills the task" until_true 60 worker_has_exited
ends

# --------------------------------------------------------------------------------------- gunicorn

asks() {
    rm -f "$home/go" "$home/done" "$home/pid"
    timeout 300 "$python" "$work/ask.py" "$work/http" &
    asker=$!
    is_working
}

key=gunicorn
start env --default-signal "$dlock" $key "$python" -m gunicorn --timeout 600 \
    --graceful-timeout 600 --bind "unix:$work/http" job:web
until_true 120 says 'Booting worker'

asks
kill -s HUP "$running"
check 'gunicorn: a request is answered during a reload' \
    eval 'finishes "Hang up" && wait "$asker"'
check 'gunicorn: the old worker exits, and the lock stays held' \
    eval 'until_true 60 worker_has_exited && held'

asks
kill "$running"
check 'gunicorn: a request is answered during a stop' \
    eval 'finishes "signal: term" && wait "$asker"'
ends
check 'gunicorn: status 0, and the lock is released' \
    eval 'is "$status" 0 && worker_has_exited && free'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
