"""The decorator above a task, whose function a framework has already registered."""
import functools
import sys
import types
from unittest import mock

import celery
import celery.local
import pytest

pytestmark = pytest.mark.filterwarnings("error::RuntimeWarning",
                                        "ignore::DeprecationWarning")  # those of Celery


def new_app():
    return celery.Celery(broker="memory://", set_as_current=False)


def stand_in(module, name, attribute):
    """A subclass of the task of a framework that the tests do not install."""
    class Task(type(name, (), {"__module__": module})):
        def __init__(self, function):
            setattr(self, attribute, function)

        def __call__(self):
            return getattr(self, attribute)()

    return Task


@pytest.fixture(params=["lazy", "eager", "shared", "huey", "dramatiq"])
def task(request):
    app = new_app()
    return {
        "lazy": app.task(shared=False),
        "eager": app.task(shared=False, lazy=False, autoretry_for=(OSError,)),
        "shared": celery.shared_task(name=request.node.name),
        "huey": stand_in("huey.api", "TaskWrapper", "func"),
        "dramatiq": stand_in("dramatiq.actor", "Actor", "fn"),
    }[request.param]


def test_above_a_task_it_raises(locks, task):
    with pytest.raises(TypeError, match=r"bill\(\) without the lock.* above `def`"):
        @locks.lock("key")
        @task
        def bill():
            pass


def test_it_raises_whatever_is_below_the_task(locks, task):
    with pytest.raises(TypeError, match="without the lock"):
        @locks.lock("key")
        @task
        @locks.lock("other")
        def bill(order: int = 1):
            return locks


def test_a_local_task_may_be_wrapped_for_direct_calls_so_it_only_warns(locks, task):
    @task
    def bill():
        return locks.locked("key")

    with pytest.warns(RuntimeWarning, match=r"bill\(\) without the lock.* above `def`") as given:
        locked_bill = locks.lock("key")(bill)

    assert [each.filename for each in given if each.category is RuntimeWarning] == [__file__]
    assert locked_bill()


def test_below_a_task_it_locks(locks, task):
    @task
    @locks.lock("key")
    def bill():
        return locks.locked("key")

    assert bill()


def test_the_direct_calls_of_an_existing_task_can_be_locked(locks, task, monkeypatch):
    @task
    def bill():
        return locks.locked("key")

    monkeypatch.setitem(globals(), "bill", bill)
    assert locks.lock("key")(bill)()


def test_what_only_resembles_a_task_gives_no_warning(locks, monkeypatch):
    def job():
        """RQ adds such an attribute, but its worker imports the job by name, with the lock."""

    job.delay = job.apply_async = job.call_local = print
    task = new_app().task(job, shared=False)
    monkeypatch.setitem(sys.modules, "huey.api", mock.Mock())

    for function in (job, mock.MagicMock(), mock.Mock(spec=celery.Task, __name__="job"),
                     task.delay, functools.partial(task), celery.local.Proxy(lambda: job)):
        assert isinstance(locks.lock("key")(function), types.FunctionType)


def test_a_lazy_proxy_is_not_evaluated(locks):
    class Lazy:
        def __call__(self):
            return locks.locked("key")

        def __getattr__(self, name):
            assert name.startswith("_"), "the proxy was evaluated"
            raise AttributeError(name)

    assert locks.lock("key")(Lazy())()
