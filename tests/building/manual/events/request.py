"""Gives one request to a recipe of docs/python.md, through its framework, and exits with 0 if the
framework reports a success.

usage: request.py FRAMEWORK RECIPE

Each function imports its own framework, because importing all of them would be slow.
"""
import asyncio
import fcntl
import math
import os
import pathlib
import sys

import dlock


def note(words):
    print(words, flush=True)


def work(*arguments):
    """As work.sh. Its effect is a file that all hosts see."""
    with open("../resource", "a") as resource, open("../work") as gate:
        try:
            fcntl.flock(resource, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            note("overlaps")

        note("begins")
        fcntl.flock(gate, fcntl.LOCK_SH)
        pathlib.Path("../done").touch()
        note("finishes")


def is_done(order):
    return os.path.exists("../done")


def load(**names):
    url = os.environ["DLOCK_URL"]
    names.update(__name__="recipe", dlock=dlock, url=url, locks=dlock.Locks(url))
    exec(pathlib.Path(sys.argv[2]).read_text(), names)
    return names


def script():
    load(print=work)
    return True


def django():
    import django.conf
    import django.test
    import django.urls

    class Urls:
        urlpatterns = []

    def record_payment(order, fence):  # unless the recipe has its own
        work()
        return django.http.HttpResponse()

    database = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:", "ATOMIC_REQUESTS": True}
    django.conf.settings.configure(ROOT_URLCONF=Urls, ALLOWED_HOSTS=["*"], SECRET_KEY="test",
                                   DATABASES={"default": database})
    django.setup()
    recipe = load(is_paid=is_done, charge=work, record_payment=record_payment)
    Urls.urlpatterns.append(django.urls.path("<order>", recipe["pay"]))
    return is_paid(django.test.Client(raise_request_exception=False).post("/7").status_code)


def fastapi():
    replies = []

    def coroutine(function):
        async def call(*arguments):
            return function(*arguments)
        return call

    app = load(is_paid=coroutine(is_done), charge=coroutine(work))["app"]
    request = {"type": "http", "method": "POST", "path": "/orders/7/payment", "headers": [],
               "query_string": b""}
    try:
        asyncio.run(app(request, coroutine(dict), coroutine(replies.append)))
    finally:
        succeeded = is_paid(replies[0]["status"])
    return succeeded


def is_paid(status):
    if status not in (200, 409):
        note(f"a server error: {status}")
    return status == 200


def celery():
    import celery.signals

    # The pauses between retries would otherwise grow to minutes, at random.
    celery.Task.retry_backoff_max = 4
    celery.Task.retry_jitter = False
    celery.signals.task_retry.connect(lambda **_: note("retries"), weak=False)
    celery.signals.task_success.connect(lambda **_: os._exit(0), weak=False)
    celery.signals.task_failure.connect(lambda **_: os._exit(1), weak=False)

    recipe = load(is_sent=is_done, send=work)
    recipe["send_invoice"].delay(7)
    recipe["app"].Worker(pool="solo", quiet=True, redirect_stdouts=False).start()
    return False


def scheduler():
    recipe = load(clean_up=work)
    [job] = recipe["scheduler"].get_jobs()
    job.func()

    # A real worker lives on through an outage.
    recipe["locks"].acquire(f"lock:{os.getpid()}", wait=math.inf).release()
    return True


sys.exit(0 if globals()[sys.argv[1]]() else 1)
