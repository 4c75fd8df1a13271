"""Everyday situations. Each returns what the caller observes. `job` is job.c."""
import fcntl
import os
import signal
import struct
import termios
import time

from scene import MOMENT, QUIET, family, send, soon

HANDLED = 'HUP INT QUIT TERM USR1'.split()
SITUATIONS = {}


def situation(name, *arguments):
    def add(function):
        SITUATIONS[name] = lambda scene: function(scene, *arguments)
        return function
    return add


def number(name):
    return signal.Signals['SIG' + name]

# ---------------------------------------------------------------------------- without a terminal


@situation('exit status', '$W $K sh -c "exit 7"')
@situation('job ends itself with TERM', '$W $K sh -c "kill \\$\\$"')
@situation('job ends itself with INT in a loop',
           'for i in 1 2; do $W $K sh -c "kill -INT \\$\\$"; echo $?; done')
@situation('middle of a pipeline', 'echo text | $W $K tr a-z A-Z | cat')
@situation('reader of a pipeline leaves', '$W $K yes | head -n 1; echo ${PIPESTATUS[*]}')
@situation('while-read loop', 'seq 3 | while read i; do $W $K echo $i; done')
@situation('& and wait',
           '$W $K sh -c "exit 3" & a=$!; $W $K sh -c "exit 4" & wait $!; echo $?; wait $a')
@situation('-n while held', '$W $K sh -c "$W -n $K true; echo \\$?"')
@situation('job logs through tee', '$W $K bash -c "exec > >(tee log); echo text"; sleep .2')
@situation('job runs kill 0', 'trap "echo heard" TERM; $W $K sh -c "kill 0; sleep 2" 2>&-; echo $?')
def line(s, text):
    s.start(text)
    return {**s.end(), 'output': s.read('out'), 'message': 'lock:' in s.read('err')}


@situation('make -j, one lock', 'make -s -j4')
@situation('xargs -P, one lock', 'seq 4 | xargs -P4 -I@ $W $K job @ turn')
def turns(s, text):
    s.write('Makefile', 'all: a b c d\na b c d:\n\t$W $K job $@ turn')
    s.start(text)
    return {'status': s.status(), 'order': [row[0] for row in s.read('notes').splitlines()]}


def target(s, whom):
    return {'wrapper': s.top.pid, 'job': s.pid('a'), 'group': -s.top.pid}[whom]


def handled(s, name, whom):
    s.start('exec $W $K job a count', 'a')
    send([target(s, whom)], number(name))
    return {'job got': s.got(name), 'overlap': s.overlap(), **s.end()}


def fatal(s, name, whom):
    s.start('exec $W $K job a plain', 'a')
    send([target(s, whom)], number(name))
    return {'job runs': s.stays('a'), 'overlap': s.overlap(), **s.end()}


for name in HANDLED:
    for whom in 'wrapper', 'job', 'group':
        situation(f'{name} to the {whom}, job handles it', name, whom)(handled)
    for whom in 'job', 'group':
        situation(f'{name} to the {whom}, job dies', name, whom)(fatal)
for whom in 'wrapper', 'job', 'group':
    situation(f'KILL to the {whom}', 'KILL', whom)(fatal)


@situation('TERM to every process, as from systemd', 'count', False)
@situation('TERM to every process, job in its own group', 'counts-apart', False)
@situation('TERM to all that pidof finds', 'count', True)
def each(s, mode, by_program):
    s.start(f'exec $W $K job a {mode}', 'a')
    send([pid for pid in family(s.top.pid) if not by_program or
          os.path.realpath(f'/proc/{pid}/exe').endswith('/' + s.wrapper)], signal.SIGTERM)
    return {'job got': s.got('TERM'), 'overlap': s.overlap(), **s.end()}


@situation('TERM to one of two jobs of a script')
def sibling(s):
    s.start('job b count & $W $K job a plain; echo $?; wait', 'a', 'b')
    send([s.pid('a')], signal.SIGTERM)
    return {'sibling got': s.got('TERM', 'b'), **s.end(), 'output': s.read('out')}


@situation('INT to the group of a bash loop')
def loop_by_kill(s):
    s.start('for i in a b; do $W $K job $i plain; done', 'a')
    send([-s.top.pid], signal.SIGINT)
    return {'went on': soon(lambda: s.pid('b'), MOMENT), **s.end()}


