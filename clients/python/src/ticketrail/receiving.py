"""The plans that lease messages with single calls, and settle them. A worker uses a stream instead."""

from __future__ import annotations

import time
from collections.abc import Iterable, Sequence
from typing import TypeAlias, TypedDict, cast

from ticketrail import arguments
from ticketrail.addresses import log
from ticketrail.arguments import Seconds
from ticketrail.client import Client, Line, Plan
from ticketrail.queues import get_queue
from ticketrail.received import LeasedMessage, leave_to_worker, settlement
from ticketrail.stored import title
from ticketrail.v1 import consumer_service_pb2 as protos
from ticketrail.v1.consumer_service_pb2 import Delivery, SettleItem
from ticketrail.v1.stream_service_pb2 import GetGroupRequest, GetGroupResponse
from ticketrail.v1.topology_service_pb2 import KEY_FAILURE_POLICY_HOLD, REJECT_POLICY_PARK, QueueSettings

RECEIVED_AT_ONCE_MAX = 1_000
SETTLED_AT_ONCE_MAX = 1_000
KEY_PREFETCH_MAX = 1_000
WAIT_MAX_S = 20  # of one call

Leased: TypeAlias = LeasedMessage | Delivery


class ReceiveOptions(TypedDict, total=False):
    """The keywords of `receive`, which describes them."""

    group: str | None
    max_messages: int | None
    key_prefetch: int | None
    wait: Seconds | None
    max_batch_wait: Seconds | None
    lease: Seconds | None
    name: str | None
    timeout: Seconds | None


def receive(line: Line, queue: str, options: ReceiveOptions) -> Plan[Sequence[Delivery]]:
    """Asks again until a message comes or `wait` is over: one call waits 20 s at most, and less if its node stops."""
    request = protos.ReceiveRequest(queue=arguments.name("queue", queue), consumer_name=options.get("name") or "")
    request.group = arguments.optional_name("group", options.get("group"))
    if (max_messages := options.get("max_messages")) is not None:
        request.max_messages = arguments.whole("max_messages", max_messages, 1, RECEIVED_AT_ONCE_MAX)
    if (key_prefetch := options.get("key_prefetch")) is not None:
        request.key_prefetch = arguments.whole("key_prefetch", key_prefetch, 1, KEY_PREFETCH_MAX)
    if (lease := options.get("lease")) is not None:
        request.lease_duration.CopyFrom(arguments.duration("lease", lease))
    if (max_batch_wait := options.get("max_batch_wait")) is not None:
        request.max_batch_wait.CopyFrom(arguments.duration("max_batch_wait", max_batch_wait))
    batch_wait_s = request.max_batch_wait.ToTimedelta().total_seconds()
    waits_until = time.monotonic() + arguments.seconds("wait", options.get("wait") or 0)
    while True:
        wait_s = min(max(waits_until - time.monotonic(), 0), WAIT_MAX_S)
        request.wait.CopyFrom(arguments.duration("wait", wait_s))
        request.ClearField("receive_attempt_id")
        # The node waits for a batch only for half of the time that the call has left.
        end = line.end(options.get("timeout")) + wait_s + 2 * batch_wait_s
        response = yield from line.call(request, protos.ReceiveResponse, end)
        if response.deliveries or time.monotonic() >= waits_until:
            return response.deliveries


def acknowledge(self: Client, deliveries: Iterable[Leased], *, timeout: Seconds | None = None) -> Plan[None]:
    """Acknowledges any number of messages that `receive` returned, even none. It is much faster than `ack`."""
    yield from settle(self, deliveries, protos.SETTLE_KIND_ACK, timeout=timeout)


def settle(
    self: Client,
    deliveries: Iterable[Leased],
    kind: protos.SettleKind.ValueType,
    why: object = "",
    *,
    delay: Seconds | None = None,
    lease: Seconds | None = None,
    timeout: Seconds | None = None,
) -> Plan[None]:
    """Settles any number of messages that `receive` returned, all in one way.

    A message that another consumer has by now is left to that one. Its `lease_lost` is set, and a warning is logged.

    Args:
        deliveries: Received messages, or `Delivery` of the protos.
        kind: `ticketrail.SETTLE_KIND_ACK`, `_NACK`, `_REJECT`, `_RELEASE` or `_EXTEND`.
        why: For a nack or a reject, what operators see: a text or an exception.
        delay: For a nack or a release, the seconds until the messages are ready again.
        lease: For an extension, the seconds from now until the leases end.
    """
    if isinstance(deliveries, (LeasedMessage, Delivery)):
        raise TypeError("`deliveries` is one message: give a list of them, or call `message.ack()`")
    item, end = settlement(kind, why, delay, lease), self._line.end(timeout)
    leased = [one for one in deliveries if not leave_to_worker(one, item)]
    yield from send_settlements(self._line, leased, item, end)


