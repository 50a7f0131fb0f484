"""The plans that ask what has become of a message, wait for its end, and cancel it."""

from __future__ import annotations

import base64
import contextlib
import dataclasses
import json
import time
from collections.abc import Callable
from datetime import datetime, timezone
from typing import Any, Literal, NoReturn, TypeAlias

import grpc

from ticketrail import arguments
from ticketrail.arguments import Seconds
from ticketrail.bodies import JSON
from ticketrail.client import Attempt, Client, Line, Pause, Plan
from ticketrail.hints import NearNames
from ticketrail.v1 import status_service_pb2 as protos
from ticketrail.v1.message_pb2 import DeathReason

StatusKind: TypeAlias = Literal[
    "delayed", "ready", "in_flight", "retrying", "done", "dead", "cancelled", "gone", "never_published", "unknown"
]

NOT_FINAL = ("delayed", "ready", "in_flight", "retrying")
WAIT_MAX_S = 20  # of one call
ANSWERED_WITHIN_S = 2  # after a wait is over
PAUSE_S = 0.1  # after a wait has failed


@dataclasses.dataclass(frozen=True)
class Status(NearNames):
    """What has become of a message. A field is None, empty or 0 where it does not apply. Times are in UTC.

    Attributes:
        kind: "delayed", "ready", "in_flight" or "retrying", and in the end "done", "dead" or "cancelled". It is "gone"
            once the message has left a queue without `keep_results`, or that time is over. An id that the queue never
            had is "never_published". A kind of a later release is "unknown".
        message_id: Its id. After a correction, that of the new message.
        queue: The queue that has it now, such as a dead-letter queue.
        published_at: When it was published, while it is in a queue.
        delivery_count: Its deliveries in that queue. In flight, that is the number of the running attempt.
        until: When its delay, its lease or its wait for a retry ends.
        ended_at: When it was done, dead or cancelled.
        consumer_name: The name of the worker that has it.
        cancel_requested: It is cancelled, and its worker has not stopped yet.
        fraction: The finished share of the work, as a handler last reported it: from 0 to 1.
        note: The last note that a handler reported.
        failure_count: The number of its failed deliveries.
        failure_reason: Why the last one failed, such as the text of an exception.
        traceback: The traceback of that failure.
        death_reason: Why it is dead: "rejected", "expired", "max_deliveries" or "max_length".
        result: What its handler returned: the value of JSON, a str for text, and otherwise bytes.
        content_type: The media type of the result.
        result_dropped: Why the handler's result was not stored, such as its size. The message is "done" nevertheless.
    """

    kind: StatusKind
    message_id: int = 0
    queue: str = ""
    published_at: datetime | None = None
    delivery_count: int = 0
    until: datetime | None = None
    ended_at: datetime | None = None
    consumer_name: str = ""
    cancel_requested: bool = False
    fraction: float | None = None
    note: str = dataclasses.field(default="", repr=False)
    failure_count: int = 0
    failure_reason: str = ""
    traceback: str = dataclasses.field(default="", repr=False)
    death_reason: str = ""
    result: Any = dataclasses.field(default=None, repr=False)
    content_type: str = ""
    result_dropped: str = ""

    @property
    def is_final(self) -> bool:
        """Whether it no longer waits or runs. Only an operator can change that, by redriving a dead message."""
        return self.kind not in NOT_FINAL

    def to_dict(self) -> dict[str, Any]:
        """The fields and `is_final`, ready for `json.dumps`.

        Times are in ISO 8601. A result of bytes is in `result_base64`. The traceback is left out, since it would show
        your code to the readers of a web page.
        """
        fields = {**vars(self), "is_final": self.is_final}
        del fields["traceback"]
        if isinstance(self.result, bytes):
            fields.update(result=None, result_base64=base64.b64encode(self.result).decode())
        return {name: value.isoformat() if isinstance(value, datetime) else value for name, value in fields.items()}


def status(
    self: Client,
    queue: str,
    message_id: int | None = None,
    *,
    deduplication_id: str | None = None,
    wait: Seconds = 0,
    timeout: Seconds | None = None,
) -> Plan[Status]:
    """What has become of a message: whether it waits, runs or has ended, its progress, and its result.

    Example:
        job = cluster.publish("reports", {"shop": 7}).message_id
        print(cluster.status("reports", job).kind)

    Only a queue with `keep_results` remembers a message that has left it.

    Args:
        queue: The work queue that the message was published or routed to.
        message_id: The id that `publish` returned.
        deduplication_id: In place of the id. If several messages had it, the newest is meant.
        wait: The longest wait for a final status, in seconds. After that the status is returned as it is.
        timeout: Seconds for a cluster that does not answer. It does not limit `wait`.

    Raises:
        NotFound: There is no such queue. An unknown message has the kind "never_published" instead.
        NotAllowed: The user has not published the message, and lacks the permission `peek`.
    """
    request = protos.GetMessageStatusRequest(**key_of(queue, message_id, deduplication_id))
    waits_until = time.monotonic() + arguments.seconds("wait", wait)
    return (yield from watch(self._line, request, waits_until, lambda: self._line.end(timeout)))