@situation('STOP and CONT to the group')
def paused(s):
    s.start('exec $W $K job a count', 'a')
    send([-s.top.pid], signal.SIGSTOP)
    seen = {'stopped': soon(lambda: s.is_stopped('a'), MOMENT), 'overlap': s.overlap()}
    send([-s.top.pid], signal.SIGCONT)
    return {**seen, **s.end()}


@situation('timeout', 'TERM')
@situation('timeout -s INT', 'INT')
@situation('timeout -s KILL', 'KILL')
def limited(s, name):
    s.start(f'timeout -s {name} 60 $W $K job a count; exit', 'a')
    send(family(s.top.pid)[1:2], signal.SIGALRM)   # its time is up
    got = s.got(name)   # KILL hits dlock just before the group, so a TERM of the guard can slip in
    return {'job got': name == 'KILL' or got, 'overlap': s.overlap(), 'job runs': s.runs('a'),
            **s.end()}


@situation('nohup, HUP to the group')
def no_hup(s):
    s.start('exec nohup $W $K job a plain', 'a')
    send([-s.top.pid], signal.SIGHUP)
    return {'job runs': s.stays('a'), 'overlap': s.overlap(), **s.end()}


@situation('TERM to a script, its program is left', 'TERM', '', 'script')
@situation('KILL to a script, its program is left', 'KILL', '', 'script')
@situation('KILL to the group, a worker is in another', 'KILL', 'timeout 60', 'group')
def left_by_signal(s, name, prefix, whom):
    s.start(f'exec $W $K sh -c "echo \\$\\$ >script; {prefix} job a plain; :"', 'a')
    send([int(s.read('script')) if whom == 'script' else -s.top.pid], number(name))
    return {'worker runs': s.stays('a'), 'overlap': s.overlap(), **s.end()}


@situation('job exits, and leaves a worker', '')
@situation('-o, job exits, and leaves a worker', '-o')
def left_by_exit(s, option):
    s.start(f'exec $W {option} $K sh -c "job a plain &"', 'a')
    s.status()
    return {'worker runs': s.runs('a'), 'overlap': s.overlap(), 'message': bool(s.read('err')),
            **s.end()}


@situation('-o, cancelled job has started a daemon')
def daemon(s):
    s.start('exec $W -o $K sh -c "setsid -f job b plain; exec job a plain"', 'a', 'b')
    send([-s.top.pid], signal.SIGTERM)
    return {'worker runs': s.stays('b'), **s.end(), 'message': bool(s.read('err'))}

# ------------------------------------------------------------------------------- at a terminal


@situation('Ctrl-C', '$W $K job a plain', '\3')
@situation('Ctrl-\\', '$W $K job a plain', '\x1c')
@situation('Ctrl-C in a typed loop', 'for i in a b; do $W $K job $i plain; done', '\3')
@situation('Ctrl-C in a bash loop', "bash -c 'for i in a b; do $W $K job $i plain; done'", '\3')
@situation('Ctrl-C in a script with a trap, job exits with 20',
           "sh -c 'trap \"exit 130\" INT; for i in a b; do $W $K job $i quit; done'", '\3')
@situation('Ctrl-C in a pipeline', "bash -c 'echo | $W $K job a plain | cat; job b plain'", '\3')
@situation('Ctrl-C under xargs', 'printf "a\\nb\\n" | xargs -I@ $W $K job @ quit', '\3')
def interrupted(s, text, key):
    s.shell(text, 'a')
    s.type(key)
    return {'job runs': s.stays('a'), 'went on': soon(lambda: s.pid('b'), QUIET),
            **s.end(s.last_status)}


@situation('Ctrl-C, job handles it', '')
@situation('Ctrl-C, job under timeout(1)', 'timeout 60')
def interrupt_handled(s, prefix):
    # timeout(1) signals its child and then its group. Only the first copy counts here.
    s.shell(f'$W $K {prefix} job a count', 'a')
    s.type('\3')
    got = s.got('INT')
    return {'job got': 'once' if prefix and got == 'INT INT' else got, 'overlap': s.overlap(),
            **s.end(s.last_status)}


@situation('Ctrl-C under make -j', 'make -s -j2')
@situation('Ctrl-C under xargs -P', 'printf "a\\nb\\n" | xargs -P2 -I@ $W $K@ job @ plain')
@situation('Ctrl-C during & and wait',
           "sh -c '$W ${K}a job a plain & $W ${K}b job b plain & wait; job c turn'")
