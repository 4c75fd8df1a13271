"""The recipes of docs/python.md, with the real frameworks.

tests/building/manual/test_events.sh takes them through duplicates, signals and a restart.
"""
import pathlib
import re
import subprocess
import sys
import textwrap

from support import PATIENCE, ask_web_server, running_program, samples, until

PAGE = "docs/python.md"

# Stands for the functions that do a recipe's work.
WORK = """
def record(*words):
    with open("work", "a") as file:
        print(*words, file=file)

def is_sent(order):
    with open("work") as file:
        return any(line.startswith(f"{order} ") for line in file)

async def is_paid(order):
    return is_sent(order)

async def charge(*words):
    record(*words)

send = clean_up = record
"""

# Two databases with ATOMIC_REQUESTS. Records whether the lock is still held after the commit.
DJANGO_SITE = """
import django.conf, django.http, django.test, django.urls, django.views, unittest
from django.utils.decorators import method_decorator

def is_paid(order):
    return False

def charge(order, fence):
    transaction.on_commit(lambda: record(order, locks.locked(f"lock:orders:{order}")), database)

sqlite = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:", "ATOMIC_REQUESTS": True}
django.conf.settings.configure(
    ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="test",
    DATABASES={"default": sqlite, "orders": dict(sqlite)},
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"])
django.setup()

import rest_framework.routers, rest_framework.viewsets
urlpatterns = []
client = django.test.Client()
"""

# Django ignores non_atomic_requests on a method. The last two classes have the page's remedy.
DJANGO_VIEWS = """
database = "default"
{recipe}
class Pasted(django.views.View):
{method}
{remedy}
class Mended(Pasted):
    pass

{remedy}
class Payments(rest_framework.viewsets.ViewSet):
    lookup_field = "order"
    update = Pasted.post

router = rest_framework.routers.SimpleRouter()
router.register("set", Payments, "payments")
urlpatterns[:] = router.urls + [
    django.urls.path("function/<order>", pay),
    django.urls.path("pasted/<order>", Pasted.as_view()),
    django.urls.path("mended/<order>", Mended.as_view())]

assert client.post("/function/7").status_code == 200
assert client.post("/mended/8").status_code == 200
assert client.put("/set/9/").status_code == 200
with unittest.TestCase().assertRaisesRegex(RuntimeError, "durable"):
    client.post("/pasted/10")
"""


def write_module(folder, server, recipe):
    (folder / "work").touch()
    start = f"import dlock\nlocks = dlock.Locks({server.url!r})\n"
    (folder / "recipe.py").write_text(start + WORK + recipe)


def work(folder):
    return [line.split() for line in (folder / "work").read_text().splitlines()]


def test_a_django_view_commits_before_it_releases(locks, server, tmp_path):
    recipe = samples(PAGE, "### A Django", "### A FastAPI")
    view = recipe[recipe.index("@transaction"):recipe.index("def record_payment")]
    method = textwrap.indent(view.replace("def pay(", "def post(self, "), "    ")
    page = (pathlib.Path(__file__).parents[3] / PAGE).read_text()
    remedy = "".join(re.findall("`(@method_decorator.*)`", page))
    views = DJANGO_VIEWS.format(recipe=recipe, method=method, remedy=remedy)
    write_module(tmp_path, server, DJANGO_SITE + views + views.replace('"default"', '"orders"'))
    subprocess.run([sys.executable, "recipe.py"], cwd=tmp_path, check=True, timeout=PATIENCE)

    assert work(tmp_path) == 2 * [["7", "True"], ["8", "True"], ["9", "True"]]
    assert not locks.locked("lock:orders:7")


def test_a_fastapi_endpoint(locks, server, tmp_path):
    write_module(tmp_path, server, samples(PAGE, "### A FastAPI", "### A Celery"))
    address = f"{server.folder}/fastapi"

    with running_program([sys.executable, "-m", "uvicorn", "--uds", address, "recipe:app"],
                         tmp_path):
        with locks.acquire("lock:orders:7") as mine:
            assert " 409 " in ask_web_server(address, "POST /orders/7/payment")
        for _ in range(2):
            assert " 200 " in ask_web_server(address, "POST /orders/7/payment")

    [(order, fence)] = work(tmp_path)
    assert order == "7" and int(fence) > mine.fence and not locks.locked("lock:orders:7")


def test_a_celery_task(locks, server, tmp_path):
    recipe = samples(PAGE, "### A Celery", "### A scheduler")
    broker = f"redis+socket://{server.socket}"
    write_module(tmp_path, server, recipe.replace("redis://127.0.0.1:6379", broker))
    log = tmp_path / "log"
    log.touch()

    worker = [sys.executable, "-m", "celery", "--app", "recipe", "worker", "--concurrency", "2",
              "--without-mingle", "--without-gossip", "--loglevel", "info", "--logfile", log]
    with running_program(worker, tmp_path):
        with locks.acquire("lock:invoices:7") as mine:
            subprocess.run([sys.executable, "-c", "import recipe; recipe.send_invoice.delay(7)"],
                           cwd=tmp_path, check=True, timeout=PATIENCE)
            until(lambda: "Retry in" in log.read_text())
        until(lambda: "succeeded" in log.read_text())

    [(order, fence)] = work(tmp_path)
    assert order == "7" and int(fence) > mine.fence


def test_a_scheduler_in_four_workers(server, tmp_path):
    recipe = samples(PAGE, "### A scheduler")
    recipe = recipe.replace('minute="*"', 'second="*"').replace("keep=30", "keep=0.5")
    write_module(tmp_path, server, f"{recipe}\napplication = print\nrecord()\n")

    def fences():
        return sorted(int(line[0]) for line in work(tmp_path) if line)

    gunicorn = [sys.executable, "-m", "gunicorn", "--workers", "4", "--timeout", str(PATIENCE),
                "--bind", f"unix:{server.folder}/scheduler", "recipe"]
    with running_program(gunicorn, tmp_path):
        until(lambda: work(tmp_path).count([]) == 4)
        before = len(fences())
        until(lambda: len(fences()) >= before + 3)

    # A fence is the server's time in microseconds. Unlike a tick, it is exact on a busy machine.
    assert all(later - earlier > 490_000 for earlier, later in zip(fences(), fences()[1:]))
