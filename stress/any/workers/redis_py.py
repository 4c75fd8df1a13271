"""The worker for redis-py's Lock."""
import os
import sys
from urllib.parse import urlsplit

import redis

# Create the client as your program does. In redis-py 8 this one retries, and from_url() does not.
url = urlsplit(os.environ["REDIS_URL"])
client = redis.Redis(host=url.hostname, port=url.port)
print("ready redis-py", redis.__version__, flush=True)
for line in sys.stdin:
    verb, key, *lease_ms = line.split()
    try:
        if verb == "acquire":
            lock = client.lock(key, timeout=int(lease_ms[0]) / 1000)
            answer = "acquired" if lock.acquire() else "busy"
        elif verb == "release":
            lock.release()
            answer = "released"
        else:
            answer = "yes" if lock.owned() else "no"
    except redis.exceptions.LockNotOwnedError:
        answer = "lost"
    except redis.RedisError as error:
        answer = f"error {error!r}"
    print(answer, flush=True)
