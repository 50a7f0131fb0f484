"""One line of the log for each message that has failed: why, where, and what becomes of it."""

from __future__ import annotations

import logging
import math
import os
import sysconfig
import threading
import traceback
from itertools import chain, takewhile

from ticketrail.engine.job import Job
from ticketrail.v1 import consumer_service_pb2 as consuming

log = logging.getLogger("ticketrail")

ANSWER_WITHIN_S = 5  # how long a line waits for the fate of its message
LIBRARIES = (
    os.path.dirname(os.path.dirname(__file__)) + os.sep,
    *(sysconfig.get_path(name) + os.sep for name in ("stdlib", "purelib", "platlib")),
)


class FailureLog:
    """Keeps each line until the cluster has answered the settlement, since the answer has the message's fate."""

    def __init__(self, title: str) -> None:
        self.title = title
        self.lock = threading.Lock()  # a caller of `add` has it
        self.waiting: dict[Job, str] = {}  # why and where each job failed, the oldest first

    def add(self, job: Job, error: BaseException | None) -> None:
        if error is not None and error.__traceback__:
            log.debug("the traceback of message %d of %s:", job.delivery.message_id, self.title, exc_info=error)
        self.waiting[job] = (job.settlement.reason or "no reason given") + place_of(error)

    def write_answered(self, answer: consuming.ConsumeSettled, confirmed: list[list[Job]]) -> None:
        """Writes the lines of the jobs that this answer names or confirms."""
        with self.lock:
            if not self.waiting:
                return
            fates: dict[int | bytes, consuming.Fate] = {
                id or one.receipt: one.fate
                for one in answer.fates
                for id in range(one.first_delivery_id, one.last_delivery_id + 1)
            }
            done = set(chain.from_iterable(confirmed))
            found = [(job, fates.get(job.id or job.delivery.receipt)) for job in self.waiting]
            lines = [(job, self.waiting.pop(job), fate) for job, fate in found if fate or job in done]
        for job, why, fate in lines:
            self.write(job, why, fate or consuming.Fate())

    def write_settled(self, job: Job, fate: consuming.Fate) -> None:
        """Writes the line of a job that a call of its own has settled, if it has one."""
        with self.lock:
            why = self.waiting.pop(job, None)
        if why is not None:
            self.write(job, why, fate)

    def write_late(self, job: Job) -> None:
        text = "the lease of message %d of %s ended before its handler did: the work may be done twice"
        log.warning(text, job.delivery.message_id, self.title)

    def write_overdue(self, now: float) -> None:
        """Writes the lines that have waited too long, without their fates."""
        with self.lock:
            overdue = list(takewhile(lambda job: now > job.ended_at + ANSWER_WITHIN_S, self.waiting))
            lines = [(job, self.waiting.pop(job)) for job in overdue]
        for job, why in lines:
            self.write(job, why, consuming.Fate())

    def close(self) -> None:
        self.write_overdue(math.inf)

    def write(self, job: Job, why: str, fate: consuming.Fate) -> None:
        id, then = job.delivery.message_id, describe(fate)
        if job.settlement.kind == consuming.SETTLE_KIND_REJECT:
            log.warning("message %d of %s is rejected%s: %s", id, self.title, then and f" and {then}", why)
            return
        attempt = f"try {job.delivery.delivery_count}" + (f" of {fate.max_deliveries}" if fate.max_deliveries else "")
        is_given_up = then and fate.kind not in (consuming.FATE_KIND_RETRIED, consuming.FATE_KIND_CANCELLED)
        level = logging.ERROR if is_given_up else logging.WARNING
        log.log(level, "message %d of %s failed (%s%s): %s", id, self.title, attempt, then and f", {then}", why)


def place_of(error: BaseException | None) -> str:
    """The innermost line of the program's own code, else the innermost of all."""
    lines = [
        (frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(error.__traceback__ if error else None)
    ]
    if not lines:
        return ""
    file, line = next((one for one in reversed(lines) if not one[0].startswith((*LIBRARIES, "<frozen"))), lines[-1])
    return f" (at {os.path.basename(file)}:{line})"


def describe(fate: consuming.Fate) -> str:
    """Empty if the fate is unknown."""
    wait_s = fate.retry_delay.ToMilliseconds() / 1_000
    return {
        consuming.FATE_KIND_RETRIED: f"again in {in_words(wait_s)}" if wait_s else "again at once",
        consuming.FATE_KIND_DEAD_LETTERED: f"now a dead letter in `{fate.dead_letter_target}`",
        consuming.FATE_KIND_FORWARDED: f"now a dead letter to the exchange `{fate.dead_letter_target}`",
        consuming.FATE_KIND_PARKED: "parked",
        consuming.FATE_KIND_HELD: "parked, so its ordering key is blocked",
        consuming.FATE_KIND_DROPPED: "dropped, since the queue has no dead-letter queue",
        consuming.FATE_KIND_CUT: "gone, since the stream has deleted it",
        consuming.FATE_KIND_CANCELLED: "deleted, since it was cancelled",
    }.get(fate.kind, "")


def in_words(seconds: float) -> str:
    for unit, length_s in (("days", 86_400), ("h", 3_600), ("min", 60)):
        if seconds >= 2 * length_s:
            return f"{seconds / length_s:.3g} {unit}"
    return f"{seconds:.3g} s"
