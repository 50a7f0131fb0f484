"""The plans that inspect queues and redrive dead letters."""

from __future__ import annotations

import time
from collections.abc import Iterable
from typing import TYPE_CHECKING, Literal, TypedDict

import grpc

from ticketrail import arguments
from ticketrail.addresses import log
from ticketrail.arguments import Seconds
from ticketrail.bodies import HeaderPatterns, to_header_patterns
from ticketrail.client import Client, Line, Pause, Plan
from ticketrail.errors import Unavailable
from ticketrail.settings import choice, target
from ticketrail.stored import StoredMessage, title
from ticketrail.v1 import dead_letter_service_pb2 as protos
from ticketrail.v1.consumer_service_pb2 import Delivery, PeekedMessage, PeekRequest, PeekResponse
from ticketrail.v1.dead_letter_service_pb2 import Job
from ticketrail.v1.message_pb2 import DeathReason, MessageFilter
from ticketrail.v1.stream_service_pb2 import GetGroupRequest, GetGroupResponse
from ticketrail.v1.topology_service_pb2 import DeadLetterTarget, GetQueueRequest, GetQueueResponse

if TYPE_CHECKING:
    from typing_extensions import Unpack

PAGE_MESSAGES_MAX = 1_000
FIRST_LOOK_S = 0.02
LOOK_EVERY_S = 1


class Selection(TypedDict, total=False):
    """The keywords that select dead letters. `read_dead_letters` describes them."""

    group: str | None
    message_ids: Iterable[int] | None
    reasons: Iterable[Literal["rejected", "max_deliveries", "expired", "max_length"]] | None
    source_queue: str | None
    source_group: str | None
    headers: HeaderPatterns | None


def peek(
    self: Client, queue: str, *, group: str | None = None, max_messages: int = 100, timeout: Seconds | None = None
) -> Plan[list[StoredMessage]]:
    """The first messages of a queue, in any state, in the order of their arrival. They are not leased or changed.

    For a stream it returns the retained messages, or with a `group` those that the group has not processed.
    """
    request = PeekRequest(queue=arguments.name("queue", queue), group=arguments.optional_name("group", group))
    return (yield from pages(self._line, request, max_messages, timeout))


def read_dead_letters(
    self: Client, queue: str, *, max_messages: int = 100, timeout: Seconds | None = None, **selection: Unpack[Selection]
) -> Plan[list[StoredMessage]]:
    """The first dead letters in a queue. They stay there.

    Example:
        for letter in cluster.read_dead_letters("orders.dead"):
            print(letter.id, letter.failure_reason)

    Args:
        queue: The queue that contains them: a dead-letter queue, or a queue in which they are parked.
        group: If `queue` is a stream, the group in which they are parked.
        message_ids: Only those with one of these ids, up to 1,000.
        reasons: Only those that last failed for one of these: "rejected", "max_deliveries", "expired" or
            "max_length".
        source_queue: Only those that this queue dead-lettered.
        source_group: Only those that this group of the stream `source_queue` dead-lettered.
        headers: Only those that have all of these headers. None stands for any value.
    """
    if (wanted := to_filter(selection)) is None:
        return []
    request = PeekRequest(queue=arguments.name("queue", queue), dead_letters_only=True, filter=wanted)
    request.group = arguments.optional_name("group", selection.get("group"))
    letters = yield from pages(self._line, request, max_messages, timeout)
    if not letters:
        yield from warn_if_elsewhere(self._line, queue, request.group, self._line.end(timeout))
    return letters