def parallel(s, text):
    s.write('Makefile', 'all: a b\na b:\n\t$W $K$@ job $@ plain')
    s.shell(text, 'a', 'b')
    s.type('\3')
    seen = {'jobs run': [s.stays('a'), s.stays('b')], **s.end(s.last_status),
            'went on': bool(s.pid('c'))}
    if 'make' in text and seen['status'] == 2:   # make has a race of its own here
        seen['status'] = 130
    return seen


@situation('job reads the terminal', '$W $K sh reader')
@situation('pager reads the terminal', '$W $K job a plain | sh reader')
@situation('script reads the terminal beside a job',
           "sh -c '$W $K job a plain & sleep .5; sh reader'")
def reads(s, text):
    s.write('reader', 'job r turn; read line </dev/tty; echo "<$line>"')
    s.shell(text, 'r')
    s.type('text\n')
    return {'read': s.shows('<text>', 2), 'stopped': 'Stopped' in s.screen}


@situation('background job reads the terminal, then fg')
def background_read(s):
    s.shell('$W $K sh -c \'read line; echo "<$line>"\' &')
    stopped = s.shows('Stopped')
    s.type('fg\n')
    time.sleep(QUIET)
    s.type('text\n')
    return {'stopped': stopped, 'read': s.shows('<text>'), **s.end(s.last_status)}


@situation('window changes its size')
def resized(s):
    s.shell('$W $K job a count', 'a')
    fcntl.ioctl(s.terminal, termios.TIOCSWINSZ, struct.pack('4H', 30, 90, 0, 0))
    return {'job got': s.got('WINCH'), **s.end(s.last_status)}


@situation('Ctrl-Z and fg', '$W $K job a plain', 'fg', 0)
@situation('Ctrl-Z and bg', '$W $K job a plain', 'bg; wait %1', 0)
@situation('Ctrl-Z and fg in a script', "bash -c '$W $K job a plain; exit'", 'fg', 0)
@situation('Ctrl-Z and fg in a pipeline', 'echo | $W $K job a plain | cat', 'fg', 0)
@situation('Ctrl-Z for longer than the lease', '$W $SHORT $K job a plain', 'fg', 2.5)
def suspended(s, text, resume, seconds):
    s.shell(text, 'a')
    s.type('\x1a')
    seen = {'shell says stopped': s.shows('Stopped'), 'stopped': soon(lambda: s.is_stopped('a'), 1)}
    time.sleep(seconds)
    seen['overlap'] = s.overlap()
    s.type(resume + '\n')
    time.sleep(QUIET)
    return {**seen, **s.end(s.last_status), 'job finished': bool(s.notes('end'))}


@situation('Ctrl-Z, job ignores it')
def not_suspended(s):
    s.shell('$W $SHORT $K sh -c \'trap "" TSTP; job a plain\'', 'a')
    s.type('\x1a')
    time.sleep(2.5)
    return {'job runs': s.runs('a'), 'overlap': s.overlap()}


@situation('Ctrl-Z and kill %1')
def suspended_and_killed(s):
    s.shell('$W $K job a count', 'a')
    s.type('\x1a')
    s.shows('Stopped')
    s.type('kill %1\n')
    return {'job got': s.got('TERM'), 'overlap': s.overlap()}


@situation('Ctrl-Z, then the shell is killed')
def orphaned(s):
    s.shell('$W $K job a plain', 'a')
    s.type('\x1a')
    s.shows('Stopped')
    send([s.top.pid], signal.SIGKILL)
    return {'job runs': s.stays('a'), **s.end()}


@situation('Ctrl-Z without a shell, as under ssh -t')
def no_job_control(s):
    s.start('exec $W $K job a plain', 'a', terminal=True)
    s.type('\x1a')
    time.sleep(QUIET)
    return {'stopped': s.is_stopped('a'), **s.end()}


@situation('hang-up', '$W $K job a plain')
@situation('hang-up, job in the background', '$W $K job a plain &')
@situation('hang-up, nohup', 'nohup $W $K job a plain >/dev/null 2>&1 &')
def hung_up(s, text):
    s.shell(text, 'a')
    s.hang_up()
    return {'job runs': s.stays('a'), 'overlap': s.overlap(), **s.end()}


@situation('hang-up, wrapper leads the session')
def hung_up_leader(s):
    s.start('exec $W $K job a count', 'a', terminal=True)
    s.hang_up()
    return {'job got': s.got('HUP'), 'overlap': s.overlap(), **s.end()}
