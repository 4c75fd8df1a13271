"""What happens to a recipe, and the outcome that it must have."""
import signal
import time

from scene import until

WAITS, FAILS, SKIPS = "waits", "fails", "skips"
LONGER_THAN_A_LEASE = 33


def sleep_until(moment):
    time.sleep(max(0, moment - time.monotonic()))


def start_holder(scene):
    host = scene.start()
    until(host.has_begun, f"{host.name} begins")
    return host


def start_second(scene):
    """Starts a client while the lock is held, and returns when it waits or has given up."""
    when_busy = scene.recipe.when_busy
    host = scene.start(scene.recipe.rival)

    def waits():
        return when_busy == WAITS and (scene.has_waiter() or host.count("retries"))

    until(lambda: host.has_begun() or host.has_exited() or waits(), f"{host.name} {when_busy}")
    return host


def start_rival(scene):
    """The same, while the holder is sure to be still at work."""
    when_busy = scene.recipe.when_busy
    host = start_second(scene)

    assert not host.has_begun(), f"{host.name} has begun while the lock was held"
    if when_busy == WAITS:
        assert not host.has_exited(), f"{host.name} does not wait"
    else:
        assert host.succeeds() == (when_busy == SKIPS), f"{host.name} has the wrong status"
    return host


def stop(scene, holder):
    """Sends TERM. The lock must last through the work's cleanup, and then be released."""
    holder.terminate()
    if scene.recipe.releases and holder.is_in_a_command():
        until(lambda: holder.count("cleans up"), f"the work of {holder.name} gets TERM")
        second = start_second(scene)
        second.terminate()
    else:
        second = holder

    scene.cleanup.open()
    if not scene.recipe.releases:
        scene.work.open()  # a worker may finish its task first
    until(lambda: holder.is_gone() and second.is_gone(), "TERM ends the hosts")
    assert not (scene.recipe.releases and scene.is_held()), "the lock was not released"


def restart_beyond_a_lease(scene, holder, meanwhile=lambda: None):
    scene.restart_server(meanwhile)
    sleep_until(holder.started + LONGER_THAN_A_LEASE)


# --- jobs, which end


def await_all(scene):
    until(lambda: all(host.is_gone() for host in scene.hosts), "all hosts end")


def request_again(scene):
    """Lets all work finish, repeats the request, and judges what has been done."""
    recipe = scene.recipe
    scene.work.open()
    await_all(scene)
    if recipe.when_busy == FAILS or recipe.rival:
        until(lambda: not scene.is_held(), "the lock is free")
    assert scene.start().succeeds(), "the last request fails"

    assert not scene.count("overlaps"), "two hosts have worked at the same time"
    if recipe.is_once:
        assert scene.count("finishes") == 1, f"it was done {scene.count('finishes')} times"
        return
    for host in scene.hosts:
        assert host.count("finishes") or not host.succeeds(), f"{host.name} claims a success"


def expect_success(scene, holder, second):
    scene.work.open()
    assert holder.succeeds() and holder.count("finishes"), f"{holder.name} does not succeed"
    assert scene.recipe.when_busy != WAITS or second.succeeds(), f"{second.name} fails"


def job_twice(scene):
    holder = start_holder(scene)
    expect_success(scene, holder, start_rival(scene))
    request_again(scene)


def job_term(scene):
    holder = start_holder(scene)
    stop(scene, holder)

    # With --keep, the status is that of the command, which here claims a success.
    if scene.recipe.when_busy == SKIPS:
        until(lambda: not scene.is_held(), "the lock is free")
    else:
        assert holder.count("finishes") or not holder.succeeds(), "a cut job claims a success"
    request_again(scene)


def job_killed(scene):
    holder = start_holder(scene)
    second = start_rival(scene)
    holder.kill()
    scene.work.open()

    if scene.recipe.when_busy == WAITS:
        assert second.succeeds() and second.count("finishes"), "the waiter does not take over"
    else:
        until(lambda: not scene.is_held(), "the lock expires")
    request_again(scene)


def job_restart(scene):
    """One more request arrives during the outage, and another one after it."""
    holder = start_holder(scene)
    second = start_rival(scene)
    restart_beyond_a_lease(scene, holder, lambda: scene.start(scene.recipe.rival))

    if scene.recipe.when_busy != WAITS:
        start_rival(scene)
    assert scene.count(scene.recipe.begins) == 1, "a second host has begun"
    expect_success(scene, holder, second)
    request_again(scene)


def job_ends_in_restart(scene):
    holder = start_holder(scene)
    second = start_rival(scene)
    restart_beyond_a_lease(scene, holder, scene.work.open)

    expect_success(scene, holder, second)
    request_again(scene)


# --- services, which go on


def expect_leader(scene, leader):
    until(leader.has_begun, f"{leader.name} leads")
    time.sleep(2)
    assert not leader.is_gone() and scene.is_held(), f"{leader.name} has ended"
    assert leader.count(scene.recipe.begins) == 1, f"{leader.name} has lost the lock in between"
    assert not scene.count("overlaps"), "two hosts have worked at the same time"


def service_twice(scene):
    leader = start_holder(scene)
    second = start_rival(scene)
    expect_leader(scene, leader)
    assert not second.has_begun(), "there are two leaders"


def service_term(scene):
    stop(scene, start_holder(scene))
    expect_leader(scene, scene.start())


def service_killed(scene):
    leader = start_holder(scene)
    standby = start_rival(scene) if scene.recipe.when_busy == WAITS else None
    leader.kill()
    expect_leader(scene, standby or scene.start())


def service_restart(scene):
    leader = start_holder(scene)
    standby = start_rival(scene) if scene.recipe.when_busy == WAITS else None
    restart_beyond_a_lease(scene, leader)

    expect_leader(scene, leader)
    assert not leader.count("cleans up"), "the leader's work was ended"
    assert not (standby and standby.has_begun()), "the leader has changed"
    assert not (standby and standby.is_gone()), "the standby has ended"
    if scene.recipe.releases:
        scene.cleanup.open()
        leader.terminate()
        expect_leader(scene, standby)


# --- examples/pool.c, whose eight jobs need no help to finish


def start_pool(scene):
    """Stops it with a seat, so that the event cannot come too late."""
    while True:
        pool = scene.start()
        until(lambda: scene.is_held() or pool.has_exited(), "a job begins", every=0.05)
        pool.send(signal.SIGSTOP)
        if scene.is_held():
            return pool
        pool.send(signal.SIGCONT)
        assert pool.succeeds(), "the pool fails"


def pool_killed(scene):
    start_pool(scene).kill()
    until(lambda: not scene.is_held(), "the seats are free")
    pool = scene.start()
    assert pool.succeeds() and pool.count("ends") == 8, "the next pool does not finish"


def pool_restart(scene):
    pool = start_pool(scene)
    scene.restart_server(lambda: pool.send(signal.SIGCONT))

    assert pool.succeeds() == (not pool.count("pool: job")), "the status hides a failure"
    assert pool.count("ends") == 8, "a job has not run"


JOB = {"twice": job_twice, "TERM": job_term, "killed": job_killed, "restart": job_restart}
ONCE = {**JOB, "the work ends during a restart": job_ends_in_restart}
# The second client is a writer, because a duplicate would hold the lock too, or has no status.
SHARED = {name: JOB[name] for name in ("TERM", "killed", "restart")}
# The page allows only short work here.
SHORT = {name: JOB[name] for name in ("twice", "TERM", "killed")}
SERVICE = {"twice": service_twice, "TERM": service_term, "killed": service_killed,
           "restart": service_restart}
POOL = {"killed": pool_killed, "restart": pool_restart}
