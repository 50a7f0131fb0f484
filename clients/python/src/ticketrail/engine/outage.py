"""What a worker logs while it has no stream: a line at the beginning, a few meanwhile, and one at the end."""

import logging
import threading
from time import monotonic

import grpc

from ticketrail.errors import sentence
from ticketrail.retry import Waits

log = logging.getLogger("ticketrail")

SILENT_S = 3  # a stream that has neither opened nor failed after so long is an outage, too
REMINDER_FIRST_S = 15
REMINDER_PAUSE_MAX_S = 300


class Outage:
    """The time from the start of a consumer, or from the end of a stream, until the next stream is open."""

    def __init__(self, title: str, waits: Waits) -> None:
        self.title, self.waits = title, waits
        self.error: grpc.RpcError | None = None  # of the last stream
        self.lock = threading.Lock()
        self.began_at: float | None = None
        self.begin()

    def begin(self) -> None:
        with self.lock:
            if self.began_at is None:
                self.began_at, self.error = monotonic(), None
                self.is_logged = False
                self.next_line_after_s = float(SILENT_S)

    def lasted_s(self) -> float:
        began_at = self.began_at
        return 0 if began_at is None else monotonic() - began_at

    def cause(self) -> str:
        """Empty while the nodes are being asked for it."""
        return "" if any(self.waits.diagnosis(self.error)) else self.waits.cause(self.error)

    def note_failure(self, error: grpc.RpcError, was_open: bool) -> None:
        self.begin()
        self.error = error
        if not self.is_logged:
            self.next_line_after_s = 0
            self.log_if_due(sentence(error) if was_open else "")  # one broken stream says nothing of the cluster

    def log_if_due(self, cause: str = "") -> None:
        with self.lock:
            lasted_s = self.lasted_s()
            if self.began_at is None or lasted_s < self.next_line_after_s or not (cause := cause or self.cause()):
                return
            if self.is_logged:
                log.warning("the worker of %s still waits after %d s: %s", self.title, lasted_s, cause)
            else:
                log.warning("the worker of %s waits for the cluster: %s", self.title, cause)
            self.is_logged = True
            self.next_line_after_s = lasted_s + min(max(2 * lasted_s, REMINDER_FIRST_S), REMINDER_PAUSE_MAX_S)

    def end(self) -> None:
        with self.lock:
            if self.began_at is not None and self.is_logged:
                # As loud as the beginning: whoever reads that must read this, too.
                log.warning("the worker of %s is connected after %.1f s", self.title, self.lasted_s())
            self.began_at = None
