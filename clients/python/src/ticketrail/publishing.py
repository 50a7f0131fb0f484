"""The plans that put messages into queues."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from ticketrail import arguments
from ticketrail.addresses import log
from ticketrail.arguments import Seconds
from ticketrail.bodies import Body, MessageOptions, to_messages
from ticketrail.client import Client, Line, Plan
from ticketrail.encoding import Encoder
from ticketrail.errors import Error
from ticketrail.hints import NearNames
from ticketrail.v1 import publisher_service_pb2 as protos
from ticketrail.v1.publisher_service_pb2 import PublishItem, PublishRequest, PublishResult

if TYPE_CHECKING:
    from typing_extensions import Unpack

BATCH_MESSAGES_MAX = 100
BATCH_BYTES_MAX = 4 << 20
REQUEST_ID_BYTES_MAX = 128
CANCELLED_AT_ONCE_MAX = 1_000


@dataclass(frozen=True)
class Confirm(NearNames):
    """The messages of a publish are stored: a majority of the nodes has them on disk.

    Attributes:
        message_ids: The id of each message, in the order of the bodies. 0 for a duplicate of a producer that is so
            old that its id is forgotten.
        duplicate: All were stored before, under this `request_id`, `sequence` or `deduplication_id`, and none was
            stored again. It is also true if the client itself had to repeat the call, so it does not prove that the
            program ran twice.
        queues: The number of queues that got each message; the smallest, if they differ. 0 with `mandatory=False`
            for a message that was dropped, and for a duplicate of a producer or by `deduplication_id`.
    """

    message_ids: tuple[int, ...]
    duplicate: bool
    queues: int

    @property
    def message_id(self) -> int:
        """The id of the first message, which is usually the only one. 0 if there was no body."""
        return self.message_ids[0] if self.message_ids else 0


def publish(
    self: Client,
    queue: str,
    *bodies: Body,
    request_id: str | None = None,
    timeout: Seconds | None = None,
    **options: Unpack[MessageOptions],
) -> Plan[Confirm]:
    """Puts a message for each body into a queue, and returns when they are on the disks of a majority of the nodes.

    Example:
        cluster.publish("orders", {"cups": 2}, headers={"city": "Bern"}, delay=60)

    The call is retried while nodes fail, and still stores each message once. Several bodies in one call are much faster
    than a call for each. They are sent in batches of up to 100 messages and 4 MiB, and each batch is stored whole or
    not at all. The keywords apply to all of them.

    Args:
        queue: The name of a queue that exists.
        *bodies: bytes as they are, a str as UTF-8, or a `Message` of the protos. A dict, a list, a dataclass or a
            pydantic model is sent as JSON. In it a Decimal, a UUID, a date, a time and a datetime become strings, an
            enum its value, and a set a list. Up to 1 MiB each, unless the nodes allow more.
        request_id: Your own name for this publish, of up to 128 bytes, such as "order-7". If the same is published
            under it again within 5 minutes, it is stored once. For a longer time than that, use `producer`.
        timeout: Seconds for the whole call; by default those of the cluster. Without either, the call waits for a
            full queue or an unreachable cluster. It gives up 4 minutes after an attempt that got no answer, since
            a later one might store the message twice.
        headers: A dict of up to 1,024 values: str, int, float, bool, bytes or datetime.
        delay: Seconds until the message is ready, up to a year. Until then `cancel_delayed` can remove it.
        at: The time at which it is ready, in place of `delay`: a datetime with a time zone.
        priority: From 0 to 31; by default 4. Higher ones are delivered first.
        ttl: Seconds after which a message that is still ready expires.
        content_type: The media type. By default `application/json` for a dict or a list, and `text/plain` for a str.
        correlation_id: Links a reply to its request. The cluster only passes it on.
        reply_to: The queue for replies. The cluster only passes it on.
        group_key: The ordering key. Messages that share it are delivered in order, one at a time. Up to 128 bytes.
        deduplication_id: The message is not stored while the queue remembers another with this id, whatever its body.
            The confirm then has `duplicate` and the id of the first. Up to 128 bytes, and for one body only.
        tombstone: The message deletes its `group_key` in a compacted stream. Its body must be `b""`.
        encoder: Converts values of other types, in place of the `encoder` of the cluster.

    Raises:
        NotFound: There is no such queue.
        QueueFull: The queue stayed full until the `timeout`, or had too many keys or deduplication ids.
        Unavailable: The cluster did not confirm in time. The last batch may be stored anyway.
        Error: Any other refusal. Each error has `stored`: the number of leading messages that are confirmed.
    """
    items = for_queue(queue, bodies, options, self._line.encoder)
    return (yield from send(self._line, items, named(request_id), timeout))


def publish_to_exchange(
    self: Client,
    exchange: str,
    *bodies: Body,
    key: str | None = None,
    mandatory: bool = True,
    request_id: str | None = None,
    timeout: Seconds | None = None,
    **options: Unpack[MessageOptions],
) -> Plan[Confirm]:
    """Publishes to an exchange, which puts a copy into each queue that a matching binding leads to.

    Example:
        cluster.publish_to_exchange("events", {"order": 7}, key="order.paid")

    The bodies and the other keywords are those of `publish`.

    Args:
        exchange: The name of an exchange that exists.
        key: The routing key, which the bindings of a direct or a topic exchange match.
        mandatory: With False, a message that reaches no queue is dropped, and confirmed with `queues` 0.

    Raises:
        NotFound: There is no such exchange.
        Unroutable: A message reaches no queue.
    """
    items = for_exchange(exchange, key, mandatory, bodies, options, self._line.encoder)
    return (yield from send(self._line, items, named(request_id), timeout))


def cancel_delayed(self: Client, queue: str, *message_ids: int, timeout: Seconds | None = None) -> Plan[list[int]]:
    """Removes messages that were published with `delay` or `at`, and are not ready yet.

    Returns:
        The ids for which it was too late, or that the queue does not have. So an empty list means: all are cancelled.
        If an answer was lost on the way, the list may also have ids that this call has cancelled.
    """
    ids = arguments.message_ids(message_ids)
    queue, end = arguments.name("queue", queue), self._line.end(timeout)
    missing: list[int] = []
    for first in range(0, len(ids), CANCELLED_AT_ONCE_MAX):
        request = protos.CancelDelayedRequest(queue=queue, message_ids=ids[first : first + CANCELLED_AT_ONCE_MAX])
        missing += (yield from self._line.call(request, protos.CancelDelayedResponse, end)).missing_message_ids
    return missing


def batches(items: Iterable[PublishItem]) -> Iterator[list[PublishItem]]:
    """The items in order, in lists that one Publish takes: up to 100 messages and 4 MiB."""
    batch: list[PublishItem] = []
    size = 0
    for item in items:
        item_size = item.ByteSize()
        if batch and (len(batch) == BATCH_MESSAGES_MAX or size + item_size > BATCH_BYTES_MAX):
            yield batch
            batch, size = [], 0
        batch.append(item)
        size += item_size
    if batch:
        yield batch


def for_queue(
    queue: str, bodies: Iterable[Body], options: MessageOptions, encoder: Encoder | None = None
) -> list[PublishItem]:
    queue = arguments.name("queue", queue)  # the cluster would confirm and drop a message with an empty one
    return [PublishItem(routing_key=queue, message=message) for message in to_messages(bodies, options, encoder)]


def for_exchange(
    exchange: str,
    key: str | None,
    mandatory: bool,
    bodies: Sequence[Body],
    options: MessageOptions,
    encoder: Encoder | None = None,
) -> list[PublishItem]:
    if key is None and len(bodies) == 2 and isinstance(bodies[0], str):
        # pika's order of arguments. A fanout exchange would store the key as a message of its own.
        raise TypeError('give the routing key after the body, as `key=...`. If these are two bodies, add `key=""`')
    exchange, key = arguments.text("exchange", exchange), arguments.text("key", "" if key is None else key)
    messages = to_messages(bodies, options, encoder)
    return [PublishItem(exchange=exchange, routing_key=key, mandatory=mandatory, message=one) for one in messages]


Identity = Callable[[int], PublishRequest]
"""Given the number of messages before a batch, a request with what the cluster knows that batch again by."""

Store = Callable[[int, list[PublishItem]], Plan[Sequence[PublishResult]]]
"""Given the number of messages before a batch, and the batch, the plan that publishes it."""


def named(request_id: str | None) -> Identity:
    """Each batch needs an id of its own, and the same one when the whole publish is repeated."""
    if request_id is None:
        return lambda _: PublishRequest()
    if not 0 < len(arguments.text("request_id", request_id).encode()) <= REQUEST_ID_BYTES_MAX:
        raise ValueError(f"`request_id` is empty or too long: give 1 to {REQUEST_ID_BYTES_MAX} bytes, or leave it out")
    digest = hashlib.sha256(request_id.encode()).hexdigest()
    return lambda before: PublishRequest(request_id=f"{digest}+{before}" if before else request_id)


def send(line: Line, items: list[PublishItem], identity: Identity, timeout: Seconds | None) -> Plan[Confirm]:
    end = line.end(timeout)

    def store(before: int, batch: list[PublishItem]) -> Plan[Sequence[PublishResult]]:
        request = identity(before)
        request.items.extend(batch)
        return (yield from line.call(request, protos.PublishResponse, end)).results

    return (yield from in_batches(items, store, []))


def in_batches(items: list[PublishItem], store: Store, results: list[PublishResult]) -> Plan[Confirm]:
    """Publishes the items that have no result yet, and adds theirs. One batch follows the other, to keep the order."""
    for batch in batches(items[len(results) :]):
        try:
            results += yield from store(len(results), batch)
        except Error as error:
            error.stored = len(results)
            if results:
                where = batch[0].exchange or batch[0].routing_key
                log.warning("the first %d of %d messages are stored in `%s`", len(results), len(items), where)
            raise
    return confirm_of(results)


def confirm_of(results: Sequence[PublishResult], is_repeated: bool = False) -> Confirm:
    return Confirm(
        message_ids=tuple(result.message_id for result in results),
        duplicate=is_repeated or (bool(results) and all(result.duplicate for result in results)),
        queues=min((result.queues for result in results), default=0),
    )
