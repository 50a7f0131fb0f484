"""A message that this program has leased, and the ways to settle it."""

from __future__ import annotations

import asyncio
import itertools
import math
import time
from typing import TYPE_CHECKING, Any

import grpc

from ticketrail import arguments
from ticketrail.addresses import log
from ticketrail.arguments import Seconds
from ticketrail.bodies import Body, MessageOptions, to_messages
from ticketrail.client import Pause, Plan
from ticketrail.drivers import run, run_async
from ticketrail.errors import Cancelled, InvalidArgument, LeaseLost, QueueFull, failure_reason
from ticketrail.hints import check_keywords
from ticketrail.outputs import Report, Result, checked_fraction, checked_note, to_progress, to_result, to_traceback
from ticketrail.stored import StoredMessage, title
from ticketrail.v1 import consumer_service_pb2 as consuming
from ticketrail.v1 import status_service_pb2 as statuses
from ticketrail.v1.consumer_service_pb2 import Delivery, Progress, SettleItem

if TYPE_CHECKING:
    from typing_extensions import Unpack

    from ticketrail.async_cluster import AsyncCluster
    from ticketrail.cluster import Cluster

TEST_IDS = itertools.count(1)
CANCEL_POLL_S = 0.2


class LeasedMessage(StoredMessage):
    """What `ReceivedMessage` and `AsyncReceivedMessage` have in common.

    Attributes:
        lease_lost: True once this program knows that its lease has ended, so that another consumer may have the
            message. A long handler can check it, and stop early.
    """

    __slots__ = ("_cluster", "lease_lost")

    lease_lost: bool
    _cluster: Cluster | AsyncCluster | None

    @property
    def progress(self) -> Progress:
        """The `fraction` and the `note` that earlier attempts reported last. They are 0 and empty if none did."""
        return self.delivery.progress

    @property
    def cancelled(self) -> bool:
        """Whether somebody has cancelled the message. Stop with `raise_if_cancelled`: returning counts as done.

        In a handler it turns true within a second. After `receive`, only `report_progress` and the waits update it.
        """
        return self.delivery.cancel_requested

    def raise_if_cancelled(self) -> None:
        """Raises `Cancelled` if somebody has cancelled the message. That ends a handler without a failure."""
        if self.cancelled:
            raise Cancelled(f"message {self.id} of {title(self.queue, self.group)} is cancelled")

    def wait_cancelled(self, timeout: Seconds | None = None) -> bool:
        """Sleeps until the message is cancelled, or for `timeout` seconds. Returns `cancelled`."""
        return run(self._watch(timeout))

    async def wait_cancelled_async(self, timeout: Seconds | None = None) -> bool:
        """The same as `wait_cancelled`, without blocking the event loop."""
        return await run_async(self._watch(timeout))

    def _watch(self, timeout: Seconds | None) -> Plan[bool]:
        end = time.monotonic() + (math.inf if timeout is None else arguments.seconds("timeout", timeout))
        while True:
            if self._cluster is not None:
                yield from self._report_now(self._cluster, None)
                self._check_lease()
            if self.cancelled or (left_s := end - time.monotonic()) <= 0:
                return self.cancelled
            yield Pause(min(left_s, CANCEL_POLL_S))

    def _report_now(self, cluster: Cluster | AsyncCluster, progress: Progress | None) -> Plan[None]:
        request = statuses.ReportProgressRequest(receipt=self.delivery.receipt, progress=progress)
        answer = yield from cluster._line.call(request, statuses.ReportProgressResponse, cluster._line.end(None))
        self.lease_lost |= answer.lease_lost
        self.delivery.cancel_requested |= answer.cancel_requested

    def _settle_now(
        self, cluster: Cluster | AsyncCluster, item: SettleItem, result: Result | None = None, traceback: str = ""
    ) -> Plan[None]:
        """Settles a message of `receive`. A traceback that is refused must not keep it from failing."""
        from ticketrail.receiving import is_lost, note_lost, send_settlements  # that module imports this one

        line, end = cluster._line, cluster._line.end(None)
        if result is not None or traceback:
            request = statuses.SettleWithOutputRequest(item=item, traceback=traceback)
            request.item.receipt = self.delivery.receipt
            if result is not None:
                request.result.CopyFrom(to_result(result, line.encoder))
            try:
                answer = yield from line.call(request, statuses.SettleWithOutputResponse, end)
                return note_lost([self] if is_lost(item.kind, answer.outcome) else [], item.kind)
            except (InvalidArgument, QueueFull) as error:
                if result is not None:
                    raise
                log.warning("the traceback of message %d of `%s` is not stored: %s", self.id, self.queue, error)
        yield from send_settlements(line, [self], item, end)

    def _traceback(self, why: object, given: str | None) -> str:
        return to_traceback(why, given) if self.delivery.keeps_result else ""

    def _check_lease(self) -> None:
        if self.lease_lost:
            text = f"the lease of message {self.id} of {title(self.queue, self.group)} has ended: extend it sooner"
            raise LeaseLost(text, grpc.StatusCode.FAILED_PRECONDITION, [("ticketrail-reason", "LEASE_LOST")])


