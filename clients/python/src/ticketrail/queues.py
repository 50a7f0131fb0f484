"""The plans that create, change, count and delete queues."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from google.protobuf.field_mask_pb2 import FieldMask

from ticketrail import arguments
from ticketrail.arguments import Seconds
from ticketrail.client import Client, Line, Plan
from ticketrail.errors import NotFound
from ticketrail.settings import QueueOptions, changed, declared
from ticketrail.v1 import queue_admin_service_pb2 as admin
from ticketrail.v1 import topology_service_pb2 as protos
from ticketrail.v1.queue_admin_service_pb2 import QueueStats
from ticketrail.v1.topology_service_pb2 import Queue

if TYPE_CHECKING:
    from typing_extensions import Unpack


def create_queue(
    self: Client,
    name: str,
    *,
    labels: Mapping[str, str] | None = None,
    timeout: Seconds | None = None,
    **settings: Unpack[QueueOptions],
) -> Plan[Queue]:
    """Creates a queue, unless it exists with these settings. So a program can call this each time that it starts.

    Example:
        cluster.create_queue("orders.dead")
        cluster.create_queue("orders", max_deliveries=3, dead_letter="orders.dead")

    The settings have the names and the defaults of a topology file. Times are seconds, or a `timedelta`. A setting that
    an operator has changed since keeps the operator's value, and the difference is logged once.

    Args:
        lease: The time that a consumer has to settle or extend a delivery: up to 12 hours; by default 30 s.
        max_deliveries: After so many failed deliveries a message becomes a dead letter. 0 means never. By default 10
            with a `dead_letter`, and never without one.
        dead_letter: The name of the queue for dead letters, or `DeadLetterTarget(exchange=...)`. Create that, too:
            until it exists, dead letters are parked in this queue.
        on_reject: Without a `dead_letter`, whether to "drop" (the default) or to "park" a rejected message.
        retry_backoff: The first wait before a failed message is delivered again; by default 1 s. 0 means no waits.
        retry_backoff_factor: Each further wait is so many times as long; by default 2.
        retry_backoff_max: The longest wait; by default a minute, or the first wait if that is longer.
        retry_backoff_jitter: Each wait is shortened by up to so many percent; by default 25.
        retry_backoff_first_at_once: By default the first retry has no wait, and the waits begin with the second.
        message_ttl: A message expires this long after it first became ready; by default never.
        max_messages: The most messages that the queue holds; by default no limit.
        max_bytes: The same in bytes.
        overflow: What a full queue does: "reject_publish" (the default), "drop_head" or "dead_letter_head".
        messages_per_second: All consumers together get at most so many.
        single_active_consumer: One consumer gets the messages, in order. The others stand by.
        idle_expiry: The queue is deleted, with its messages, when it has been unused for this long.
        on_key_failure: What the `group_key` of a message that is given up does: "go_on" (the default), or "hold". Then
            the message is parked in its place, and its key waits until somebody redrives, replaces or deletes it.
        deduplication: For how long a `deduplication_id` is remembered: for the "window" (the default), or
            "until_done", which is while its message waits or is worked on.
        deduplication_window: From 20 s to 7 days; by default 5 minutes.
        labels: Texts to keep with the queue. They are no settings, and are set even if it exists.

    Raises:
        AlreadyExists: It exists with other settings, which the text names. `update_queue` changes them.
    """
    request = protos.CreateQueueRequest(name=arguments.name("name", name), settings=declared(settings), labels=labels)
    return (yield from self._line.call(request, protos.CreateQueueResponse, self._line.end(timeout))).queue


def update_queue(
    self: Client, name: str, *, timeout: Seconds | None = None, **settings: Unpack[QueueOptions]
) -> Plan[Queue]:
    """Changes the settings that are named, and keeps the others. They are those of `create_queue`.

    None gives a setting its default: `update_queue("orders", max_messages=None)` removes the limit.
    """
    if not settings:
        raise TypeError("update_queue() names no setting: give one, such as `max_deliveries=5`")
    values, paths = changed(settings)
    name = arguments.name("name", name)
    request = protos.UpdateQueueRequest(name=name, settings=values, update_mask=FieldMask(paths=paths))
    return (yield from self._line.call(request, protos.UpdateQueueResponse, self._line.end(timeout))).queue


def get_queue(self: Client, name: str, *, timeout: Seconds | None = None) -> Plan[Queue]:
    """The queue with its `settings`, as the protos have it. Raises `NotFound` if there is none."""
    request = protos.GetQueueRequest(name=arguments.name("name", name))
    return (yield from self._line.call(request, protos.GetQueueResponse, self._line.end(timeout))).queue


def delete_queue(
    self: Client, name: str, *, only_if_empty: bool = False, missing_ok: bool = False, timeout: Seconds | None = None
) -> Plan[None]:
    """Deletes a queue or a stream, with its messages, groups and bindings. Its workers end with an error.

    Raises:
        NotFound: There is no such queue, unless `missing_ok`.
        Error: With `only_if_empty`, it has messages. The `reason` is QUEUE_NOT_EMPTY.
    """
    end = self._line.end(timeout)
    if not missing_ok:
        yield from get_queue(self, name, timeout=timeout)
    request = protos.DeleteQueueRequest(name=arguments.name("name", name), only_if_empty=only_if_empty)
    yield from delete(self._line, request, protos.DeleteQueueResponse, "QUEUE_NOT_FOUND", end)


def stats(self: Client, queue: str, *, group: str | None = None, timeout: Seconds | None = None) -> Plan[QueueStats]:
    """The exact counts of a queue, of a stream, or of one `group` of a stream.

    What it has now: `ready`, `delayed`, `in_flight`, `parked`, `bytes`, `consumers`, `oldest_ready_age`. Totals since
    it was created: `published`, `acknowledged`, `redelivered`, `dead_lettered_out`, `expired`, `dropped`, and more.
    A stream has `kept` and `cut`. For keys and ids there are `waiting_for_key`, `held_keys` and `deduplicated`.
    """
    request = admin.GetQueueStatsRequest(queue=arguments.name("queue", queue))
    request.group = arguments.optional_name("group", group)
    return (yield from self._line.call(request, admin.GetQueueStatsResponse, self._line.end(timeout))).stats


def purge(self: Client, queue: str, *, include_delayed: bool = False, timeout: Seconds | None = None) -> Plan[int]:
    """Deletes the ready messages of a queue, and returns their number. Those in flight or parked stay.

    A stream loses all its messages, for all its groups.

    If its answer is lost, it raises `Unavailable` and is not repeated: that would delete what has arrived since.
    """
    end = self._line.end(timeout)
    # This call may be repeated, so it is the one that waits for the cluster, and tells the log.
    yield from get_queue(self, queue, timeout=timeout)
    request = admin.PurgeQueueRequest(queue=queue, include_delayed=include_delayed)
    return (yield from self._line.call(request, admin.PurgeQueueResponse, end)).purged


def pause(self: Client, queue: str, *, group: str | None = None, timeout: Seconds | None = None) -> Plan[None]:
    """Stops the deliveries of a queue, or of one `group` of a stream, until `resume`.

    Publishing goes on, and leased messages can be settled.
    """
    request = admin.PauseQueueRequest(queue=arguments.name("queue", queue))
    request.group = arguments.optional_name("group", group)
    yield from self._line.call(request, admin.PauseQueueResponse, self._line.end(timeout))


def resume(self: Client, queue: str, *, group: str | None = None, timeout: Seconds | None = None) -> Plan[None]:
    """Lets a queue, or a `group` of a stream, deliver again after `pause`."""
    request = admin.ResumeQueueRequest(queue=arguments.name("queue", queue))
    request.group = arguments.optional_name("group", group)
    yield from self._line.call(request, admin.ResumeQueueResponse, self._line.end(timeout))


def delete(line: Line, request: Any, response: Any, gone: str, end: float) -> Plan[None]:
    """A deletion whose answer was lost finds nothing the second time. So the reason `gone` is success."""
    try:
        yield from line.call(request, response, end)
    except NotFound as error:
        if error.reason != gone:
            raise