def wait_for(
    self: Client,
    queue: str,
    message_id: int | None = None,
    *,
    deduplication_id: str | None = None,
    timeout: Seconds | None = None,
) -> Plan[Status]:
    """Waits until a message has ended, even while nodes fail, and returns its final status.

    Example:
        status = cluster.wait_for("reports", job, timeout=600)
        print(status.result if status.kind == "done" else status.failure_reason)

    It does not raise for a message that is dead or cancelled, so check the `kind`. The message is named as in `status`.

    Args:
        timeout: Seconds for the whole wait, or `math.inf`; by default those of the cluster.

    Raises:
        TimeoutError: The message has not ended in time. It is not cancelled.
        Unavailable: The cluster did not answer when the time was over.
    """
    request = protos.GetMessageStatusRequest(**key_of(queue, message_id, deduplication_id))
    end = self._line.end(timeout)
    found = yield from watch(self._line, request, end, lambda: max(end, time.monotonic() + ANSWERED_WITHIN_S))
    if not found.is_final:
        state = found.kind.replace("_", " ")
        raise TimeoutError(f"message {found.message_id} of `{queue}` is still {state} after the `timeout`")
    return found


def cancel(
    self: Client,
    queue: str,
    message_id: int | None = None,
    *,
    deduplication_id: str | None = None,
    timeout: Seconds | None = None,
) -> Plan[Status]:
    """Cancels a message, which is named as in `status`.

    One that waits is deleted. One that runs is not retried, and its handler sees `message.cancelled` within a second.
    One that has ended stays as it is.

    Returns:
        Its status afterwards, without a result: "cancelled", "in_flight" with `cancel_requested`, or how it had ended.
    """
    request = protos.CancelMessageRequest(**key_of(queue, message_id, deduplication_id))
    response = yield from self._line.call(request, protos.CancelMessageResponse, self._line.end(timeout))
    return from_proto(response.status)


def key_of(queue: str, message_id: int | None, deduplication_id: str | None) -> dict[str, Any]:
    """The fields that name a message in a request."""
    key: dict[str, Any] = {"queue": arguments.name("queue", queue)}
    if (message_id is None) == (deduplication_id is None):
        raise TypeError("a message is named by its `message_id` or by its `deduplication_id`: give one of them")
    if message_id is None:
        return {**key, "deduplication_id": arguments.name("deduplication_id", deduplication_id)}
    return {**key, "message_id": arguments.whole("message_id", message_id, 1, arguments.UINT64_MAX)}


def watch(
    line: Line, request: protos.GetMessageStatusRequest, waits_until: float, end: Callable[[], float]
) -> Plan[Status]:
    """A call that waits is not repeated, since its wait would begin again. One that does not wait finds a node."""
    response = protos.GetMessageStatusResponse
    while True:
        request.ClearField("wait")
        found = from_proto((yield from line.call(request, response, end())).status)
        with contextlib.suppress(grpc.RpcError):
            while not found.is_final and (wait_s := min(waits_until - time.monotonic(), WAIT_MAX_S)) > 0:
                request.wait.CopyFrom(arguments.duration("wait", wait_s))
                found = from_proto((yield Attempt(line, request, response, wait_s + ANSWERED_WITHIN_S)).status)
            return found
        yield Pause(PAUSE_S)


def from_proto(status: protos.MessageStatus) -> Status:
    def time_of(field: Any) -> Any:
        return getattr(status, field).ToDatetime(timezone.utc) if status.HasField(field) else None

    return Status(
        kind=word(protos.MessageStatusKind, "MESSAGE_STATUS_KIND_", status.kind),
        message_id=status.message_id,
        queue=status.queue,
        published_at=time_of("published_at"),
        delivery_count=status.delivery_count,
        until=time_of("until"),
        ended_at=time_of("ended_at"),
        consumer_name=status.consumer_name,
        cancel_requested=status.cancel_requested,
        fraction=status.progress.fraction if status.progress.HasField("fraction") else None,
        note=status.progress.note,
        failure_count=status.failures.count,
        failure_reason=status.failures.reason,
        traceback=status.traceback,
        death_reason=word(DeathReason, "DEATH_REASON_", status.death_reason) if status.death_reason else "",
        result=decoded(status.result) if status.HasField("result") else None,
        content_type=status.result.content_type,
        result_dropped=status.result_dropped,
    )


def word(enum: Any, prefix: str, number: int) -> Any:
    """The name of a value of the protos, in lower case without the prefix."""
    return enum.Name(number).removeprefix(prefix).lower() if number and number in enum.values() else "unknown"


def decoded(result: protos.JobResult) -> Any:
    """A body that is not what its type says stays bytes, so that its status can still be read."""

    def refuse(constant: str) -> NoReturn:
        raise ValueError(f"JSON has no {constant}")

    media_type = result.content_type.partition(";")[0].strip().lower()
    with contextlib.suppress(ValueError, RecursionError):
        if media_type == JSON or media_type.endswith("+json"):
            return json.loads(result.body, parse_constant=refuse)
        if media_type.startswith("text/"):
            return result.body.decode()
    return result.body