def send_settlements(line: Line, leased: list[Leased], item: SettleItem, end: float) -> Plan[None]:
    kind, items = item.kind, [with_receipt(item, one) for one in leased]
    for first in range(0, len(items), SETTLED_AT_ONCE_MAX):
        part = slice(first, first + SETTLED_AT_ONCE_MAX)
        response = yield from line.call(protos.SettleRequest(items=items[part]), protos.SettleResponse, end)
        note_lost([one for one, result in zip(leased[part], response.results) if is_lost(kind, result.outcome)], kind)


def set_aside(self: Client, queue: str | LeasedMessage, delivery: object = None, why: object = None) -> Plan[None]:
    """Rejects a message that `receive` returned, reports the reason to the log and the cluster, and never loses it.

    Example:
        cluster.set_aside(message, "no such customer")

    It becomes a dead letter. Where the queue would drop it instead, it counts as failed and is redelivered.

    For a `Delivery` of the protos, which does not know its queue, write `set_aside(queue, delivery, why)`.
    """
    message, group = cast(Leased, delivery), ""
    if isinstance(queue, LeasedMessage):
        message, why = queue, delivery if why is None else why
        group = queue.group
        queue = queue.queue
    message_id, properties = delivery_of(message).message_id, delivery_of(message).message.properties
    has_key = bool(properties.group_key or properties.extra.key)
    settings = yield from settings_of(self, queue, group or None, None)
    is_kept = keeps_all(settings) or (has_key and settings.on_key_failure == KEY_FAILURE_POLICY_HOLD)
    fate = "is a dead letter" if is_kept else "is delivered again, since the queue has no dead-letter queue"
    log.warning("message %d of %s %s: %s", message_id, title(queue, group), fate, why)
    kind = protos.SETTLE_KIND_REJECT if is_kept else protos.SETTLE_KIND_NACK
    yield from settle(self, [message], kind, "" if why is None else why)


def keeps_rejected(self: Client, queue: str, timeout: Seconds | None = None, *, group: str | None = None) -> Plan[bool]:
    """Whether a message that is rejected there becomes a dead letter. Otherwise it is dropped."""
    return keeps_all((yield from settings_of(self, queue, group, timeout)))


def settings_of(self: Client, queue: str, group: str | None, timeout: Seconds | None) -> Plan[QueueSettings]:
    if group is None:
        return (yield from get_queue(self, queue, timeout=timeout)).settings
    request = GetGroupRequest(stream=arguments.name("queue", queue), name=arguments.name("group", group))
    return (yield from self._line.call(request, GetGroupResponse, self._line.end(timeout))).group.settings


def keeps_all(settings: QueueSettings) -> bool:
    return settings.HasField("dead_letter") or settings.on_reject == REJECT_POLICY_PARK


def delivery_of(message: object) -> Delivery:
    if isinstance(message, LeasedMessage):
        return message.delivery
    if isinstance(message, Delivery):
        return message
    raise TypeError(f"a message to settle is of type {type(message).__name__}: give what `receive` returned")


def with_receipt(item: SettleItem, message: Leased) -> SettleItem:
    own = SettleItem(receipt=delivery_of(message).receipt)
    own.MergeFrom(item)
    return own


def is_lost(kind: protos.SettleKind.ValueType, outcome: protos.SettleOutcome.ValueType) -> bool:
    """A message that is gone needs no settlement any more, but has no lease to extend either."""
    if kind == protos.SETTLE_KIND_EXTEND:
        return outcome != protos.SETTLE_OUTCOME_OK
    return outcome == protos.SETTLE_OUTCOME_LEASE_LOST


def note_lost(lost: list[Leased], kind: protos.SettleKind.ValueType) -> None:
    for message in lost:
        if isinstance(message, LeasedMessage):
            message.lease_lost = True
    if lost and kind != protos.SETTLE_KIND_EXTEND:
        queue = f" of {title(lost[0].queue, lost[0].group)}" if isinstance(lost[0], LeasedMessage) else ""
        others = f" (and {len(lost) - 1} more)" if len(lost) > 1 else ""
        text = "message %d%s%s was settled after its lease, and was delivered again: extend it, or take a longer lease"
        if isinstance(lost[0], LeasedMessage) and lost[0].group:
            text = "message %d%s%s was settled too late: its lease had ended, or the group was moved"
        log.warning(text, delivery_of(lost[0]).message_id, queue, others)
