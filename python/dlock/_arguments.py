"""Checks arguments, so that errors have Python's names and units, and come before the first use."""
import inspect
import itertools
import math
from collections.abc import Callable, Iterable
from typing import NamedTuple

from ._errors import key_text
from ._native import HOLDERS_MAX, KEY_MAX, KEYS_MAX, LABEL_MAX, SHARED
lazy from ._lock import Lock

_LEASE_MIN = 0.003
_LEASE_MAX = 30 * 24 * 3600
_MAX_HOLD_MIN = 0.001

# NamedTuple evaluates its annotations, which would import Lock too early. An alias stays lazy.
type _OnLost = Callable[[Lock], object]


class Request(NamedTuple):
    key: bytes
    wait_ms: int
    lease_ms: int
    holders: int
    label: str | None
    max_hold_ms: int = 0  # 0 = no limit
    keep_ms: int = 0
    on_lost: _OnLost | None = None


def wrong_type(name: str, expected: str, value: object) -> TypeError:
    return TypeError(f"{name} must be {expected}, not {type(value).__name__}.")


def flag(name: str, value: bool) -> bool:
    """The text "false" from a settings file would be true."""
    if value not in (False, True):
        raise wrong_type(name, "a bool", value)
    return bool(value)


def encode_key(key: str | bytes) -> bytes:
    encoded = key.encode() if isinstance(key, str) else key
    if not isinstance(encoded, bytes):
        raise wrong_type("key", "str or bytes", key)
    if not 1 <= len(encoded) <= KEY_MAX:
        raise ValueError(f"key must have 1 to {KEY_MAX} bytes, not {len(encoded)}.")
    return encoded


def encode_keys(keys: Iterable[str | bytes]) -> dict[bytes, str | bytes]:
    """Maps each encoded key to the given one, in the given order."""
    # A str is iterable too, and would lock each of its characters.
    if isinstance(keys, (str, bytes, bytearray)) or not isinstance(keys, Iterable):
        raise wrong_type("keys", "a list or another iterable of keys", keys)

    given = list(itertools.islice(keys, KEYS_MAX + 1))
    encoded = [encode_key(key) for key in given]
    if not 1 <= len(encoded) <= KEYS_MAX:
        raise ValueError(f"keys must have 1 to {KEYS_MAX} keys.")

    for key, following in itertools.pairwise(sorted(encoded)):
        if key == following:
            raise ValueError(f"keys has {key_text(key)} twice, so the call would wait for itself.")
    return dict(zip(encoded, given))


def milliseconds(name: str, seconds: float, least: float = 0, most: float = math.inf) -> int:
    if seconds is True:  # it would mean one second
        raise TypeError(f"{name} must be a number of seconds, not True.")

    try:
        is_in_range = least <= seconds <= most
    except TypeError:
        raise wrong_type(name, "a number of seconds", seconds) from None

    if not is_in_range:
        raise ValueError(f"{name} must be from {least} to {most} seconds, not {seconds}.")
    return math.ceil(min(seconds * 1000, 2**62))


def _check_holders(holders: int) -> None:
    if not isinstance(holders, int) or isinstance(holders, bool):
        raise wrong_type("holders", "an int or dlock.SHARED", holders)
    if holders != SHARED and not 1 <= holders <= HOLDERS_MAX:
        raise ValueError(f"holders must be 1 to {HOLDERS_MAX}, or dlock.SHARED, not {holders}.")


def _check_label(label: str) -> None:
    if not isinstance(label, str):
        raise wrong_type("label", "str or None", label)
    if not (label.isascii() and label.isprintable() and len(label) <= LABEL_MAX):
        raise ValueError(f"label must be up to {LABEL_MAX} printable ASCII characters.")


def _check_on_lost(on_lost: object) -> None:
    if not callable(on_lost):
        raise wrong_type("on_lost", "a function or None", on_lost)
    if inspect.iscoroutinefunction(on_lost):
        raise TypeError("on_lost must not be `async def`: it is called, and never awaited.")


def make_request(
    key: str | bytes, wait: float, lease: float | None, holders: int, label: str | None,
    max_hold: float | None, keep: float | None, on_lost: _OnLost | None, no_scripts: bool,
) -> Request:
    _check_holders(holders)
    if label is not None:
        _check_label(label)
    if on_lost is not None:
        _check_on_lost(on_lost)
    if no_scripts and (holders != 1 or label):
        raise ValueError("With no_scripts, holders must be 1, and label must be None.")

    lease_ms = 0 if lease is None else milliseconds("lease", lease, _LEASE_MIN, _LEASE_MAX)
    max_hold_ms = 0 if max_hold is None else milliseconds("max_hold", max_hold, _MAX_HOLD_MIN)
    keep_ms = 0 if keep is None else milliseconds("keep", keep, 0, _LEASE_MAX)
    return Request(encode_key(key), milliseconds("wait", wait), lease_ms, holders, label,
                   max_hold_ms, keep_ms, on_lost)