def redrive(
    self: Client,
    queue: str,
    *,
    to: str | DeadLetterTarget | None = None,
    messages_per_second: float | None = None,
    wait: bool = True,
    timeout: Seconds | None = None,
    **selection: Unpack[Selection],
) -> Plan[Job]:
    """Moves dead letters back to their source queues, where they are retried.

    Example:
        print(cluster.redrive("orders.dead", reasons=["max_deliveries"]).moved)

    A dead letter of a group returns to that group alone, while the stream still keeps the message.

    The cluster runs it as a background operation, which continues even if this program exits or its `timeout` expires.

    Args:
        queue: The queue that contains them: a dead-letter queue, or a queue in which they are parked.
        to: The name of another queue to send them to.
        messages_per_second: No faster than this.
        wait: With False, it returns as soon as the operation has started.
        **selection: Which dead letters, as in `read_dead_letters`. By default all.

    Returns:
        The finished operation. `moved` counts what it redrove, and `left` what it skipped: dead letters
        that a consumer has leased, or whose queue is gone.
    """
    if (wanted := to_filter(selection)) is None:
        return Job(queue=queue, kind=protos.JOB_KIND_REDRIVE, state=protos.JOB_STATE_DONE, progress=1)
    request = protos.RedriveDeadLettersRequest(queue=arguments.name("queue", queue), filter=wanted)
    request.group = arguments.optional_name("group", selection.get("group"))
    if to is not None:
        request.to.CopyFrom(target("to", to))
    if messages_per_second is not None:
        request.messages_per_second = arguments.real("messages_per_second", messages_per_second)
    end = self._line.end(timeout)
    job = (yield from self._line.call(request, protos.RedriveDeadLettersResponse, end)).job
    if wait:
        job = yield from ended(self._line, job, end)
        if not job.moved and not job.left:
            yield from warn_if_elsewhere(self._line, queue, request.group, end)
    return job


def warn_if_elsewhere(line: Line, queue: str, group: str, end: float) -> Plan[None]:
    """People name the queue in which the work failed, and then believe that it has no dead letters."""
    if group:
        of_group = yield from line.call_for_hint(GetGroupRequest(stream=queue, name=group), GetGroupResponse, end)
        to = of_group.group.settings.dead_letter if of_group else None
    else:
        of_queue = yield from line.call_for_hint(GetQueueRequest(name=queue), GetQueueResponse, end)
        to = of_queue.queue.settings.dead_letter if of_queue else None
    if to and to.routing_key and not to.exchange:
        text = "%s sends its dead letters to `%s`: name that queue to find them"
        log.warning(text, title(queue, group), to.routing_key)


def to_filter(selection: Selection) -> MessageFilter | None:
    """None if an empty list selects nothing: to the cluster it would mean all."""
    wanted = MessageFilter(headers=to_header_patterns(selection.get("headers")))
    if (source_queue := selection.get("source_queue")) is not None:
        wanted.source_queue = arguments.name("source_queue", source_queue)
    wanted.source_group = arguments.optional_name("source_group", selection.get("source_group"))
    if (ids := selection.get("message_ids")) is not None:
        wanted.message_ids.extend(arguments.message_ids(arguments.several("message_ids", ids)))
    if (reasons := selection.get("reasons")) is not None:
        for reason in arguments.several("reasons", reasons):
            wanted.reasons.append(choice(DeathReason, "DEATH_REASON_", "reasons", reason))
    is_empty = (ids is not None and not wanted.message_ids) or (reasons is not None and not wanted.reasons)
    return None if is_empty else wanted


def ended(line: Line, job: Job, end: float) -> Plan[Job]:
    pause_s: float = FIRST_LOOK_S
    while job.state == protos.JOB_STATE_RUNNING:
        if time.monotonic() + pause_s >= end:
            why = f", and waits for space in `{job.waits_for_queue}`" if job.waits_for_queue else ""
            text = f"timed out after operation {job.id} had redriven {job.moved} dead letters. It continues{why}"
            raise Unavailable(text, grpc.StatusCode.DEADLINE_EXCEEDED)
        yield Pause(pause_s)
        pause_s = min(2 * pause_s, LOOK_EVERY_S)
        job = (yield from line.call(protos.GetJobRequest(job_id=job.id), protos.GetJobResponse, end)).job
    return job


def pages(line: Line, request: PeekRequest, max_messages: int, timeout: Seconds | None) -> Plan[list[StoredMessage]]:
    wanted, end = arguments.whole("max_messages", max_messages, 1), line.end(timeout)
    request.page_size = min(wanted, PAGE_MESSAGES_MAX)
    found: list[StoredMessage] = []
    while True:
        page = yield from line.call(request, PeekResponse, end)
        found += (StoredMessage(request.queue, as_delivery(one), request.group) for one in page.messages)
        if len(found) >= wanted or not page.next_page_token:
            return found[:wanted]
        request.page_token = page.next_page_token


def as_delivery(peeked: PeekedMessage) -> Delivery:
    """The fields that both have. It has no receipt, so it settles nothing."""
    shared = Delivery.DESCRIPTOR.fields_by_name
    return Delivery(**{field.name: value for field, value in peeked.ListFields() if field.name in shared})
