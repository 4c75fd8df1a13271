"""Runs each situation under flock(1) and under dlock, and compares what the caller observes.

../test_command_flock.sh runs it. Each situation has its own session, directory and lock.
"""
import concurrent.futures
import ctypes
import itertools
import os
import signal
import sys

from scene import Scene, family, send
from situations import HANDLED, SITUATIONS

# (reason, situations, what dlock must show instead). Everything else must be as with flock.
DELIBERATE = [
    ('flock dies of a signal and hides it from the job; dlock passes it on once',
     [f'{s} to the wrapper, job handles it' for s in HANDLED] +
     ['TERM to all that pidof finds', 'hang-up, wrapper leads the session',
      'Ctrl-C, job under timeout(1)'], {'job got': 'once'}),
    ("flock dies while the job goes on; dlock waits, and returns the job's status",
     [f'{s} to the {t}, job handles it' for s in HANDLED for t in ('wrapper', 'group')] +
     ['TERM to all that pidof finds', 'TERM to every process, as from systemd',
      'TERM to every process, job in its own group', 'hang-up, wrapper leads the session',
      'Ctrl-C, job handles it', 'Ctrl-C, job under timeout(1)'], {'status': 5}),
    ('without dlock nobody renews the lease, so the job is ended',
     ['KILL to the wrapper'], {'job runs': False}),
    ('the same for a stopped dlock: the lease runs out',
     ['Ctrl-Z for longer than the lease'], {'status': 75, 'job finished': False}),
    ('what a job that a signal ended leaves behind is ended; flock waits for it',
     ['TERM to a script, its program is left', 'KILL to a script, its program is left',
      'KILL to the group, a worker is in another'], {'worker runs': False}),
    ('that includes daemons, even with -o, and dlock says so',
     ['-o, cancelled job has started a daemon'], {'worker runs': False, 'message': True}),
    ('what a job leaves when it exits has no lock, as with flock -o, and dlock says so',
     ['job exits, and leaves a worker'], {'overlap': True, 'message': True}),
    ("a skip because of the caller's own lock would recur on every run, so dlock says so",
     ['-n while held'], {'message': True}),
]

# The same for what dlock cannot do as flock does, because COMMAND has its own process group.
KNOWN = [
    ('kill 0 in the job does not reach the caller', ['job runs kill 0'], {'output': '143'}),
    ('STOP cannot be passed on', ['STOP and CONT to the group'], {'stopped': False}),
    ('KILL cannot be passed on, so the job gets TERM and a grace period',
     ['timeout -s KILL'], {'job runs': True}),
]
NUMBERS = itertools.count()
PR_SET_CHILD_SUBREAPER = 36


def observe(name, wrapper):
    scene = Scene(wrapper, next(NUMBERS))
    try:
        return SITUATIONS[name](scene)
    except (AssertionError, OSError) as error:
        return {'error': f'{wrapper}: {error}'}
    finally:
        scene.close()


def differences(name, flock, dlock):
    wanted = {key: value for key, value in flock.items() if key != 'error'}
    for _, where, instead in DELIBERATE + KNOWN:
        wanted.update(instead if name in where else {})
    found = [f'{key} is {dlock.get(key)!r}, not {wanted.get(key)!r}'
             for key in {**wanted, **dlock} if dlock.get(key) != wanted.get(key)]
    return '; '.join(found + ([flock['error']] if 'error' in flock else []))


def compare(names):
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        runs = [[pool.submit(observe, name, w) for w in ('flock', 'dlock')] for name in names]
    wrong = []
    for name, (flock, dlock) in zip(names, runs):
        found = differences(name, flock.result(), dlock.result())
        # What must not happen can only be watched for a while, so a stall spoils either side.
        for _ in range(2):
            if found:
                print(f'# {name}: {found}; the test is repeated')
                found = differences(name, observe(name, 'flock'), observe(name, 'dlock'))
        print(f'not ok - {name}\n    | {found}' if found else f'ok - {name}')
        wrong += [name] if found else []
    known = {name for _, where, _ in KNOWN for name in where}
    right = set(names) - set(wrong) - known
    print(f'{len(right)} of {len(names)} situations are as with flock, or differ on purpose')
    print(f'{len(names) - len(wrong)} passed, {len(wrong)} failed')
    return not wrong


def main():
    for _, where, _ in DELIBERATE + KNOWN:
        assert set(where) <= set(SITUATIONS), where
    names = [name for name in SITUATIONS if sys.argv[1] in ('', name)]
    if not names:
        sys.exit(f"there is no situation named '{sys.argv[1]}'")
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)   # so that leftovers can be found
    signal.signal(signal.SIGTERM, lambda *_: end_now())
    try:
        return compare(names)
    finally:
        end_descendants()


def end_descendants():
    for _ in range(3):
        send(family(os.getpid())[1:], signal.SIGKILL)


def end_now():
    end_descendants()
    os._exit(128 + signal.SIGTERM)


sys.exit(0 if main() else 1)
