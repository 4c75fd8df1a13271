"""The table of recipes, and of the events that apply to each.

Samples that only show a call, and those on fences, have no row: test_guide.sh and test_docs.sh run
them. The loop examples and dinner.c judge themselves.
"""
from dataclasses import dataclass
from typing import Callable, Optional

from events import FAILS, JOB, ONCE, POOL, SERVICE, SHARED, SHORT, SKIPS, WAITS
from programs import (c_driver, c_sample, container, crontab, example, man, python, python_sample,
                      rival, shell, unit)

GUIDE = "docs/guide.md"
TASKS = "docs/recipes.md"
HOLDERS = "docs/holders.md"
CONTAINERS = "docs/containers.md"


@dataclass(frozen=True)
class Recipe:
    name: str
    events: dict
    when_busy: str  # what a second client does while the lock is held
    program: Callable[[], list]
    releases: bool = False  # after TERM; otherwise the lock expires
    term_to_all: bool = True  # as from systemd; a container's engine signals only the first process
    rival: Optional[Callable[[], list]] = None  # the second client, if it is another program
    begins: str = "begins"  # what the program or its work prints first

    @property
    def is_once(self):
        return self.events is ONCE


COMMAND = {"releases": True}
FIRST_PROCESS = {"releases": True, "term_to_all": False}

RECIPES = [
    Recipe("guide, acquire", JOB, FAILS, c_sample(GUIDE, "Acquire a lock")),
    Recipe("guide, wait", JOB, WAITS, c_sample(GUIDE, "Wait for a lock")),
    Recipe("guide, wait in a shell", JOB, WAITS, shell(GUIDE, "Wait for a lock"), **COMMAND),
    Recipe("guide, retry", JOB, FAILS, c_sample(GUIDE, "Retry and cancel")),
    Recipe("guide, block", JOB, FAILS, c_sample(GUIDE, "Release at the end of a block")),
    Recipe("guide, asynchronous", SHORT, WAITS, c_driver(GUIDE, "Acquire asynchronously", "mail")),
    Recipe("guide, long work", JOB, FAILS, c_sample(GUIDE, "Do long work")),
    Recipe("guide, cron", ONCE, SKIPS, crontab(TASKS, "Run a cron job on one host"), **COMMAND),
    Recipe("guide, once in a shell", ONCE, WAITS, shell(TASKS, "Run a job once"), **COMMAND),
    Recipe("guide, once a night", ONCE, WAITS, crontab(TASKS, "Run a job once"), **COMMAND),
    Recipe("guide, once", ONCE, WAITS, c_sample(TASKS, "Run a job once")),
    Recipe("guide, leader", SERVICE, WAITS, c_sample(TASKS, "Elect a leader", "-DIN_STEPS")),
    Recipe("guide, reenter", JOB, WAITS, shell(TASKS, "Lock again inside a lock"), **COMMAND),
    Recipe("guide, hang-up", JOB, WAITS, c_driver(TASKS, "When a client hangs up", "hang_up")),
    Recipe("guide, daemon", SERVICE, FAILS, c_sample(TASKS, "Become a daemon", "-DIN_STEPS")),

    Recipe("python, first sample", JOB, FAILS, python_sample("Python")),
    Recipe("python, Django", ONCE, FAILS, python("A Django view", "django")),
    Recipe("python, FastAPI", ONCE, FAILS, python("A FastAPI endpoint", "fastapi")),
    Recipe("python, Celery", ONCE, WAITS, python("A Celery task", "celery")),
    Recipe("python, scheduler", ONCE, SKIPS, python("A scheduler in several workers", "scheduler")),

    Recipe("containers, image", SERVICE, WAITS, container("Dockerfile"), **FIRST_PROCESS),
    Recipe("containers, CronJob", ONCE, WAITS, container("CronJob"), **FIRST_PROCESS),
    Recipe("containers, leader", SERVICE, WAITS, container("Deployment"), **FIRST_PROCESS),
    Recipe("containers, start script", ONCE, WAITS, shell(CONTAINERS, "Signals and process 1"),
           **FIRST_PROCESS),

    Recipe("holders, reader", SHARED, WAITS, c_sample(HOLDERS, "Readers and writers"),
           rival=rival("lock:config")),
    Recipe("holders, seat", SHARED, WAITS, c_sample(HOLDERS, "At most N holders"),
           rival=rival("lock:gpus")),
    Recipe("holders, seat in a shell", SHARED, WAITS, shell(HOLDERS, "At most N holders"),
           rival=rival("lock:gpus"), **COMMAND),
    Recipe("holders, several keys", SHARED, WAITS, c_sample(HOLDERS, "Several keys"),
           rival=rival("lock:account:7")),
    Recipe("holders, passing", SHARED, WAITS,
           c_sample(HOLDERS, "Passing a lock to another process"), rival=rival("lock:job:7")),

    Recipe("man, cron", ONCE, SKIPS, man("--keep"), **COMMAND),
    Recipe("man, deployment", JOB, FAILS, man("-w 10"), **COMMAND),
    Recipe("man, GPUs", SHARED, WAITS, man("--holders"), rival=rival("lock:gpus"), **COMMAND),
    Recipe("man, service", SERVICE, WAITS, man("celery"), **FIRST_PROCESS),
    Recipe("man, script that locks itself", JOB, FAILS, man("--locked", "./work"), **COMMAND),
    Recipe("man, one line", JOB, WAITS, man("report -c"), **COMMAND),
    Recipe("man, hold", JOB, WAITS, man("coproc"), **COMMAND),

    Recipe("job.c", ONCE, SKIPS, example("job", "job:backup 300 backup"), **COMMAND),
    Recipe("leader.c", SERVICE, WAITS, example("leader"), begins="we lead", **COMMAND),
    Recipe("service.cc", SERVICE, WAITS, example("service"), begins="shard 0: begins", **COMMAND),
    Recipe("leader.service", SERVICE, WAITS, unit("leader.service"), **FIRST_PROCESS),
    Recipe("pool.c", POOL, WAITS, example("pool", "4")),
]
