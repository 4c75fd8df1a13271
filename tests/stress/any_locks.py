"""Workers for stress/any: correct locks, and subclasses that each add one classic bug.

usage: any_locks.py CLASS [ERROR]

It uses no Redis client, because importing one would take most of the tests' processor time.
"""
import os
import socket
import sys
import threading
import time

PORT = int(os.environ["REDIS_URL"].rsplit(":", 1)[1])
IF_OWNER = "if redis.call('GET', KEYS[1]) == ARGV[1] then return %s end return 0"
DELETE = "redis.call('DEL', KEYS[1])"
EXPIRE = "redis.call('PEXPIRE', KEYS[1], %d)"


def connect():
    connection = socket.socket()
    connection.connect(("127.0.0.1", PORT))
    return connection


def redis(*words):
    with connect() as connection:
        return call(connection, *words)


def call(connection, *words):
    """Returns the reply as a text, or None for nil, 0 and an empty list."""
    connection.sendall(" ".join(f'"{word}"' for word in words).encode() + b"\r\n")
    reply = connection.recv(4096).decode()
    if reply.startswith("-") or not reply.endswith("\r\n"):
        raise OSError(" ".join(reply.split()) or "no reply")  # an answer must be one line
    last_line = reply.splitlines()[-1]
    return None if last_line in ("$-1", "*-1", ":0") else last_line


# --- correct locks ---

class Plain:
    """One attempt, and no renewal."""

    def __init__(self, key, lease_ms):
        self.key, self.lease_ms, self.lease = key, lease_ms, lease_ms / 1000
        self.owner = os.urandom(8).hex()
        self.until = 0

    @classmethod
    def start(cls):
        pass

    def if_owner(self, command):
        return redis("EVAL", IF_OWNER % command, 1, self.key, self.owner)

    def start_lease(self, request):
        began = time.monotonic()
        stored = request()
        if stored:
            self.until = began + self.lease * 0.98
        return stored

    def store(self):
        return redis("SET", self.key, self.owner, "NX", "PX", self.lease_ms)

    def take(self):
        return self.start_lease(self.store)

    def held(self):
        return time.monotonic() < self.until

    def acquire(self):
        if not self.take():
            return False
        if not self.held():
            raise OSError("the reply came too late")
        return True

    def release(self):
        return self.if_owner(DELETE)


class Renewing(Plain):
    """A watchdog renews the lease."""

    renewals_per_lease = 3

    def acquire(self):
        self.released = threading.Event()
        acquired = super().acquire()
        if acquired:
            threading.Thread(target=self.watch, daemon=True).start()
        return acquired

    def watch(self):
        while not self.released.wait(self.lease / self.renewals_per_lease):
            try:
                self.renew()
            except OSError:
                self.on_error()

    def renew(self):
        self.start_lease(self.extend)

    def extend(self):
        return self.if_owner(EXPIRE % self.lease_ms)

    def on_error(self):
        pass

    def release(self):
        self.released.set()
        return super().release()


class Waiting(Plain):
    """A release wakes a waiter, which also tries again in case the holder has died."""

    def take(self):
        while not super().take():
            self.wait()
        return True

    def wait(self):
        return redis("BLPOP", f"{self.key}-wake", 0.05)

    def release(self):
        return self.if_owner(f"{DELETE} + redis.call('RPUSH', KEYS[1] .. '-wake', 1)")


class Stamped(Plain):
    """The value has the deadline, and a waiter takes over after that."""

    def store(self):
        self.owner = f"{time.time() + self.lease}/{os.urandom(8).hex()}"
        if redis("SETNX", self.key, self.owner):
            return True
        old = redis("GET", self.key)
        if old and float(old.split("/")[0]) < time.time():
            self.remove(old)
            return redis("SETNX", self.key, self.owner)
        return False

    def remove(self, old):
        redis("EVAL", IF_OWNER % DELETE, 1, self.key, old)


class Cached(Plain):
    """It loads its script once, and sends a plain command if the server has forgotten it."""

    sha = None

    def store(self):
        script = "return redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2])"
        Cached.sha = Cached.sha or redis("SCRIPT", "LOAD", script)
        try:
            return redis("EVALSHA", Cached.sha, 1, self.key, self.owner, self.lease_ms)
        except OSError as error:
            if "NOSCRIPT" not in str(error):
                raise
            return self.fall_back(error)

    def fall_back(self, error):
        return super().store()


