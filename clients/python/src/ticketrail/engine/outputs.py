"""Sends progress, and the results and tracebacks that `output_frames` leaves to it. Each takes a call of its own."""

from __future__ import annotations

import logging
import math
import threading
from collections.abc import Callable
from queue import SimpleQueue
from time import monotonic

import grpc

from ticketrail.client import Line
from ticketrail.drivers import run
from ticketrail.engine.failures import FailureLog
from ticketrail.engine.job import RELEASE, Job
from ticketrail.engine.leases import Leases
from ticketrail.engine.output_frames import SMALL_OUTPUT_BYTES_MAX
from ticketrail.errors import Error, Unavailable, failure_reason
from ticketrail.greenlets import new_queue
from ticketrail.outputs import Report
from ticketrail.v1 import consumer_service_pb2 as consuming
from ticketrail.v1 import status_service_pb2 as protos

log = logging.getLogger("ticketrail")

SETTLING_CALLS_MAX = 32  # at once, so they share commits
REPORTING_CALLS_MAX = 8
REPORTED_EVERY_S = 0.5  # for each message
CALL_WITHIN_S = 10  # then it is checked whether the worker has ended
SLOW_CALL_WITHIN_S = 600
TOLD_EVERY_S = 30
# The node's own sentences say that the message is not settled.
WHY_DROPPED = {
    "QUEUE_FULL": "it does not fit into the namespace's quota of bytes",
    "OVERLOADED": "it exceeds 16 KiB, and the cluster is overloaded or short of space",
}


class Pool:
    """Calls a function with each job, in daemon threads that start as they are needed."""

    def __init__(self, name: str, size: int, function: Callable[[Job], None]) -> None:
        self.name, self.size, self.function = name, size, function
        self.jobs: SimpleQueue[Job | None] = new_queue()  # None ends a thread
        self.lock = threading.Lock()
        self.thread_count = self.unfinished = 0

    def submit(self, job: Job) -> bool:
        """False if there is no thread, and none can start, as while the program exits."""
        with self.lock:
            if self.thread_count < min(self.unfinished + 1, self.size):
                try:
                    threading.Thread(target=self.run, name=self.name, daemon=True).start()
                    self.thread_count += 1
                except RuntimeError:
                    if not self.thread_count:
                        return False
            self.unfinished += 1
        self.jobs.put(job)
        return True

    def run(self) -> None:
        while job := self.jobs.get():
            self.function(job)
            with self.lock:
                self.unfinished -= 1

    def close(self) -> None:
        for _ in range(self.thread_count):
            self.jobs.put(None)


class Outputs:
    """Makes the calls of one consumer, so that no handler waits for them. None of their errors fails a message."""

    def __init__(self, line: Line, leases: Leases, failures: FailureLog) -> None:
        self.line, self.leases, self.failures = line, leases, failures
        self.settling = Pool(f"ticketrail-{leases.queue}-outputs", SETTLING_CALLS_MAX, self.store)
        self.reporting = Pool(f"ticketrail-{leases.queue}-progress", REPORTING_CALLS_MAX, self.report_running)
        self.told_at = -math.inf
        self.is_closed = False

    def close(self) -> None:
        self.is_closed = True
        self.settling.close()
        self.reporting.close()

    def report_due(self, now: float) -> None:
        """Sends the latest progress of the handlers that run."""
        for job in self.leases.running.copy():
            if (report := job.message._report) and now >= report.due_at and not report.is_stored:
                report.due_at = math.inf
                self.reporting.submit(job)

    def report_running(self, job: Job) -> None:
        if (report := job.message._report) and job in self.leases.running:
            self.report(job, report)
            report.due_at = monotonic() + REPORTED_EVERY_S

    def report(self, job: Job, report: Report) -> bool:
        """False if the cluster was unreachable, so that the call is worth repeating."""
        with report.lock:
            if report.is_stored or self.is_closed:
                return True
            latest = fraction, note = report.fraction, report.note
            progress = consuming.Progress(fraction=fraction, note=note)
            request = protos.ReportProgressRequest(receipt=job.delivery.receipt, progress=progress)
            try:
                answer = run(self.line.call(request, protos.ReportProgressResponse, monotonic() + CALL_WITHIN_S))
            except Exception as error:
                if isinstance(error, Unavailable) and error.reason != "OVERLOADED":
                    return False
                if not self.is_closed and monotonic() > self.told_at + TOLD_EVERY_S:
                    self.told_at = monotonic()
                    self.warn("progress", job, error)
            else:
                if answer.cancel_requested:
                    job.message.delivery.cancel_requested = True
            report.stored = latest
            return True

    def begin(self, job: Job) -> None:
        """Takes a finished job that has an `output`, and gives it back to the leases later."""
        if not self.settling.submit(job):
            self.warn("output", job, "no thread can be started")
            self.leases.note_stored(job)

    def store(self, job: Job) -> None:
        """If no output is stored, the job keeps its settlement, and the stream sends that."""
        try:
            if job.settlement.kind != consuming.SETTLE_KIND_ACK and (report := job.message._report):
                while not self.report(job, report):  # the next attempt resumes from it
                    pass
            if job.output and job.output.WhichOneof("output"):
                self.store_or_drop(job, job.output)
        finally:
            self.leases.note_stored(job)

    def store_or_drop(self, job: Job, request: protos.SettleWithOutputRequest) -> None:
        """In place of a result that is refused, it stores why. A cluster before release 0.5.0 refuses that, too."""
        kind = request.WhichOneof("output")
        try:
            self.settle(job, request)
        except Exception as error:
            if self.is_closed or kind == "result_dropped":
                return
            self.warn(str(kind), job, error)
            if kind == "result":
                why = WHY_DROPPED.get(getattr(error, "reason", "")) or failure_reason(error)
                self.store_or_drop(job, protos.SettleWithOutputRequest(result_dropped=why))

    def settle(self, job: Job, request: protos.SettleWithOutputRequest) -> None:
        request.item.CopyFrom(consuming.SettleItem(receipt=job.delivery.receipt, **job.settlement.fields()))
        within_s, was_refused = CALL_WITHIN_S, False
        while True:
            try:
                answer = run(self.line.call(request, protos.SettleWithOutputResponse, monotonic() + within_s))
                break
            except Error as error:
                # A shortage that lasts may end only when the queues are emptied, so the ack must not wait for it.
                is_refused = error.reason == "OVERLOADED" and len(request.result.body) > SMALL_OUTPUT_BYTES_MAX
                if self.is_closed or not isinstance(error, Unavailable) or (is_refused and was_refused):
                    raise
                was_refused = is_refused
                is_slow = error.code() is grpc.StatusCode.DEADLINE_EXCEEDED  # it may be large, and the line slow
                within_s = min(2 * within_s, SLOW_CALL_WITHIN_S) if is_slow else CALL_WITHIN_S
        self.failures.write_settled(job, answer.fate)
        if answer.outcome == consuming.SETTLE_OUTCOME_LEASE_LOST:
            self.failures.write_late(job)
        # The node forgets a delivery only when its stream settles it. A release does nothing to a lease that has ended.
        job.settlement = RELEASE

    def warn(self, what: str, job: Job, why: object) -> None:
        text = "the %s of message %d of %s is not stored: %s"
        log.warning(text, what, job.delivery.message_id, self.failures.title, why)
