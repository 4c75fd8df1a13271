"""Checks arguments, so that errors have Python's names and units, and come before the first use."""
from __future__ import annotations

import math
from typing import NamedTuple

from ._native import HOLDERS_MAX, KEY_MAX, LABEL_MAX, SHARED

_LEASE_MIN = 0.003
_LEASE_MAX = 30 * 24 * 3600


class Request(NamedTuple):
    key: bytes
    wait_ms: int
    lease_ms: int
    holders: int
    label: str | None


def wrong_type(name: str, expected: str, value: object) -> TypeError:
    return TypeError(f"{name} must be {expected}, not {type(value).__name__}.")


def encode_key(key: str | bytes) -> bytes:
    encoded = key.encode() if isinstance(key, str) else key
    if not isinstance(encoded, bytes):
        raise wrong_type("key", "str or bytes", key)
    if not 1 <= len(encoded) <= KEY_MAX:
        raise ValueError(f"key must have 1 to {KEY_MAX} bytes, not {len(encoded)}.")
    return encoded


def milliseconds(name: str, seconds: float, least: float = 0, most: float = math.inf) -> int:
    try:
        is_in_range = least <= seconds <= most
    except TypeError:
        raise wrong_type(name, "a number of seconds", seconds) from None

    if not is_in_range:
        raise ValueError(f"{name} must be from {least} to {most} seconds, not {seconds}.")
    return math.ceil(min(seconds * 1000, 2**62))


def make_request(
    key: str | bytes, wait: float, lease: float, holders: int, label: str | None
) -> Request:
    if not isinstance(holders, int) or isinstance(holders, bool):
        raise wrong_type("holders", "an int or dlock.SHARED", holders)
    if holders != SHARED and not 1 <= holders <= HOLDERS_MAX:
        raise ValueError(f"holders must be 1 to {HOLDERS_MAX}, or dlock.SHARED, not {holders}.")

    if label is not None:
        if not isinstance(label, str):
            raise wrong_type("label", "str or None", label)
        if not (label.isascii() and label.isprintable() and len(label) <= LABEL_MAX):
            raise ValueError(f"label must be up to {LABEL_MAX} printable ASCII characters.")

    lease_ms = milliseconds("lease", lease, _LEASE_MIN, _LEASE_MAX)
    return Request(encode_key(key), milliseconds("wait", wait), lease_ms, holders, label)
