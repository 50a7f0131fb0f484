"""One line of the log for each message that has failed: why, where, and what becomes of it."""

from __future__ import annotations

import logging
import math
import os
import queue
import sysconfig
import threading
import traceback
from collections.abc import Callable
from time import monotonic
from typing import NamedTuple

import grpc

from ticketrail.engine.job import Job, Settlement
from ticketrail.v1 import consumer_service_pb2 as consuming
from ticketrail.v1.topology_service_pb2 import KEY_FAILURE_POLICY_HOLD, REJECT_POLICY_PARK, QueueSettings, RetryBackoff

log = logging.getLogger("ticketrail")

SETTINGS_KEPT_S = 5
LINES_WAITING_MAX = 10_000  # then a handler that fails waits for the log
LIBRARIES = (
    os.path.dirname(os.path.dirname(__file__)) + os.sep,
    *(sysconfig.get_path(name) + os.sep for name in ("stdlib", "purelib", "platlib")),
)


class Failure(NamedTuple):
    """What a line needs. It keeps neither the body nor the exception alive."""

    message_id: int
    delivery_count: int
    settlement: Settlement
    place: str
    has_key: bool


class FailureLog:
    """Writes the lines in a thread of its own, so that no settlement waits for the queue's settings."""

    def __init__(
        self, name: str, title: str, fetch_settings: Callable[[], QueueSettings], asks_every_s: float | None
    ) -> None:
        self.title, self.fetch_settings = title, fetch_settings
        self.asks_every_s = asks_every_s  # while nothing fails
        self.settings: QueueSettings | None = None
        self.asked_at = -math.inf
        self.lock = threading.Lock()  # a caller of `add` has it
        self.waiting: queue.Queue[Failure | bool] = queue.Queue(LINES_WAITING_MAX)  # True: refresh. False: end.
        self.thread = threading.Thread(target=self.run, name=f"ticketrail-{name}-log", daemon=True)

    @property
    def allows_prefetch(self) -> bool:
        """Not before the cluster was asked, and not where one crash would use up all that was fetched ahead."""
        return self.asked_at > -math.inf and (self.settings is None or self.settings.max_deliveries != 1)

    def refresh(self) -> None:
        self.waiting.put(True)

    def add(self, job: Job, settlement: Settlement, error: BaseException | None) -> None:
        delivery = job.delivery
        if error is not None and error.__traceback__:
            log.debug("the traceback of message %d of %s:", delivery.message_id, self.title, exc_info=error)
        has_key = job.message.group_key != ""
        self.waiting.put(Failure(delivery.message_id, delivery.delivery_count, settlement, place_of(error), has_key))

    def close(self) -> None:
        """The thread ends when all lines are written."""
        with self.lock:
            self.waiting.put(False)

    def run(self) -> None:
        while True:
            try:
                batch = [self.waiting.get(timeout=self.asks_every_s)]
            except queue.Empty:
                batch = [True]
            batch += [self.waiting.get() for _ in range(self.waiting.qsize())]
            failures = [one for one in batch if isinstance(one, Failure)]
            # The line of a rejected message may be its last trace, so it must not rest on old settings.
            has_reject = any(one.settlement.kind == consuming.SETTLE_KIND_REJECT for one in failures)
            if True in batch or has_reject or (failures and monotonic() > self.asked_at + SETTINGS_KEPT_S):
                self.ask()
            for failure in failures:
                self.write(failure)
            if False in batch:
                return

    def ask(self) -> None:
        try:
            self.settings = self.fetch_settings()
        except (grpc.RpcError, ValueError, RuntimeError):  # the others: a closed channel, a program that ends
            self.settings = None
        self.asked_at = monotonic()

    def write(self, failure: Failure) -> None:
        why = (failure.settlement.reason or "no reason given") + failure.place
        if failure.settlement.kind == consuming.SETTLE_KIND_REJECT:
            fate = fate_of_rejected(self.settings, failure)
            log.warning("message %d of %s is rejected %s: %s", failure.message_id, self.title, fate, why)
            return
        limit = self.settings.max_deliveries if self.settings else 0
        attempt = f"try {failure.delivery_count}" + (f" of {limit}" if limit else "")
        is_last = 0 < limit <= failure.delivery_count
        fate = fate_of_failed(self.settings, failure, is_last)
        level = logging.ERROR if is_last else logging.WARNING
        log.log(level, "message %d of %s failed (%s, %s): %s", failure.message_id, self.title, attempt, fate, why)


def place_of(error: BaseException | None) -> str:
    """The innermost line of the program's own code, else the innermost of all."""
    lines = [
        (frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(error.__traceback__ if error else None)
    ]
    if not lines:
        return ""
    file, line = next((one for one in reversed(lines) if not one[0].startswith((*LIBRARIES, "<frozen"))), lines[-1])
    return f" (at {os.path.basename(file)}:{line})"


def fate_of_rejected(settings: QueueSettings | None, failure: Failure) -> str:
    if settings is None:
        return "and dropped unless the queue keeps dead letters"
    if settings.HasField("dead_letter") or settings.on_reject == REJECT_POLICY_PARK or holds_key(settings, failure):
        return f"and {given_up(settings, failure)}"
    return "and dropped, since the queue has no dead-letter queue"


def fate_of_failed(settings: QueueSettings | None, failure: Failure, is_last: bool) -> str:
    if settings is None:
        return "again unless that was its last"
    if is_last:
        return given_up(settings, failure)
    wait_s = failure.settlement.seconds
    if wait_s is None:
        wait_s = backoff_s(settings.retry_backoff, failure.delivery_count)
    return f"again in {in_words(wait_s)}" if wait_s else "again at once"


def holds_key(settings: QueueSettings, failure: Failure) -> bool:
    return failure.has_key and settings.on_key_failure == KEY_FAILURE_POLICY_HOLD


def given_up(settings: QueueSettings, failure: Failure) -> str:
    if holds_key(settings, failure):
        return "parked, so its key is held"
    if not settings.HasField("dead_letter"):
        return "parked"
    if settings.dead_letter.exchange:
        return f"now a dead letter to the exchange `{settings.dead_letter.exchange}`"
    return f"now a dead letter in `{settings.dead_letter.routing_key}`"


def backoff_s(backoff: RetryBackoff, delivery_count: int) -> float:
    """The longest wait after this delivery. The cluster shortens it by its jitter."""
    earlier_waits = delivery_count - 1 - backoff.first_at_once
    if earlier_waits < 0:
        return 0
    base_s, longest_s = backoff.base.ToMilliseconds() / 1_000, backoff.max.ToMilliseconds() / 1_000
    try:
        return min(base_s * (backoff.factor or 1) ** earlier_waits, longest_s)
    except OverflowError:
        return longest_s if base_s else 0


def in_words(seconds: float) -> str:
    for unit, length_s in (("days", 86_400), ("h", 3_600), ("min", 60)):
        if seconds >= 2 * length_s:
            return f"{seconds / length_s:.3g} {unit}"
    return f"{seconds:.3g} s"
