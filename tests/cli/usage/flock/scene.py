"""Runs one situation under flock(1) or under dlock, and observes it as a caller would."""
import os
import pty
import select
import signal
import subprocess
import time

# Limits grow with the load, as in tests/harness/shell/load.sh.
STRETCH = 1 + int(os.getloadavg()[0]) // len(os.sched_getaffinity(0))
PATIENCE = 10 * STRETCH   # seconds, for what must happen
MOMENT = 1.2              # for what happens at once or never
QUIET = .45               # for a second copy of a signal, or for what must not happen
WORK = os.environ['work']


def soon(condition, seconds=PATIENCE):
    end = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > end:
            return False
        time.sleep(.02)
    return True


def stat(pid):
    try:
        with open(f'/proc/{pid}/stat') as file:
            return file.read().rsplit(')', 1)[1].split()
    except (OSError, IndexError):
        return ['X', '0']


def family(pid):
    parents = {int(p): int(stat(p)[1]) for p in os.listdir('/proc') if p.isdigit()}
    found = [pid]
    for one in found:
        found += [child for child, parent in parents.items() if parent == one]
    return found


def send(pids, number):
    for pid in pids:
        try:
            os.kill(pid, number)
        except ProcessLookupError:
            pass


class Scene:
    """One situation under one wrapper. In shell lines $W is the wrapper, and $K the lock."""

    def __init__(self, wrapper, number):
        self.wrapper, self.terminal, self.screen, self.top = wrapper, None, '', None
        self.key = f'k{number}'
        self.home = f'{WORK}/{wrapper}-{number}'
        os.mkdir(self.home)
        self.env = {'PATH': f'{WORK}/bin:' + os.environ['PATH'], 'W': wrapper, 'K': self.key,
                    'DLOCK_URL': os.environ['DLOCK_URL'], 'PS1': '', 'TERM': 'dumb', 'HISTFILE': '',
                    'SHORT': '--lease 2' if wrapper == 'dlock' else '', 'LC_ALL': 'C'}

    def write(self, name, text):
        with open(f'{self.home}/{name}', 'w') as file:
            file.write(text + '\n')

    def read(self, name):
        try:
            with open(f'{self.home}/{name}') as file:
                return file.read().strip()
        except FileNotFoundError:
            return ''

    def start(self, line, *jobs, terminal=False):
        words = ['env', '--default-signal', 'bash', '-c', 'ulimit -c 0; ' + line]
        if terminal:
            self.terminal, other = pty.openpty()
            self.top = subprocess.Popen(['setsid', '--ctty'] + words, cwd=self.home, env=self.env,
                                        stdin=other, stdout=other, stderr=other)
            os.close(other)
        else:
            with open(f'{self.home}/out', 'w') as out, open(f'{self.home}/err', 'w') as err:
                self.top = subprocess.Popen(words, cwd=self.home, env=self.env, stdout=out,
                                            stderr=err, stdin=subprocess.DEVNULL,
                                            start_new_session=True)
        self.started(*jobs)

    def shell(self, line, *jobs):
        self.start('exec bash --norc --noprofile --noediting -i', terminal=True)
        self.type('set -b; echo rea""dy\n')
        assert self.shows('ready'), 'no shell'
        self.type(line + '\n')
        self.started(*jobs)

    def started(self, *jobs):
        assert soon(lambda: all(self.pid(job) for job in jobs)), 'the job did not start'
        time.sleep(.25 if jobs else 0)

    def type(self, keys):
        os.write(self.terminal, keys.encode())

    def shows(self, text, seconds=PATIENCE):
        def look():
            while select.select([self.terminal], [], [], 0)[0]:
                self.screen += os.read(self.terminal, 9999).decode(errors='replace')
            return text in self.screen
        return soon(look, seconds)

    def hang_up(self):
        os.close(self.terminal)
        self.terminal = None

    def notes(self, kind, job=None):
        rows = [line.split() for line in self.read('notes').splitlines()]
        return [int(row[2]) for row in rows if row[0] == kind and job in (None, row[1])]

    def pid(self, job):
        return (self.notes('start', job) or [0])[0]

    def runs(self, job):
        return stat(self.pid(job))[0] not in 'XZ'

    def stays(self, job):
        return not soon(lambda: not self.runs(job), MOMENT)

    def is_stopped(self, job):
        return stat(self.pid(job))[0] == 'T'

    def got(self, name, job='a'):
        soon(lambda: self.notes('signal', job), MOMENT)
        time.sleep(QUIET)
        got = [signal.Signals(n).name[3:] for n in self.notes('signal', job)]
        return 'once' if got == [name] else ' '.join(got) or 'nothing'

    def stop(self):
        self.write('stop', '')

    def status(self):
        """As a shell shows it."""
        if not soon(lambda: self.top.poll() is not None):
            return 'hangs'
        return self.top.returncode if self.top.returncode >= 0 else 128 - self.top.returncode

    def last_status(self):
        """Types only when the shell has the terminal again."""
        if not soon(lambda: os.tcgetpgrp(self.terminal) == self.top.pid):
            return 'hangs'
        time.sleep(.1)
        self.type('echo $? >status\n')
        return int(self.read('status')) if soon(lambda: self.read('status')) else 'hangs'

    def acquires(self, *options):
        return subprocess.run([self.wrapper, *options, self.key, 'true'], cwd=self.home,
                              env=self.env, stdin=subprocess.DEVNULL,
                              start_new_session=True).returncode == 0

    def overlap(self, job='a'):
        return self.acquires('-n') and self.runs(job)

    def end(self, status=None):
        self.stop()
        return {'status': (status or self.status)(), 'free soon': self.acquires('-w', '2')}

    def close(self):
        self.stop()
        if self.top and self.top.poll() is None:
            send(family(self.top.pid), signal.SIGKILL)
            self.top.wait()
        if self.terminal is not None:
            self.hang_up()
