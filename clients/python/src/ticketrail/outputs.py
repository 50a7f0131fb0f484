"""What the work on a message leaves in its status: progress, and a result or a traceback."""

from __future__ import annotations

import threading
import traceback
from typing import TypeAlias

from ticketrail import arguments
from ticketrail.bodies import Body, with_body
from ticketrail.encoding import Encoder
from ticketrail.v1.consumer_service_pb2 import Progress
from ticketrail.v1.status_service_pb2 import JobResult

Result: TypeAlias = Body | int | float
"""What can be stored as a result: anything that can be published, a number or a bool."""

RESULT_BYTES_MAX = 1 << 20
NOTE_BYTES_MAX = 4 << 10
TRACEBACK_BYTES_MAX = 16 << 10
FRACTION_MAX = 1.000_001  # a sum of floats may end just above 1


class Report:
    """The progress of a running handler. The handler only replaces the values, and its worker sends them."""

    __slots__ = ("due_at", "fraction", "lock", "note", "stored")

    def __init__(self) -> None:
        self.fraction: float | None = None
        self.note: str | None = None
        self.stored: tuple[float | None, str | None] = (None, None)
        self.due_at = 0.0  # by `time.monotonic()`
        self.lock = threading.Lock()  # held during a call, so that an older note cannot overtake a newer one

    @property
    def is_stored(self) -> bool:
        return self.stored == (self.fraction, self.note)


def checked_fraction(value: float) -> float:
    fraction = arguments.real("fraction", value)
    if not 0 <= fraction <= FRACTION_MAX:
        raise ValueError(f"`fraction` is {fraction:g}: give the finished share of the work, from 0 to 1")
    return min(fraction, 1.0)


def checked_note(value: str) -> str:
    if (size := len(arguments.text("note", value).encode())) > NOTE_BYTES_MAX:
        raise ValueError(f"`note` has {size:,} bytes: give at most 4 KiB")
    return value


def to_progress(fraction: float | None, note: str | None) -> Progress | None:
    if fraction is None and note is None:
        return None
    return Progress(
        fraction=None if fraction is None else checked_fraction(fraction),
        note=None if note is None else checked_note(note),
    )


def to_result(value: object, encoder: Encoder | None) -> JobResult:
    """Encodes a value as a body is encoded."""
    message = with_body(value, encoder, "result")
    if (size := len(body := message.body)) > RESULT_BYTES_MAX:
        raise ValueError(f"a result has {size:,} bytes: give at most 1 MiB, such as the address of a file")
    return JobResult(body=body, content_type=message.properties.content_type)


def to_traceback(why: object, given: str | None = None) -> str:
    """The given text, else the traceback of an exception that was raised, else an empty one."""
    if given is None:
        if not isinstance(why, BaseException) or why.__traceback__ is None:
            return ""
        try:
            given = "".join(traceback.format_exception(why))
        except Exception:  # a program's own class, with broken attributes
            given = "".join(traceback.format_tb(why.__traceback__))
    text = arguments.text("traceback", given).encode(errors="replace")
    if len(text) > 2 * TRACEBACK_BYTES_MAX:  # the cluster keeps less of both ends, and marks the gap
        text = text[:TRACEBACK_BYTES_MAX] + text[-TRACEBACK_BYTES_MAX:]
    return text.decode(errors="ignore")