class ReceivedMessage(LeasedMessage):
    """A message that a handler gets, or that `Cluster.receive` returns.

    Read it with `body`, `text()`, `json()` and `headers`.

    After `receive`, settle it before its lease expires, with `ack`, `nack`, `reject` or `release`. Each waits until the
    cluster has confirmed it. If another consumer has the message by then, it logs a warning and sets `lease_lost`.

    A handler need not call any of them: the message is acknowledged when the handler returns, and has failed when it
    raises. There `ack` only notes its result, and `extend` does nothing. `nack`, `reject` and `release` take effect
    when the handler returns, in place of the acknowledgement.
    """

    __slots__ = ("_is_handled", "_output", "_report", "_verdict")

    _cluster: Cluster | None

    def __init__(self, queue: str, delivery: Delivery, cluster: Cluster | None = None, group: str = "") -> None:
        """Without a cluster it is a message for a handler, which the worker settles."""
        # A worker makes one for each message, so this spares the calls of `super()`.
        self.queue = queue
        self.group = group
        self.delivery = delivery
        self.lease_lost = False
        self._headers = None
        self._cluster = cluster
        self._is_handled = False
        self._verdict: SettleItem | None = None
        self._output: Any = None  # the traceback of the verdict, or without one the result of `ack`
        self._report: Report | None = None

    @classmethod
    def for_test(
        cls,
        body: Body = b"",
        *,
        queue: str = "test",
        group: str = "",
        offset: int = 0,
        delivery_count: int = 1,
        progress: Progress | None = None,
        cancelled: bool = False,
        **options: Unpack[MessageOptions],
    ) -> ReceivedMessage:
        """A message to call a handler with in a test, without a cluster. It takes the keywords of `Cluster.publish`.

        Example:
            pay(ticketrail.ReceivedMessage.for_test({"cups": 2}, headers={"city": "Bern"}))
        """
        known = ["queue", "group", "offset", "delivery_count", "progress", "cancelled", *MessageOptions.__annotations__]
        check_keywords("for_test", options, known)
        (message,), number = to_messages([body], options), next(TEST_IDS)
        delivery = Delivery(message=message, message_id=number, routing_key=queue, delivery_count=delivery_count)
        delivery.offset, delivery.cancel_requested = offset, cancelled
        if progress is not None:
            delivery.progress.CopyFrom(progress)
        delivery.published_at.GetCurrentTime()
        return cls(queue, delivery, group=group)

    def report_progress(self, fraction: float | None = None, note: str | None = None) -> None:
        """Tells how far the work has come. `Cluster.status` shows it, and the next attempt finds it in `progress`.

        In a handler it only notes the values, so a tight loop can call it. The worker sends the latest ones twice a
        second, and before it settles a failure. After `receive`, each call waits for the cluster, and updates
        `cancelled` and `lease_lost`. A consumer group keeps no progress.

        Args:
            fraction: The finished share of the work, from 0 to 1. None keeps the last one.
            note: Up to 4 KiB of text, for people or for the next attempt to resume from. None keeps the last one.
        """
        if self._cluster is not None:
            return run(self._report_now(self._cluster, to_progress(fraction, note)))
        report = self._report = self._report or Report()
        fraction = report.fraction if fraction is None else checked_fraction(fraction)
        report.fraction, report.note = fraction, report.note if note is None else checked_note(note)
        return nothing_to_await()  # type: ignore[return-value]

    def ack(self, result: Result | None = None) -> None:
        """The work is done: a queue deletes the message, and a stream keeps it.

        A queue with `keep_results` stores the `result`. After `receive`, a result that cannot be stored raises an
        error, and the message stays leased.
        """
        return self._settle(settlement(consuming.SETTLE_KIND_ACK), result)  # type: ignore[no-any-return]

    def nack(self, reason: object = "", delay: Seconds | None = None, *, traceback: str | None = None) -> None:
        """The work has failed: the message is redelivered after `delay`, by default after the queue's backoff.

        After the queue's `max_deliveries` it becomes a dead letter. Operators see the `reason`: a text or an exception.
        A queue with `keep_results` also stores the `traceback`, by default that of the exception.
        """
        item = settlement(consuming.SETTLE_KIND_NACK, reason, delay)
        return self._settle(item, None, self._traceback(reason, traceback))  # type: ignore[no-any-return]

    def reject(self, reason: object = "", *, traceback: str | None = None) -> None:
        """The message has failed permanently: it becomes a dead letter at once. The arguments are those of `nack`.

        It is dropped if the queue has neither `dead_letter` nor `on_reject="park"`.
        """
        item = settlement(consuming.SETTLE_KIND_REJECT, reason)
        return self._settle(item, None, self._traceback(reason, traceback))  # type: ignore[no-any-return]

    def release(self, delay: Seconds | None = None) -> None:
        """The work cannot be done now: the message is redelivered after `delay`, and this try does not count."""
        return self._settle(settlement(consuming.SETTLE_KIND_RELEASE, delay=delay))  # type: ignore[no-any-return]

    def extend(self, seconds: Seconds) -> None:
        """Extends the lease to expire this many seconds from now. Raises `LeaseLost` if it has ended."""
        done = self._settle(settlement(consuming.SETTLE_KIND_EXTEND, lease=seconds))
        self._check_lease()
        return done  # type: ignore[no-any-return]

    def _settle(self, item: SettleItem, result: Result | None = None, traceback: str = "") -> Any:
        if self._cluster is not None:
            return run(self._settle_now(self._cluster, item, result, traceback))
        leave_to_worker(self, item)
        if self._verdict is item:
            self._output = traceback
        elif self._verdict is None and result is not None:
            self._output = result
        return nothing_to_await()