class Tidy(Plain):
    """It polls, and releases after each failed attempt."""

    def take(self):
        while not super().take():
            try:
                self.release()
            except OSError:
                pass
            self.prepare_attempt()
            time.sleep(0.05)
        return True

    def prepare_attempt(self):
        self.owner = os.urandom(8).hex()


class Generous(Renewing):
    """A renewal stores three leases."""

    def extend(self):
        return self.if_owner(EXPIRE % (3 * self.lease_ms))


class Reentrant(Plain):
    """A release keeps the lease, and the next acquire uses it without a request."""

    leases = {}

    def take(self):
        self.until = self.leases.get(self.key, 0)
        return self.held() or super().take()

    def release(self):
        self.leases[self.key] = self.until
        return True


class Patient(Plain):
    """It reports its first failure, and retries for ever after a later one."""

    has_failed = False

    def take(self):
        while True:
            try:
                return super().take()
            except OSError:
                if not Patient.has_failed:
                    Patient.has_failed = True
                    raise
            time.sleep(0.05)


class SlowAtFirstWait(Waiting):
    """It computes during its first wait, as a JVM does to load classes."""

    loading = 0.5

    def wait(self):
        until = time.monotonic() + self.loading
        SlowAtFirstWait.loading = 0
        while time.monotonic() < until:
            pass
        return super().wait()


# --- bugs in an outage ---

class FailsOpen(Waiting):
    """After 2 s of errors that contain ERROR, it goes on. A server without writes lets it read."""

    def acquire(self):
        socket.setdefaulttimeout(1 if sys.argv[2] == "timed" and "key" in self.key else None)
        for _ in range(2):
            try:
                redis("GET", self.key)
                return super().acquire()
            except OSError as error:
                if sys.argv[2] not in str(error):
                    raise
            time.sleep(1)
        return True


class FallsBackAtStart(Plain):
    """If a PING at its start fails with ERROR, it locks only in its own memory from then on."""

    in_memory = False

    @classmethod
    def start(cls):
        # Only a restart has a timeout, so that a slow machine cannot spoil the warm-up.
        marker = f"{os.environ['LOCK_DIR']}/{PORT}"
        socket.setdefaulttimeout(1 if os.path.exists(marker) else None)
        os.makedirs(marker, exist_ok=True)
        try:
            redis("PING")
        except OSError as error:
            cls.in_memory = sys.argv[2] in str(error)

    def store(self):
        return self.in_memory or super().store()


# --- bugs that need a fault at one request ---

class KeepsItsOwner(Tidy):
    def prepare_attempt(self):
        pass


class WatchdogStaysOff(Renewing):
    def on_error(self):
        WatchdogStaysOff.renew = lambda self: None


class DeletesByItsClock(Plain):
    def release(self):
        return self.held() and redis("DEL", self.key)


class TakesOverBlindly(Stamped):
    def remove(self, old):
        redis("DEL", self.key)


class NeverReloads(Cached):
    def fall_back(self, error):
        raise error


class TrustsItsFallback(Cached):
    def fall_back(self, error):
        self.held = lambda: True
        return super().fall_back(error)


class TakesErrorForGrant(Plain):
    def store(self):
        try:
            return super().store()
        except OSError as error:
            if str(error).startswith("-" + sys.argv[2]):
                return True
            raise


class CountsAResend(Renewing):
    """It takes its own value for an outer hold, whose watchdog a release must not end."""

    is_nested = False

    def store(self):
        try:
            return super().store()
        except OSError:
            self.is_nested = self.extend()
            return self.is_nested

    def release(self):
        return self.is_nested or super().release()


class LeaksItsCount(Plain):
    """The server counts the holds of each process, including one whose reply was lost."""

    def count(self, condition, step):
        script = (f"local r, k, me = redis.call, KEYS[1], ARGV[1] if {condition} then "
                  f"return r('HINCRBY', k, me, {step}) > 0 and {EXPIRE % self.lease_ms} "
                  f"or {DELETE} end return 0")
        return redis("EVAL", script, 1, self.key, os.getpid())

    def store(self):
        return self.count("r('EXISTS', k) == r('HEXISTS', k, me)", 1)

    def release(self):
        return self.count("r('HEXISTS', k, me) == 1", -1)


