"""The plans that create, show, change, move and delete the consumer groups of streams."""

from __future__ import annotations

from typing import TYPE_CHECKING

from google.protobuf.field_mask_pb2 import FieldMask

from ticketrail import arguments
from ticketrail.arguments import Seconds
from ticketrail.client import Client, Plan
from ticketrail.queues import delete
from ticketrail.settings import GroupOptions, changed, check_known, declared
from ticketrail.streams import Position, position
from ticketrail.v1 import stream_service_pb2 as protos
from ticketrail.v1.stream_service_pb2 import Group, SeekGroupResponse

if TYPE_CHECKING:
    from typing_extensions import Unpack

PAGE_GROUPS_MAX = 1_000


def create_group(
    self: Client,
    stream: str,
    name: str,
    *,
    start: Position,
    timeout: Seconds | None = None,
    **settings: Unpack[GroupOptions],
) -> Plan[Group]:
    """Creates a consumer group, unless it exists with these settings. So a program can call this at each start.

    Example:
        cluster.create_group("events", "billing", start="earliest", dead_letter="billing.dead")
        cluster.work("events", bill, group="billing").run()

    Each group gets every message of the stream, and gives it to one of its workers.

    Args:
        start: Where a new group begins: "earliest", "latest", an offset, or a `datetime` with a time zone. A group
            that exists stays where it is.
        **settings: Leases, retries, dead letters, the rate and `on_key_failure`, as in `create_queue`.

    Raises:
        AlreadyExists: It exists with other settings, which the text names. `update_group` changes them.
        OutOfRange: The stream has trimmed `start`, or has not reached it.
    """
    request = protos.CreateGroupRequest(
        stream=arguments.name("stream", stream),
        name=arguments.name("name", name),
        start=position("start", start),
        settings=declared(settings),
    )
    end = self._line.end(timeout)
    yield from check_known(self, request.settings, end)
    return (yield from self._line.call(request, protos.CreateGroupResponse, end)).group


def update_group(
    self: Client, stream: str, name: str, *, timeout: Seconds | None = None, **settings: Unpack[GroupOptions]
) -> Plan[Group]:
    """Changes the settings of `create_group` that are named, and keeps the others. None gives a setting its default."""
    if not settings:
        raise TypeError("update_group() names no setting: give one, such as `max_deliveries=5`")
    values, paths = changed(settings)
    stream, name = arguments.name("stream", stream), arguments.name("name", name)
    request = protos.UpdateGroupRequest(stream=stream, name=name, settings=values, update_mask=FieldMask(paths=paths))
    end = self._line.end(timeout)
    yield from check_known(self, values, end)
    return (yield from self._line.call(request, protos.UpdateGroupResponse, end)).group


def get_group(self: Client, stream: str, name: str, *, timeout: Seconds | None = None) -> Plan[Group]:
    """The group, as a protobuf message. Raises `NotFound` if there is none.

    `lag` is the exact number of messages that it has not processed, and `lag_time` the age of the oldest of them. It
    also has `next_offset`, `paused`, `settings` and `stats`. `stats.cut` counts the unread messages that retention
    deleted.
    """
    request = protos.GetGroupRequest(stream=arguments.name("stream", stream), name=arguments.name("name", name))
    return (yield from self._line.call(request, protos.GetGroupResponse, self._line.end(timeout))).group


def list_groups(self: Client, stream: str | None = None, *, timeout: Seconds | None = None) -> Plan[list[Group]]:
    """The groups of a stream, or of all streams, by name. Each is as `get_group` describes it."""
    request, end = protos.ListGroupsRequest(page_size=PAGE_GROUPS_MAX), self._line.end(timeout)
    request.stream = arguments.optional_name("stream", stream)
    found: list[Group] = []
    while True:
        page = yield from self._line.call(request, protos.ListGroupsResponse, end)
        found += page.groups
        if not page.next_page_token:
            return found
        request.page_token = page.next_page_token


def seek_group(
    self: Client, stream: str, name: str, to: Position, *, dry_run: bool = False, timeout: Seconds | None = None
) -> Plan[SeekGroupResponse]:
    """Moves a group backwards or forwards, even while its workers run. It gets every message from `to` on.

    Example:
        print(cluster.seek_group("events", "billing", "earliest").replayed, "messages are redelivered")

    A message has the same idempotency key (`key`) in a replay, so a handler that stores keys skips what it has done.
    Handlers that are running see `lease_lost`, and their worker continues without them after 2 s.

    If its answer is lost, it raises `Unavailable` and is not retried: that would move the group a second time.

    Args:
        to: "earliest", "latest", an offset, or a `datetime` with a time zone.
        dry_run: Only reports what it would do.

    Returns:
        `offset` is where the group continues, and `previous_offset` where it was. `replayed` counts the messages it
        gets again, and `skipped` those that it no longer gets, also after a seek backwards. A seek to
        `previous_offset` is not an undo: it repeats the later messages that the group had processed.

    Raises:
        OutOfRange: The stream has trimmed `to`, or has not reached it.
    """
    request = protos.SeekGroupRequest(to=position("to", to), validate_only=arguments.flag("dry_run", dry_run))
    end = self._line.end(timeout)
    # This call may be repeated, so it is the one that waits for the cluster, and tells the log.
    yield from get_group(self, stream, name, timeout=timeout)
    request.stream, request.name = stream, name
    return (yield from self._line.call(request, SeekGroupResponse, end))


def delete_group(
    self: Client, stream: str, name: str, *, missing_ok: bool = False, timeout: Seconds | None = None
) -> Plan[None]:
    """Deletes a group with its position. Its workers end with an error. The stream keeps its messages.

    Raises:
        NotFound: There is no such stream. Or there is no such group, unless `missing_ok`.
    """
    end = self._line.end(timeout)
    if not missing_ok:
        yield from get_group(self, stream, name, timeout=timeout)
    request = protos.DeleteGroupRequest(stream=arguments.name("stream", stream), name=arguments.name("name", name))
    yield from delete(self._line, request, protos.DeleteGroupResponse, "GROUP_NOT_FOUND", end)
