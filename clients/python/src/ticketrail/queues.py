"""The plans that show, count, purge, pause and delete queues."""

from __future__ import annotations

from typing import Any

from ticketrail import arguments
from ticketrail.arguments import Seconds
from ticketrail.client import Client, Line, Plan
from ticketrail.errors import NotFound
from ticketrail.v1 import queue_admin_service_pb2 as admin
from ticketrail.v1 import topology_service_pb2 as protos
from ticketrail.v1.queue_admin_service_pb2 import QueueStats
from ticketrail.v1.topology_service_pb2 import Queue


def get_queue(self: Client, name: str, *, timeout: Seconds | None = None) -> Plan[Queue]:
    """The queue with its `settings`, as a protobuf message. Raises `NotFound` if there is none."""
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

    Current counts: `ready`, `delayed`, `in_flight`, `parked`, `bytes`, `consumers`, `oldest_ready_age`. Totals since it
    was created: `published`, `acknowledged`, `redelivered`, `dead_lettered_out`, `expired`, `dropped`, and more. A
    stream has `kept` and `cut` (deleted by retention). For keys and ids there are `waiting_for_key`, `held_keys` and
    `deduplicated`.
    """
    request = admin.GetQueueStatsRequest(queue=arguments.name("queue", queue))
    request.group = arguments.optional_name("group", group)
    return (yield from self._line.call(request, admin.GetQueueStatsResponse, self._line.end(timeout))).stats


def purge(self: Client, queue: str, *, include_delayed: bool = False, timeout: Seconds | None = None) -> Plan[int]:
    """Deletes the ready messages of a queue, and returns their number. Those in flight or parked stay.

    A stream loses all its messages, for all its groups.

    If its answer is lost, it raises `Unavailable` and is not retried: that would delete what has arrived since.
    """
    end = self._line.end(timeout)
    # This call may be repeated, so it is the one that waits for the cluster, and tells the log.
    yield from get_queue(self, queue, timeout=timeout)
    request = admin.PurgeQueueRequest(queue=queue, include_delayed=include_delayed)
    return (yield from self._line.call(request, admin.PurgeQueueResponse, end)).purged


def pause(self: Client, queue: str, *, group: str | None = None, timeout: Seconds | None = None) -> Plan[None]:
    """Stops the deliveries of a queue, or of one `group` of a stream, until `resume`.

    Publishing continues, and leased messages can be settled.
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
