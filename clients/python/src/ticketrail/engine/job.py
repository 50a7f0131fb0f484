"""One delivery on its way through a worker, and the frames that settle many of them."""

from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from google.protobuf.duration_pb2 import Duration

from ticketrail.received import ReceivedMessage
from ticketrail.v1 import consumer_service_pb2 as consuming
from ticketrail.v1.status_service_pb2 import SettleWithOutputRequest

SETTLED_PER_FRAME_MAX = 1_000  # ranges and items together; a frame takes no more items


class Settlement(NamedTuple):
    """What becomes of a message. `seconds` is the delay of a nack or a release, or the new lease of an extension."""

    kind: "consuming.SettleKind.ValueType"
    reason: str = ""
    seconds: float | None = None

    def fields(self) -> dict[str, Any]:
        """The fields that SettleRange and SettleItem have in common."""
        fields: dict[str, Any] = {"kind": self.kind, "failure_reason": self.reason}
        if self.seconds is not None:
            duration = Duration()
            duration.FromMilliseconds(round(self.seconds * 1_000))
            fields["lease_duration" if self.kind == consuming.SETTLE_KIND_EXTEND else "delay"] = duration
        return fields


ACK = Settlement(consuming.SETTLE_KIND_ACK)
RELEASE = Settlement(consuming.SETTLE_KIND_RELEASE)
CANCEL = Settlement(consuming.SETTLE_KIND_NACK, "cancelled")

MessageKey = tuple[int, int, int]


class Job:
    """A delivery, from its arrival until the cluster has confirmed its settlement."""

    __slots__ = (
        "arrived_at",
        "began_at",
        "delivery",
        "ended_at",
        "group_key",
        "id",
        "message",
        "output",
        "revoked_at",
        "settlement",
    )

    def __init__(self, queue: str, delivery: consuming.Delivery, id: int, arrived_at: float, group: str = "") -> None:
        self.message = ReceivedMessage(queue, delivery, None, group)
        self.delivery = delivery  # the latest one, if the message comes again while its handler runs
        self.id = id  # the `delivery_id` on the current stream; 0 if only the receipt can settle it
        self.arrived_at = arrived_at
        self.began_at = self.ended_at = 0.0  # of its handler
        self.revoked_at = 0.0  # when `lease end` took its lease away
        self.settlement = RELEASE
        # Its result or traceback, until that is stored. It is empty where only progress has to be stored first.
        self.output: SettleWithOutputRequest | None = None
        self.group_key = ""  # only where the worker has to keep the order of keys

    def key(self) -> MessageKey:
        """The same for each delivery of this message. Dead letters of one message share the id, but no offset."""
        return self.delivery.offset, self.delivery.message_id, self.delivery.published_at.ToMilliseconds()

    def is_replay_of(self, earlier: "Job") -> bool:
        """Whether a seek has brought this message again. After a lease that merely ended, its count would be higher."""
        now, before = self.delivery, earlier.delivery
        return (
            bool(self.message.group) and now.receipt != before.receipt and now.delivery_count <= before.delivery_count
        )


def settling_frames(jobs: list[Job], extension: Settlement | None = None) -> Iterator[consuming.ConsumeRequest]:
    """Frames that settle each job in its own way, or extend all of them."""
    for first in range(0, len(jobs), SETTLED_PER_FRAME_MAX):
        part = jobs[first : first + SETTLED_PER_FRAME_MAX]
        frame = consuming.ConsumeRequest()
        by_id = sorted([(job.id, extension or job.settlement) for job in part if job.id])
        for first_id, last_id, settlement in ranges(by_id):
            frame.settlement.ranges.add(first_delivery_id=first_id, last_delivery_id=last_id, **settlement.fields())
        if len(by_id) < len(part):
            for job in part:
                if not job.id:
                    frame.settlement.items.add(receipt=job.delivery.receipt, **(extension or job.settlement).fields())
        yield frame


def ranges(by_id: Iterable[tuple[int, Settlement]]) -> Iterator[tuple[int, int, Settlement]]:
    """Joins consecutive ids that are settled in the same way."""
    first = last = 0
    current = ACK
    for id, settlement in by_id:
        if first and id == last + 1 and settlement == current:
            last = id
            continue
        if first:
            yield first, last, current
        first, last, current = id, id, settlement
    if first:
        yield first, last, current
