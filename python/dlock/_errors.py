"""The exceptions, their texts, and the logger."""
import logging

log = logging.getLogger("dlock")


class Error(Exception):
    """The base of dlock's exceptions. A server that refuses a request raises this one."""


class Busy(Error):
    """The lock was not acquired: another client holds it, or the wait has timed out."""


class Unreachable(Error):
    """No server is available."""


class Lost(Error):
    """The lock ended before its release, so another client may have held it."""


class Closed(Error):
    """Locks.close() was called before or during this call."""


TIMEOUT = 2
LOST = 4

# By enum dlock_code.
_EXCEPTIONS: dict[int, type[Exception]] = {
    1: Busy, TIMEOUT: Busy, 3: Closed, LOST: Lost, 5: Unreachable, 8: MemoryError, 9: ValueError,
}

# The library's texts use the names of C and of the command.
_PYTHON_WORDS = {
    "config.tls_insecure or dlock --insecure": "Locks(url, tls_insecure=True)",
    "The config has TLS settings": "tls_insecure is set",
    "no_fence, no_queue,": "Locks(url, no_scripts=True),",
    ", which is DLOCK_KEY_MAX minus the prefix": ", because the URL has a prefix",
    " (DLOCK_DEBT_MAX)": "",
    "max_hold_ms": "max_hold",
    "This same factory already holds the lock, through another handle":
        "This same Locks object already holds the lock",
}


def key_text(key: bytes) -> str:
    try:
        return repr(key.decode())
    except UnicodeDecodeError:
        return repr(key)


def in_python_words(text: str) -> str:
    for words, replacement in _PYTHON_WORDS.items():
        text = text.replace(words, replacement)
    return text


def exception_for(code: int, text: str, key: bytes | None) -> Exception:
    kind = _EXCEPTIONS.get(code, Error)
    text = in_python_words(text)
    if key is not None and kind in (Busy, Lost):
        text += f" The key is {key_text(key)}."
    return kind(text)
