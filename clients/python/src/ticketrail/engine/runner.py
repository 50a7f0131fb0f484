"""Calls the handler of one queue, and turns what comes of it into a settlement."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable
from contextvars import ContextVar
from typing import Any

from ticketrail.addresses import log
from ticketrail.encoding import Encoder
from ticketrail.engine.failures import FailureLog
from ticketrail.engine.job import ACK, CANCEL, RELEASE, Job, Settlement
from ticketrail.engine.leases import Leases
from ticketrail.errors import Cancelled, failure_reason
from ticketrail.handlers import NotNow, Reject
from ticketrail.outputs import to_result, to_traceback
from ticketrail.received import ReceivedMessage, verdict
from ticketrail.v1 import consumer_service_pb2 as consuming
from ticketrail.v1.status_service_pb2 import SettleWithOutputRequest

# The runner whose handler is the caller: it must not wait for its own worker to end.
CURRENT: ContextVar[Runner | None] = ContextVar("ticketrail.runner", default=None)


class Runner(ABC):
    """What threads and tasks have in common."""

    def __init__(
        self, leases: Leases, failures: FailureLog, handler: Callable[[ReceivedMessage], Any], encoder: Encoder | None
    ) -> None:
        self.leases, self.failures, self.handler, self.encoder = leases, failures, handler, encoder
        self.concurrency = leases.prefetch.concurrency
        self.abandoned: set[Job] = set()  # settled, though their handlers still run

    @abstractmethod
    def wake(self) -> None:
        """Jobs may be waiting. Any thread may call this."""

    @abstractmethod
    def abandon(self, job: Job) -> None:
        """This job is settled without its handler, and no longer counts against the concurrency."""

    @abstractmethod
    def close(self) -> None:
        """No job will follow."""

    def succeed(self, job: Job, result: object) -> bool:
        """The handler has returned. False if the job was settled without it."""
        chosen, noted = verdict(job.message), job.message._output
        if chosen is None:
            if noted is None and (result is None or not job.delivery.keeps_result):
                return self.leases.finish(job, ACK)
            return self.leases.finish(job, ACK, self.output_of(job, result if noted is None else noted))
        delay_s = chosen.delay.ToTimedelta().total_seconds() if chosen.HasField("delay") else None
        return self.settle(job, Settlement(chosen.kind, chosen.failure_reason, delay_s), None, noted)

    def output_of(self, job: Job, result: object) -> SettleWithOutputRequest | None:
        try:
            if not job.delivery.keeps_result:
                raise ValueError("the queue has no `keep_results`")
            return SettleWithOutputRequest(result=to_result(result, self.encoder))
        except Exception as error:  # also any of the program's own encoder
            log.warning("the result of message %d of %s is not stored: %s", job.message.id, self.failures.title, error)
            why = settlement_after(error).reason or type(error).__name__
            return SettleWithOutputRequest(result_dropped=why) if job.delivery.keeps_result else None

    def fail(self, job: Job, error: BaseException) -> bool:
        """The handler has raised. False if the job was settled without it."""
        verdict(job.message)
        if isinstance(error, Cancelled) and job.message.cancelled:
            return self.leases.finish(job, CANCEL)
        traceback = to_traceback(error) if job.delivery.keeps_result else ""
        return self.settle(job, settlement_after(error), error, traceback)

    def fail_unfinished(self, job: Job, error: Exception) -> None:
        """Counts a job as failed while its handler runs."""
        self.settle_unfinished(job, settlement_after(error), error)

    def interrupt_all(self) -> int:
        """Releases the jobs that run, and returns their number."""
        return sum(self.settle_unfinished(job, RELEASE, None) for job in self.leases.running.copy())

    def settle_unfinished(self, job: Job, settlement: Settlement, error: Exception | None) -> bool:
        self.abandoned.add(job)  # first, since its handler may end at any moment, and removes it
        if not self.settle(job, settlement, error):
            self.abandoned.discard(job)
            return False
        job.message.lease_lost = True
        self.abandon(job)
        return True

    def settle(self, job: Job, settlement: Settlement, error: BaseException | None, traceback: str = "") -> bool:
        """For all but an ack. The next attempt must find the last progress."""
        output = SettleWithOutputRequest() if job.message._report else None
        if settlement.kind == consuming.SETTLE_KIND_RELEASE:
            return self.leases.finish(job, settlement, output)
        if traceback:
            output = SettleWithOutputRequest(traceback=traceback)
        with self.failures.lock:  # neither the answer nor the worker's end may come before the line is added
            if not self.leases.finish(job, settlement, output):
                return False
            self.failures.add(job, error)
            return True


def settlement_after(error: BaseException) -> Settlement:
    try:
        if isinstance(error, NotNow):
            return Settlement(consuming.SETTLE_KIND_RELEASE, seconds=error.delay.total_seconds())
        if isinstance(error, Reject):
            return Settlement(consuming.SETTLE_KIND_REJECT, failure_reason(str(error)))
        return Settlement(consuming.SETTLE_KIND_NACK, failure_reason(error))
    except Exception:  # a program's own class, with a broken `__str__` or `__init__`
        return Settlement(consuming.SETTLE_KIND_NACK, type(error).__name__)