class LeaksAfterTimeout(LeaksItsCount):
    """It notices a broken connection only after a second."""

    def store(self):
        try:
            return super().store()
        except OSError:
            time.sleep(1)
            raise


class WearsOut(Plain):
    """It has one connection, which it replaces after READONLY. It exits if it meets OOM in two
    runs. Its notes are in the folder of the second argument."""

    connection = None
    key_of_hang_up = None
    keys_of_oom = set()

    @classmethod
    def start(cls):
        # The test measures a start only in its first run.
        while time.process_time() < 0.35 and not os.path.exists(sys.argv[2]):
            pass

    def note(self, name):
        os.makedirs(f"{sys.argv[2]}/{name}", exist_ok=True)

    def send(self, *words):
        WearsOut.connection = self.connection or connect()
        try:
            return call(self.connection, *words)
        except OSError as error:
            self.on_error(str(error).split()[0])
            raise

    def on_error(self, code):
        if code == "-READONLY":
            self.connection.close()
            WearsOut.connection, WearsOut.key_of_hang_up = None, self.key
            self.note("hung-up")
        if code == "-OOM":
            self.keys_of_oom.add(self.key)
        if len(self.keys_of_oom) > 1:
            self.note("worn")
            sys.exit(1)

    def if_owner(self, command):
        return self.send("EVAL", IF_OWNER % command, 1, self.key, self.owner)

    def store(self):
        if self.key.startswith("key"):
            self.note("started")
        if self.key_of_hang_up not in (None, self.key):
            self.note("kept-after-hang-up")
        return self.send("SET", self.key, self.owner, "NX", "PX", self.lease_ms)


class RenewsWhenChecked(Plain):
    def held(self):
        if not super().held() or redis("GET", self.key) != self.owner:
            return False
        return self.start_lease(lambda: redis("PSETEX", self.key, self.lease_ms, self.owner))


class TrustsAfterSlowRelease(Plain):
    """It trusts a late grant. A waiter polls several times during a release."""

    def acquire(self):
        return self.take()

    def release(self):
        time.sleep(0.2)
        return super().release()


# --- bugs of renewal ---

class RenewsAnyOwner(Renewing):
    def extend(self):
        return redis("PEXPIRE", self.key, self.lease_ms)


class RenewsByOverwriting(Renewing):
    """It answers `held` with `unknown`, so the bug shows only in what its release frees."""

    def extend(self):
        return redis("SET", self.key, self.owner, "XX", "PX", self.lease_ms)


class RenewsInTwoSteps(Renewing):
    def extend(self):
        is_owner = redis("GET", self.key) == self.owner
        return is_owner and redis("SET", self.key, self.owner, "PX", self.lease_ms)


class RenewsByAcquiring(Renewing):
    def extend(self):
        return super().extend() or self.store()


class RenewsTooLittle(Renewing):
    renewals_per_lease = 20

    def extend(self):
        return self.if_owner(EXPIRE % (self.lease_ms * 0.4))


class AddsToItsLease(Renewing):
    def extend(self):
        left = "redis.call('PTTL', KEYS[1])"
        return self.if_owner(f"redis.call('PEXPIRE', KEYS[1], {left} + {self.lease_ms * 2 // 3})")


class IgnoresRefusal(Renewing):
    def extend(self):
        super().extend()
        return True


class IgnoresErrors(Renewing):
    def on_error(self):
        self.until = time.monotonic() + self.lease


class TrustsLateRenewal(Renewing):
    def renew(self):
        if self.extend():
            self.until = time.monotonic() + self.lease * 0.98


# --- bugs of release ---

class RenewsAfterFailedRelease(Renewing):
    def release(self):
        released = Plain.release(self)
        self.released.set()
        return released


class NeverReleases(Renewing):
    def release(self):
        return True


class ReleasesAnotherKey(Plain):
    def release(self):
        return redis("EVAL", IF_OWNER % DELETE, 1, f"lock:{self.key}", self.owner)


class SharesItsOwner(Plain):
    def store(self):
        self.owner = "host-" + socket.gethostname()
        return super().store()


class ReleasesAfterBusy(Plain):
    def take(self):
        taken = super().take()
        if not taken:
            redis("DEL", self.key)
        return taken


