"""What a worker logs while it has no stream: a line at the beginning, a few meanwhile, and one at the end."""

import logging
import threading
from time import monotonic

log = logging.getLogger("ticketrail")

SILENT_S = 3  # a stream that has neither opened nor failed after so long is an outage, too
REMINDER_FIRST_S = 15
REMINDER_PAUSE_MAX_S = 300


class Outage:
    """The time from the start of a consumer, or from the end of a stream, until the next stream is open."""

    def __init__(self, title: str) -> None:
        self.title = title
        self.lock = threading.Lock()
        self.began_at: float | None = None
        self.begin()

    def begin(self) -> None:
        with self.lock:
            if self.began_at is None:
                self.began_at, self.cause = monotonic(), "no node answers"
                self.is_logged = False
                self.next_line_after_s = float(SILENT_S)

    def lasted_s(self) -> float:
        began_at = self.began_at
        return 0 if began_at is None else monotonic() - began_at

    def note_failure(self, cause: str) -> None:
        self.begin()
        self.cause = cause
        self.log_if_due(is_certain=True)

    def log_if_due(self, is_certain: bool = False) -> None:
        with self.lock:
            lasted_s = self.lasted_s()
            if lasted_s < self.next_line_after_s and (self.is_logged or not is_certain):
                return
            if self.is_logged:
                log.warning("the worker of %s still waits after %d s: %s", self.title, lasted_s, self.cause)
            else:
                log.warning("the worker of %s waits for the cluster: %s", self.title, self.cause)
            self.is_logged = True
            self.next_line_after_s = lasted_s + min(max(2 * lasted_s, REMINDER_FIRST_S), REMINDER_PAUSE_MAX_S)

    def end(self) -> None:
        with self.lock:
            if self.began_at is not None and self.is_logged:
                # As loud as the beginning: whoever reads that must read this, too.
                log.warning("the worker of %s is connected after %.1f s", self.title, self.lasted_s())
            self.began_at = None
