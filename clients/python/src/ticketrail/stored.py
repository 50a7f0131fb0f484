"""A message as a queue has it: its body, its headers and its history."""

from __future__ import annotations

import json
from collections.abc import Sequence
from datetime import datetime, timezone
from typing import Any

from ticketrail.bodies import from_headers
from ticketrail.hints import NearNames
from ticketrail.v1.consumer_service_pb2 import Delivery
from ticketrail.v1.message_pb2 import DeathRecord, ExtraProperties

PRIORITY_USUAL = 4


class StoredMessage(NearNames):
    """A message in a queue, as `Cluster.peek` and `read_stream` show it. A `ReceivedMessage` has the same fields.

    Its `repr` has neither body nor headers, so it is safe to log.

    Attributes:
        queue: The name of the queue or stream that it is in.
        group: The consumer group that got it. Empty if there is none.
        delivery: The same message as a protobuf message. `delivery.message` can be published again as it is.
    """

    __slots__ = ("__weakref__", "_headers", "delivery", "group", "queue")

    def __init__(self, queue: str, delivery: Delivery, group: str = "") -> None:
        self.queue = queue
        self.group = group
        self.delivery = delivery
        self._headers: dict[str, Any] | None = None

    @property
    def body(self) -> bytes:
        """The body as it was published."""
        return self.delivery.message.body

    def text(self, encoding: str = "utf-8") -> str:
        """The body as text. Raises a `UnicodeDecodeError`, which is a `ValueError`, if it is not valid text."""
        try:
            return self.body.decode(encoding)
        except UnicodeDecodeError as error:
            raise self._without_body(error) from None

    def json(self) -> Any:
        """The body, parsed as JSON, whatever its `content_type` says. Raises a `ValueError` if it is not JSON."""
        try:
            return json.loads(self.body)
        except UnicodeDecodeError as error:
            raise self._without_body(error) from None
        except json.JSONDecodeError as error:
            raise json.JSONDecodeError(f"the body is not JSON: {error.msg}", error.doc, error.pos) from None

    @property
    def headers(self) -> dict[str, Any]:
        """The headers. Each value has the type that it was published with: str, int, float, bool, bytes or datetime."""
        if self._headers is None:
            self._headers = from_headers(self.delivery.message.headers)
        return self._headers

    @property
    def id(self) -> int:
        """The number that `publish` returned. The copies in other queues have the same, and a dead letter keeps it."""
        return self.delivery.message_id

    @property
    def offset(self) -> int:
        """Its place in its queue or stream, from 0. It is a position for `read_stream` and `seek_group`."""
        return self.delivery.offset

    @property
    def key(self) -> str:
        """The idempotency key: a string that is unique to this message and the same at each delivery.

        Store it together with the result of the work, to recognize a redelivery. It is neither the routing key nor the
        ordering key, `group_key`. A message gets a new key when it is republished, or redriven from a dead-letter queue
        to a work queue. A parked message keeps its key, and so does one that is redriven to its consumer group.

        In a stream each group has its own keys, and a replay brings the same keys again.
        """
        return key(self.queue, self.delivery, self.group)

    @property
    def exchange(self) -> str:
        """The exchange that it was published to. Empty if it was published to a queue."""
        return self.delivery.exchange

    @property
    def routing_key(self) -> str:
        """The `key` that it was published with, or the name of the queue that it was published to."""
        return self.delivery.routing_key

    @property
    def delivery_count(self) -> int:
        """How often it was delivered: 1 at the first try. A delivery that was released does not count."""
        return self.delivery.delivery_count

    @property
    def published_at(self) -> datetime:
        """When the cluster stored it, in UTC."""
        return self.delivery.published_at.ToDatetime(timezone.utc)

    @property
    def priority(self) -> int:
        """From 0 to 31. Higher ones are delivered first."""
        properties = self.delivery.message.properties
        return properties.priority if properties.HasField("priority") else PRIORITY_USUAL

    @property
    def content_type(self) -> str:
        """The media type of the body, such as `application/json`. May be empty."""
        return self.delivery.message.properties.content_type

    @property
    def correlation_id(self) -> str:
        """The id that links a reply to its request. May be empty."""
        return self.delivery.message.properties.correlation_id

    @property
    def reply_to(self) -> str:
        """The queue that its publisher wants a reply in. May be empty."""
        return self.delivery.message.properties.reply_to

    @property
    def extra(self) -> ExtraProperties:
        """The further properties of an AMQP or Kafka publisher, such as `extra.message_id` and `extra.tombstone`."""
        return self.delivery.message.properties.extra

    @property
    def group_key(self) -> str:
        """The ordering key, such as a customer. May be empty. A Kafka record's binary or long key is `extra.key`."""
        return self.delivery.message.properties.group_key

    @property
    def deduplication_id(self) -> str:
        """The id by which its queue recognizes duplicates. May be empty."""
        return self.delivery.message.properties.deduplication_id

    @property
    def schedule(self) -> str:
        """The name of the schedule that published it. Empty if none did."""
        return str(self.headers.get("ticketrail-schedule", ""))

    @property
    def scheduled_at(self) -> datetime | None:
        """The occurrence that a schedule published it for, in UTC, however late it is. None for other messages."""
        occurrence = self.headers.get("ticketrail-scheduled-at")
        return occurrence if isinstance(occurrence, datetime) else None

    @property
    def deaths(self) -> Sequence[DeathRecord]:
        """Which queues dead-lettered it, why and when, oldest first. Empty unless it is or was a dead letter."""
        return self.delivery.deaths

    @property
    def failure_reason(self) -> str:
        """For a dead letter, the reason that its last consumer reported, such as an exception. May be empty."""
        return self.delivery.failures.reason

    def __repr__(self) -> str:
        facts = f"delivery {self.delivery_count}, {len(self.body)} bytes"
        if self.group:
            facts = f"group {self.group!r}, offset {self.offset}, {facts}"
        return f"<{type(self).__name__} {self.id} of {self.queue!r}, {facts}>"

    @staticmethod
    def _without_body(error: UnicodeDecodeError) -> UnicodeDecodeError:
        """The `repr` of Python's own error has all the bytes."""
        return UnicodeDecodeError(error.encoding, b"", error.start, error.end, f"the body is not text: {error.reason}")


def title(queue: str, group: str) -> str:
    """How a log or an error names a queue, or a group of a stream."""
    return f"group `{group}` of `{queue}`" if group else f"`{queue}`"


def key(queue: str, delivery: Delivery, group: str = "") -> str:
    """A text that is the same each time this message is delivered from this queue, and names no other message.

    The id alone is not enough: copies of a message share it, also as dead letters in one queue. Ids and offsets begin
    again in a new cluster, so the time of the publish is a part of it. So is the group of a stream.
    """
    text = f"{queue}/{delivery.offset}/{delivery.message_id}/{delivery.published_at.ToMilliseconds()}"
    return f"{text}/{group}" if group else text