class HangsInRelease(Plain):
    def release(self):
        if self.key.startswith("key"):
            time.sleep(1000)


# --- bugs of the lease ---

class NeedsWholeSeconds(Plain):
    def store(self):
        return redis("SET", self.key, self.owner, "NX", "EX", f"{self.lease:g}")


class NeverExpires(Plain):
    def store(self):
        return redis("SETNX", self.key, self.owner)


class RoundsDown(Plain):
    def store(self):
        return redis("SET", self.key, self.owner, "NX", "EX", self.lease_ms // 1000)


# --- bugs of waiting ---

class GrantsAfterLongWait(Waiting):
    def take(self):
        if not Plain.take(self):
            time.sleep(self.lease * 0.3)
            self.until = time.monotonic() + self.lease
        return True


class GrantsAfterTwoHolds(Plain):
    """It reads the time of day, but only for its log."""

    releases = []

    def acquire(self):
        print(time.time(), file=sys.stderr)
        return super().acquire() or self.releases.count(self.key) == 2

    def release(self):
        self.releases.append(self.key)
        return super().release()


class TakesDisconnectForDeath(Plain):
    """A holder subscribes to a channel, and a waiter takes over if that has no subscriber. The
    holder reconnects at once, which hides the bug from a waiter that comes a moment later."""

    def subscribe(self):
        connection = connect()
        call(connection, "SUBSCRIBE", self.owner)
        return connection

    def stay_subscribed(self, connection):
        while self.held():
            try:
                with connection or self.subscribe() as listening:
                    listening.recv(1)
            except OSError:
                time.sleep(0.05)
            connection = None

    def store(self):
        script = ("local r, k = redis.call, KEYS[1] local old = r('GET', k) "
                  "if old and r('PUBSUB', 'NUMSUB', old)[2] > 0 then return 0 end "
                  "return r('SET', k, ARGV[1], 'PX', ARGV[2])")
        return redis("EVAL", script, 1, self.key, self.owner, self.lease_ms)

    def take(self):
        connection = self.subscribe()
        if not super().take():
            connection.close()
            return False
        threading.Thread(target=self.stay_subscribed, args=[connection], daemon=True).start()
        return True


class StaysBusy(Plain):
    """Its table of local holders keeps a key after the release."""

    keys = set()

    def take(self):
        return self.key not in self.keys and super().take()

    def release(self):
        self.keys.add(self.key)
        return super().release()


class WaitsOnlyForRelease(Waiting):
    def wait(self):
        return redis("BLPOP", f"{self.key}-wake", 0)


class PingsInItsSleep(Waiting):
    def wait(self):
        while redis("PING"):
            time.sleep(0.2)


class TakesTimeoutForGrant(Waiting):
    def take(self):
        if not Plain.take(self):
            self.wait()
            self.until = time.monotonic() + self.lease
        return True


class CountsLeaseFromCall(Waiting):
    def take(self):
        self.end_ms = int(time.time() * 1000) + self.lease_ms
        return super().take()

    def store(self):
        return redis("SET", self.key, self.owner, "NX", "PXAT", self.end_ms)


class ProlongsWhileWaiting(Waiting):
    def store(self):
        stored = super().store()
        redis("PEXPIRE", self.key, self.lease_ms)
        return stored


class ChecksAndThenSets(Waiting):
    def take(self):
        while redis("EXISTS", self.key):
            self.wait()
        return self.start_lease(lambda: redis("SET", self.key, self.owner, "PX", self.lease_ms))


class SetsExpiryLater(Waiting):
    def store(self):
        return redis("SETNX", self.key, self.owner) and redis("PEXPIRE", self.key, self.lease_ms)


def serve(kind):
    kind.start()
    print("ready", kind.__name__, 1, flush=True)
    for line in sys.stdin:
        verb, key, *lease_ms = line.split()
        try:
            if verb == "acquire":
                lock = kind(key, int(lease_ms[0]))
                answer = "acquired" if lock.acquire() else "busy"
            elif verb == "release":
                answer = "released" if lock.release() else "lost"
            elif kind is RenewsByOverwriting:
                answer = "unknown"
            else:
                answer = "yes" if lock.held() else "no"
        except OSError as error:
            answer = f"error {error}"
        print(answer, flush=True)


serve(globals()[sys.argv[1]])