class AsyncReceivedMessage(LeasedMessage):
    """A message that `AsyncCluster.receive` returns. It is a `ReceivedMessage` in all but this: settling is awaited."""

    __slots__ = ()

    _cluster: AsyncCluster

    def __init__(self, queue: str, delivery: Delivery, cluster: AsyncCluster, group: str = "") -> None:
        super().__init__(queue, delivery, group)
        self.lease_lost = False
        self._cluster = cluster

    async def report_progress(self, fraction: float | None = None, note: str | None = None) -> None:
        """Tells how far the work has come: see `ReceivedMessage.report_progress`."""
        await run_async(self._report_now(self._cluster, to_progress(fraction, note)))

    async def ack(self, result: Result | None = None) -> None:
        """The work is done: see `ReceivedMessage.ack`."""
        await run_async(self._settle_now(self._cluster, settlement(consuming.SETTLE_KIND_ACK), result))

    async def nack(self, reason: object = "", delay: Seconds | None = None, *, traceback: str | None = None) -> None:
        """The work has failed: see `ReceivedMessage.nack`."""
        item = settlement(consuming.SETTLE_KIND_NACK, reason, delay)
        await run_async(self._settle_now(self._cluster, item, None, self._traceback(reason, traceback)))

    async def reject(self, reason: object = "", *, traceback: str | None = None) -> None:
        """The message has failed permanently: see `ReceivedMessage.reject`."""
        item = settlement(consuming.SETTLE_KIND_REJECT, reason)
        await run_async(self._settle_now(self._cluster, item, None, self._traceback(reason, traceback)))

    async def release(self, delay: Seconds | None = None) -> None:
        """The work cannot be done now: see `ReceivedMessage.release`."""
        await self._cluster.settle([self], consuming.SETTLE_KIND_RELEASE, delay=delay)

    async def extend(self, seconds: Seconds) -> None:
        """The work needs more time: see `ReceivedMessage.extend`."""
        await self._cluster.settle([self], consuming.SETTLE_KIND_EXTEND, lease=seconds)
        self._check_lease()


def settlement(
    kind: consuming.SettleKind.ValueType, why: object = "", delay: Seconds | None = None, lease: Seconds | None = None
) -> SettleItem:
    """A settlement that lacks only its receipt."""
    return SettleItem(
        kind=kind,
        failure_reason=failure_reason(why),
        delay=None if delay is None else arguments.duration("delay", delay),
        lease_duration=None if lease is None else arguments.duration("lease", lease),
    )


def leave_to_worker(message: object, item: SettleItem) -> bool:
    """Notes a settlement of a handler's message for its worker. False for any other message."""
    if not isinstance(message, ReceivedMessage) or message._cluster is not None:
        return False
    if message._is_handled:
        raise RuntimeError(
            f"message {message.id} of {title(message.queue, message.group)} was settled when its handler ended: "
            "finish the work in the handler, or use `receive` to settle later"
        )
    if message._verdict is None and item.kind not in (consuming.SETTLE_KIND_ACK, consuming.SETTLE_KIND_EXTEND):
        message._verdict, message._output = item, None
    return True


def verdict(message: ReceivedMessage) -> SettleItem | None:
    """For the worker, when a handler has ended: its first nack, reject or release, without a receipt."""
    message._is_handled = True
    return message._verdict


def is_handled(message: ReceivedMessage) -> bool:
    """Whether the program's handler has ended. The worker may still wait to publish its result."""
    return message._is_handled


def nothing_to_await() -> asyncio.Future[None] | None:
    """People write `await message.ack()` in an async handler. `await None` would fail it, after its work is done."""
    if (loop := asyncio._get_running_loop()) is None:  # `get_running_loop` would raise, which is slow in a tight loop
        return None
    done = loop.create_future()
    done.set_result(None)
    return done
