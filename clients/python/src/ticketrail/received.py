"""A message that this program has leased, and the ways to settle it."""

from __future__ import annotations

import asyncio
import itertools
from typing import TYPE_CHECKING, Any

import grpc

from ticketrail import arguments
from ticketrail.arguments import Seconds
from ticketrail.bodies import Body, MessageOptions, to_messages
from ticketrail.errors import LeaseLost, failure_reason
from ticketrail.hints import check_keywords
from ticketrail.stored import StoredMessage, title
from ticketrail.v1 import consumer_service_pb2 as consuming
from ticketrail.v1.consumer_service_pb2 import Delivery, SettleItem

if TYPE_CHECKING:
    from typing_extensions import Unpack

    from ticketrail.async_cluster import AsyncCluster
    from ticketrail.cluster import Cluster

TEST_IDS = itertools.count(1)


class LeasedMessage(StoredMessage):
    """What `ReceivedMessage` and `AsyncReceivedMessage` have in common.

    Attributes:
        lease_lost: True once this program knows that its lease has ended, so that another consumer may have the
            message. A long handler can check it, and stop early.
    """

    __slots__ = ("lease_lost",)

    lease_lost: bool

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
    raises. There `ack` and `extend` do nothing. `nack`, `reject` and `release` take effect when the handler returns,
    in place of the acknowledgement.
    """

    __slots__ = ("_cluster", "_is_handled", "_verdict")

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

    @classmethod
    def for_test(
        cls,
        body: Body = b"",
        *,
        queue: str = "test",
        group: str = "",
        offset: int = 0,
        delivery_count: int = 1,
        **options: Unpack[MessageOptions],
    ) -> ReceivedMessage:
        """A message to call a handler with in a test, without a cluster. It takes the keywords of `Cluster.publish`.

        Example:
            pay(ticketrail.ReceivedMessage.for_test({"cups": 2}, headers={"city": "Bern"}))
        """
        known = ["queue", "group", "offset", "delivery_count", *MessageOptions.__annotations__]
        check_keywords("for_test", options, known)
        (message,), number = to_messages([body], options), next(TEST_IDS)
        delivery = Delivery(message=message, message_id=number, routing_key=queue, delivery_count=delivery_count)
        delivery.offset = offset
        delivery.published_at.GetCurrentTime()
        return cls(queue, delivery, group=group)

    def ack(self) -> None:
        """The work is done: a queue deletes the message, and a stream keeps it."""
        return self._settle(consuming.SETTLE_KIND_ACK)  # type: ignore[no-any-return]

    def nack(self, reason: object = "", delay: Seconds | None = None) -> None:
        """The work has failed: the message is redelivered after `delay`, by default after the queue's backoff.

        After the queue's `max_deliveries` it becomes a dead letter. Operators see the `reason`: a text or an exception.
        """
        return self._settle(consuming.SETTLE_KIND_NACK, reason, delay=delay)  # type: ignore[no-any-return]

    def reject(self, reason: object = "") -> None:
        """The message has failed permanently: it becomes a dead letter at once.

        It is dropped if the queue has neither `dead_letter` nor `on_reject="park"`.
        """
        return self._settle(consuming.SETTLE_KIND_REJECT, reason)  # type: ignore[no-any-return]

    def release(self, delay: Seconds | None = None) -> None:
        """The work cannot be done now: the message is redelivered after `delay`, and this try does not count."""
        return self._settle(consuming.SETTLE_KIND_RELEASE, delay=delay)  # type: ignore[no-any-return]

    def extend(self, seconds: Seconds) -> None:
        """Extends the lease to expire this many seconds from now. Raises `LeaseLost` if it has ended."""
        done = self._settle(consuming.SETTLE_KIND_EXTEND, lease=seconds)
        self._check_lease()
        return done  # type: ignore[no-any-return]

    def _settle(self, kind: consuming.SettleKind.ValueType, why: object = "", **times: Seconds | None) -> Any:
        if self._cluster is not None:
            return self._cluster.settle([self], kind, why, **times)
        leave_to_worker(self, settlement(kind, why, **times))
        return nothing_to_await()


class AsyncReceivedMessage(LeasedMessage):
    """A message that `AsyncCluster.receive` returns. It is a `ReceivedMessage` in all but this: settling is awaited."""

    __slots__ = ("_cluster",)

    def __init__(self, queue: str, delivery: Delivery, cluster: AsyncCluster, group: str = "") -> None:
        super().__init__(queue, delivery, group)
        self.lease_lost = False
        self._cluster = cluster

    async def ack(self) -> None:
        """The work is done: a queue deletes the message, and a stream keeps it."""
        await self._cluster.settle([self], consuming.SETTLE_KIND_ACK)

    async def nack(self, reason: object = "", delay: Seconds | None = None) -> None:
        """The work has failed: see `ReceivedMessage.nack`."""
        await self._cluster.settle([self], consuming.SETTLE_KIND_NACK, reason, delay=delay)

    async def reject(self, reason: object = "") -> None:
        """The message has failed permanently: see `ReceivedMessage.reject`."""
        await self._cluster.settle([self], consuming.SETTLE_KIND_REJECT, reason)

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
        message._verdict = item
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
    try:
        done = asyncio.get_running_loop().create_future()
    except RuntimeError:
        return None
    done.set_result(None)
    return done
