"""The plans that create, show, change, run and delete schedules."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import tzinfo
from typing import TYPE_CHECKING, Any, Literal, TypedDict

from ticketrail import arguments
from ticketrail.arguments import Seconds
from ticketrail.bodies import Body, Headers, to_headers, to_properties, with_body
from ticketrail.client import Client, Plan
from ticketrail.encoding import Encoder
from ticketrail.errors import Error
from ticketrail.publishing import named
from ticketrail.queues import delete
from ticketrail.settings import choice
from ticketrail.v1 import schedule_service_pb2 as protos
from ticketrail.v1.message_pb2 import Message
from ticketrail.v1.schedule_service_pb2 import Schedule

if TYPE_CHECKING:
    from typing_extensions import Unpack

PAGE_SCHEDULES_MAX = 1_000
PROPERTIES = ("priority", "ttl", "content_type", "correlation_id", "reply_to", "group_key")


class ScheduleOptions(TypedDict, total=False):
    """The settings of a schedule. `Cluster.create_schedule` describes them."""

    cron: str | None
    zone: str | tzinfo | None
    every: Seconds | None
    queue: str | None
    exchange: str | None
    routing_key: str | None
    on_missed: Literal["once", "skip", "all"] | None
    skip_overlapping: bool | None
    body: Body | None
    headers: Headers | None
    priority: int | None
    ttl: Seconds | None
    content_type: str | None
    correlation_id: str | None
    reply_to: str | None
    group_key: str | None


def create_schedule(
    self: Client, name: str, *, timeout: Seconds | None = None, **settings: Unpack[ScheduleOptions]
) -> Plan[Schedule]:
    """Creates a schedule, unless it exists with these settings. So a program can call this each time that it starts.

    Example:
        cluster.create_schedule("nightly", cron="0 2 * * *", zone="Europe/Zurich", queue="reports", body="all shops")

    The cluster publishes each occurrence exactly once, or records why it was skipped. A handler finds the time of the
    occurrence in `message.scheduled_at`.

    Args:
        cron: Minute, hour, day of the month, month and day of the week, such as "0 2 * * MON-FRI", or "@daily".
        zone: The time zone of `cron`: its IANA name, or a `ZoneInfo`. By default UTC.
        every: In place of `cron`, the interval: from a second to a year. The first occurrence is one interval from now.
        queue: The queue or stream to publish to.
        exchange: In place of `queue`, the exchange to publish to.
        routing_key: The routing key for `exchange`.
        on_missed: Of the occurrences that an outage delays by over a minute, the cluster publishes the last ("once",
            the default), none ("skip"), or the last 1,000 ("all").
        skip_overlapping: An occurrence is skipped while the previous message still waits or runs.
        body: As in `publish`, of up to 64 KiB with the headers. By default it is empty.
        headers, priority, ttl, content_type, correlation_id, reply_to, group_key: As in `publish`.

    Raises:
        AlreadyExists: It exists with other settings. `update_schedule` changes them.
        InvalidArgument: The expression is wrong or never fires, or the zone is unknown.
        NotFound: The queue or exchange does not exist.
    """
    request = protos.CreateScheduleRequest(name=arguments.name("name", name))
    apply(request.settings, settings, self._line.encoder)
    return (yield from self._line.call(request, protos.CreateScheduleResponse, self._line.end(timeout))).schedule


def update_schedule(
    self: Client, name: str, *, timeout: Seconds | None = None, **settings: Unpack[ScheduleOptions]
) -> Plan[Schedule]:
    """Changes the settings that are named, and keeps the others. They are those of `create_schedule`.

    None gives a setting its default. `cron` and `every` replace each other, and so do `queue` and `exchange`. The
    schedule keeps its history, and stays paused if it was. A user without the permission `peek` cannot read the
    message, and so has to give all of it again.
    """
    if not settings:
        raise TypeError('update_schedule() names no setting: give one, such as `cron="0 3 * * *"`')
    lookup, end = protos.GetScheduleRequest(name=arguments.name("name", name)), self._line.end(timeout)
    while True:
        known = (yield from self._line.call(lookup, protos.GetScheduleResponse, end)).schedule
        if not known.settings.HasField("message") and "body" not in settings:
            raise TypeError(f"this user may not read the message of `{name}`, so it would be lost: give `body`, too")
        request = protos.UpdateScheduleRequest(name=name, settings=known.settings, etag=known.etag)
        apply(request.settings, settings, self._line.encoder)
        try:
            return (yield from self._line.call(request, protos.UpdateScheduleResponse, end)).schedule
        except Error as error:
            if error.reason != "ETAG_MISMATCH":
                raise


def get_schedule(self: Client, name: str, *, timeout: Seconds | None = None) -> Plan[Schedule]:
    """The schedule as a protobuf message, with its `settings`, `paused`, five `next_times` and its `history`.

    Example:
        print(cluster.get_schedule("nightly").next_times[0].ToDatetime(timezone.utc))

    Raises:
        NotFound: There is no such schedule.
    """
    request = protos.GetScheduleRequest(name=arguments.name("name", name))
    return (yield from self._line.call(request, protos.GetScheduleResponse, self._line.end(timeout))).schedule


def list_schedules(self: Client, *, failing_only: bool = False, timeout: Seconds | None = None) -> Plan[list[Schedule]]:
    """The schedules by name, without their messages. With `failing_only`, those whose last publish has failed."""
    request, end = protos.ListSchedulesRequest(page_size=PAGE_SCHEDULES_MAX), self._line.end(timeout)
    request.failing_only = arguments.flag("failing_only", failing_only)
    found: list[Schedule] = []
    while True:
        page = yield from self._line.call(request, protos.ListSchedulesResponse, end)
        found += page.schedules
        if not page.next_page_token:
            return found
        request.page_token = page.next_page_token


def pause_schedule(self: Client, name: str, *, timeout: Seconds | None = None) -> Plan[Schedule]:
    """Stops a schedule until `resume_schedule`. The occurrences in between are skipped."""
    request = protos.PauseScheduleRequest(name=arguments.name("name", name))
    return (yield from self._line.call(request, protos.PauseScheduleResponse, self._line.end(timeout))).schedule


def resume_schedule(self: Client, name: str, *, timeout: Seconds | None = None) -> Plan[Schedule]:
    """Lets a schedule publish again after `pause_schedule`."""
    request = protos.ResumeScheduleRequest(name=arguments.name("name", name))
    return (yield from self._line.call(request, protos.ResumeScheduleResponse, self._line.end(timeout))).schedule


def run_schedule(
    self: Client, name: str, *, request_id: str | None = None, timeout: Seconds | None = None
) -> Plan[int]:
    """Publishes a schedule's message now, even if it is paused, and returns the id. Its occurrences do not change.

    The keywords and the errors are those of `publish`.
    """
    request = protos.RunScheduleRequest(name=arguments.name("name", name), request_id=named(request_id)(0).request_id)
    return (yield from self._line.call(request, protos.RunScheduleResponse, self._line.end(timeout))).message_id


def delete_schedule(self: Client, name: str, *, missing_ok: bool = False, timeout: Seconds | None = None) -> Plan[None]:
    """Deletes a schedule. The messages that it has published stay.

    Raises:
        NotFound: There is no such schedule, unless `missing_ok`.
    """
    request, end = protos.DeleteScheduleRequest(name=arguments.name("name", name)), self._line.end(timeout)
    if not missing_ok:
        yield from get_schedule(self, name, timeout=timeout)
    yield from delete(self._line, request, protos.DeleteScheduleResponse, "SCHEDULE_NOT_FOUND", end)


def apply(settings: protos.ScheduleSettings, options: Mapping[str, Any], encoder: Encoder | None) -> None:
    """Changes what the options name, in empty settings or in those of a schedule that exists."""
    apply_times(settings, options)
    apply_target(settings, options)
    apply_message(settings.message, options, encoder)
    if "on_missed" in options:
        policy = "once" if options["on_missed"] is None else options["on_missed"]
        settings.on_missed = choice(protos.MissedPolicy, "MISSED_POLICY_", "on_missed", policy)
    if "skip_overlapping" in options:
        skips = options["skip_overlapping"]
        settings.skip_overlapping = skips is not None and arguments.flag("skip_overlapping", skips)


def apply_times(settings: protos.ScheduleSettings, options: Mapping[str, Any]) -> None:
    if options.get("cron") is not None or "every" in options:
        settings.ClearField("every")
    if options.get("every") is not None:
        settings.cron = settings.zone = ""
        settings.every.CopyFrom(arguments.duration("every", options["every"]))
    if "cron" in options:
        settings.cron = "" if options["cron"] is None else arguments.text("cron", options["cron"])
    if "zone" in options:
        zone = options["zone"]
        settings.zone = arguments.optional_name("zone", str(zone) if isinstance(zone, tzinfo) else zone)
    if bool(settings.cron) == settings.HasField("every"):
        raise TypeError("a schedule follows a `cron` expression or an interval, `every`: give one of them")


def apply_target(settings: protos.ScheduleSettings, options: Mapping[str, Any]) -> None:
    queue, exchange, key = options.get("queue"), options.get("exchange"), options.get("routing_key")
    if queue is not None and exchange is None:
        settings.exchange, settings.routing_key = "", arguments.name("queue", queue)
    elif exchange is not None and queue is None:
        settings.routing_key = settings.routing_key if settings.exchange else ""
        settings.exchange = arguments.name("exchange", exchange)
    elif queue is not None or not (settings.exchange or settings.routing_key):
        raise TypeError("a schedule publishes to a `queue` or to an `exchange`: give one of them")
    if settings.exchange and "routing_key" in options:
        settings.routing_key = "" if key is None else arguments.text("routing_key", key)
    elif key is not None:
        raise TypeError("`routing_key` is for an `exchange`: give that, or only the `queue`")


def apply_message(message: Message, options: Mapping[str, Any], encoder: Encoder | None) -> None:
    properties: Any = message.properties
    if "body" in options:
        given = with_body(b"" if options["body"] is None else options["body"], encoder)
        if isinstance(options["body"], Message):
            message.Clear()
            properties = message.properties
        message.body = b""
        properties.ClearField("content_type")
        message.MergeFrom(given)
    if "headers" in options:
        del message.headers[:]
        message.headers.extend(to_headers(options["headers"]))
    for name in PROPERTIES:
        if options.get(name) is not None or (name in options and name != "content_type"):
            properties.ClearField(name)
    named_properties: Any = options
    if changed := to_properties(named_properties):
        properties.MergeFrom(changed)
    if not properties.ByteSize():
        message.ClearField("properties")
