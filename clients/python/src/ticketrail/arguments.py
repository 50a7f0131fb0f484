"""Checks of the values that users pass. Protobuf's own errors name neither the argument nor the way out."""

from __future__ import annotations

import math
import operator
from collections.abc import Iterable
from datetime import datetime, timedelta
from typing import Any, TypeAlias

from google.protobuf.duration_pb2 import Duration
from google.protobuf.timestamp_pb2 import Timestamp

Seconds: TypeAlias = float | timedelta
"""A length of time: a number of seconds, or a `timedelta`."""

YEAR_S = 366 * 24 * 60 * 60  # only the retention of a stream is longer
UINT32_MAX = (1 << 32) - 1
UINT64_MAX = (1 << 64) - 1


def seconds(argument: str, value: Seconds) -> float:
    """A length of time from 0 to `math.inf`, in seconds."""
    number: object = value.total_seconds() if isinstance(value, timedelta) else value
    if isinstance(number, bool) or not isinstance(number, (int, float)):
        raise TypeError(f"`{argument}` is of type {type(value).__name__}: give seconds as a number, or a timedelta")
    if math.isnan(number) or number < 0:
        raise ValueError(f"`{argument}` is {number} s: give 0 or more")
    return float(number)


def duration(argument: str, value: Seconds, years_max: int = 1) -> Duration:
    """A length of time, as the protos have it."""
    length_s = seconds(argument, value)
    if length_s > years_max * YEAR_S:
        longest = "a year" if years_max == 1 else f"{years_max} years"
        raise ValueError(f"`{argument}` is {length_s:g} s: give at most {longest}, in seconds")
    whole, nanos = divmod(round(length_s * 1e9), 1_000_000_000)
    return Duration(seconds=whole, nanos=nanos)


def timestamp(argument: str, value: datetime) -> Timestamp:
    """A point in time, as the protos have it. Without a time zone it would be a guess."""
    if not isinstance(value, datetime):
        raise TypeError(f"`{argument}` is of type {type(value).__name__}: give a datetime")
    if value.utcoffset() is None:
        raise ValueError(f"`{argument}` has no time zone: give it a `tzinfo`, or call `.astimezone()` for local time")
    point = Timestamp()
    point.FromDatetime(value)
    return point


def whole(argument: str, value: Any, least: int = 0, most: int = UINT32_MAX) -> int:
    """A whole number within bounds."""
    if isinstance(value, bool) or not hasattr(value, "__index__"):
        raise TypeError(f"`{argument}` is of type {type(value).__name__}: give a whole number")
    if not least <= value <= most:
        raise ValueError(f"`{argument}` is {value}: give a number from {least} to {most:,}")
    return operator.index(value)


def text(argument: str, value: object) -> str:
    """A text, which may be empty. The error does not show a wrong value: it may be a body in the wrong place."""
    if not isinstance(value, str):
        raise TypeError(f"`{argument}` is of type {type(value).__name__}: give a str")
    return value


def name(argument: str, value: object) -> str:
    """The name of a queue, an exchange or a producer. The cluster gives an empty one another meaning."""
    if value == "":
        raise ValueError(f"`{argument}` is empty: give a name")
    return text(argument, value)


def optional_name(argument: str, value: object) -> str:
    """A name, or for None the empty text that stands for none in the protos."""
    return "" if value is None else name(argument, value)


def real(argument: str, value: object) -> float:
    """A number. The cluster checks its bounds."""
    if isinstance(value, bool) or not isinstance(value, (int, float)):
        raise TypeError(f"`{argument}` is of type {type(value).__name__}: give a number")
    return float(value)


def flag(argument: str, value: object) -> bool:
    """True or False, and not a text such as "false" from the environment."""
    if not isinstance(value, bool):
        raise TypeError(f"`{argument}` is of type {type(value).__name__}: give True or False")
    return value


def several(argument: str, values: object) -> list[Any]:
    """The values of a list, or of anything like it. A text would be taken letter by letter."""
    if isinstance(values, (str, bytes)) or not isinstance(values, Iterable):
        raise TypeError(f"`{argument}` is of type {type(values).__name__}: give a list")
    return list(values)


def message_ids(values: Iterable[object]) -> list[int]:
    return [whole("message_ids", one, most=UINT64_MAX) for one in values]
