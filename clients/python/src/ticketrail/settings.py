"""The settings of queues, streams and groups, and the plans that create and change queues and streams.

Names and defaults are those of a topology file.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any, Literal, TypedDict

import grpc
from google.protobuf.duration_pb2 import Duration
from google.protobuf.field_mask_pb2 import FieldMask

from ticketrail import arguments
from ticketrail.arguments import Seconds
from ticketrail.client import Client, Plan
from ticketrail.errors import Error
from ticketrail.hints import check_choice
from ticketrail.v1 import topology_service_pb2 as protos
from ticketrail.v1.cluster_service_pb2 import GetClusterRequest, GetClusterResponse
from ticketrail.v1.topology_service_pb2 import Queue

if TYPE_CHECKING:
    from typing_extensions import Unpack

BACKOFF_S = 1
BACKOFF_MAX_S = 60
RETENTION_LIMITS = ("max_age", "max_bytes", "max_messages")
SETTINGS_OF_0_4_0 = (
    "auto_delete",
    "delivery_delay",
    "keep_results",
    "max_priority",
    "no_isolation",
    "partitions",
    "rabbitmq_rules",
)
SETTINGS_OF_0_5_0 = (
    "compact",
    "drop_expired",
    "ignore_keys",
    "max_compaction_lag",
    "max_partition_bytes",
    "min_compaction_lag",
    "priority_threshold",
    "tombstone_retention",
)
# For each setting that some nodes would ignore: the release that knows it, and the state versions before that.
RELEASES = dict.fromkeys(SETTINGS_OF_0_4_0, ("0.4.0", range(3, 4)))
RELEASES |= dict.fromkeys((*SETTINGS_OF_0_5_0, "filter"), ("0.5.0", range(3, 5)))


class GroupOptions(TypedDict, total=False):
    """The settings of a consumer group. `Cluster.create_queue` describes them."""

    lease: Seconds | None
    max_deliveries: int | None
    dead_letter: str | protos.DeadLetterTarget | None
    on_reject: Literal["drop", "park"] | None
    on_key_failure: Literal["go_on", "hold"] | None
    retry_backoff: Seconds | None
    retry_backoff_factor: float | None
    retry_backoff_max: Seconds | None
    retry_backoff_jitter: int | None
    retry_backoff_first_at_once: bool | None
    messages_per_second: float | None
    single_active_consumer: bool | None
    idle_expiry: Seconds | None
    no_isolation: bool | None


class QueueOptions(GroupOptions, total=False):
    """The settings of a work queue. `Cluster.create_queue` describes them."""

    message_ttl: Seconds | None
    delivery_delay: Seconds | None
    max_messages: int | None
    max_bytes: int | None
    overflow: Literal["reject_publish", "drop_head", "dead_letter_head"] | None
    deduplication: Literal["window", "until_done"] | None
    deduplication_window: Seconds | None
    keep_results: Seconds | None
    auto_delete: bool | None
    max_priority: int | None
    priority_threshold: int | None
    ignore_keys: bool | None
    drop_expired: bool | None
    rabbitmq_rules: bool | None


class Retention(TypedDict, total=False):
    """The retention limits of a stream. `Cluster.create_stream` describes them."""

    max_age: Seconds | None
    max_bytes: int | None
    max_messages: int | None
    keep_forever: bool | None
    deduplication_window: Seconds | None
    partitions: int | None
    max_partition_bytes: int | None
    compact: bool | None
    min_compaction_lag: Seconds | None
    max_compaction_lag: Seconds | None
    tombstone_retention: Seconds | None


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
        max_deliveries: After this many failed deliveries a message becomes a dead letter. 0 means never. By default 10
            with a `dead_letter`, and never without one.
        dead_letter: The name of the queue for dead letters, or `DeadLetterTarget(exchange=...)`. Create that, too:
            until it exists, dead letters are parked in this queue.
        on_reject: Without a `dead_letter`, whether to "drop" (the default) or to "park" a rejected message.
        retry_backoff: The first wait before a failed message is redelivered; by default 1 s. 0 means no waits.
        retry_backoff_factor: Each further wait is this many times as long; by default 2.
        retry_backoff_max: The longest wait; by default a minute, or the first wait if that is longer.
        retry_backoff_jitter: Each wait is shortened by up to this many percent; by default 25.
        retry_backoff_first_at_once: By default the first retry has no wait, and the waits begin with the second.
        message_ttl: A message expires this long after it first became ready; by default never.
        delivery_delay: A published message without a `delay` or `at` becomes ready after this time; by default at once.
        max_messages: The maximum number of messages that the queue holds; by default no limit.
        max_bytes: The same in bytes.
        overflow: What a full queue does: "reject_publish" (the default), "drop_head" or "dead_letter_head".
        messages_per_second: All consumers together get at most this many.
        single_active_consumer: One consumer gets the messages, in order. The others stand by.
        idle_expiry: The queue is deleted, with its messages, when it has been unused for this long.
        on_key_failure: Whether a permanently failed message is skipped ("go_on", the default). With "hold"
            the message is parked and blocks its ordering key until somebody redrives, replaces or deletes it.
        deduplication: How long a `deduplication_id` is remembered: for the "window" (the default), or
            "until_done", which is while its message waits or is worked on.
        deduplication_window: From 20 s to 7 days; by default 5 minutes.
        keep_results: For this long, from a second to a year, `status` tells how each message ended. Workers then store
            what their handlers return. By default the queue forgets a message when it leaves.
        auto_delete: The queue is deleted, with its messages, when its last consumer leaves.
        max_priority: From 4 to 31. A higher priority counts as this one, and one below 4 counts as 4.
        priority_threshold: From 5 to 31. The queue has only two priorities: messages with at least this one come
            before all others. `max_priority` overrides it.
        rabbitmq_rules: The queue behaves like one that an AMQP client declares.
        no_isolation: No message is delivered alone, even if it may have crashed its workers.
        ignore_keys: Ordering keys have no effect in the queue. It cannot be changed later.
        drop_expired: Expired messages are dropped, although the queue has a dead-letter target.
        labels: Texts to keep with the queue. They are not settings, and are set even if it exists.

    Raises:
        AlreadyExists: It exists with other settings, which the text names. `update_queue` changes them.
    """
    request = protos.CreateQueueRequest(name=arguments.name("name", name), settings=declared(settings), labels=labels)
    end = self._line.end(timeout)
    yield from check_known(self, request.settings, end)
    return (yield from self._line.call(request, protos.CreateQueueResponse, end)).queue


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
    end = self._line.end(timeout)
    yield from check_known(self, values, end)
    return (yield from self._line.call(request, protos.UpdateQueueResponse, end)).queue


def create_stream(
    self: Client,
    name: str,
    *,
    labels: Mapping[str, str] | None = None,
    timeout: Seconds | None = None,
    **retention: Unpack[Retention],
) -> Plan[Queue]:
    """Creates a stream, unless it exists with this retention. So a program can call this each time that it starts.

    Example:
        cluster.create_stream("events", max_age=timedelta(days=7), max_bytes=10 << 30)

    A stream is a queue that keeps its messages: `publish`, `bind`, `get_queue` and `delete_queue` take its name. It
    deletes its oldest messages as soon as one limit is exceeded, whether its groups have read them or not.

    Args:
        max_age: How long it keeps each message: seconds, or a `timedelta`.
        max_bytes: The maximum number of bytes that it keeps.
        max_messages: The maximum number of messages that it keeps.
        keep_forever: True in place of all limits.
        deduplication_window: How long it remembers a `deduplication_id`; by default 5 minutes.
        partitions: How many partitions Kafka's clients see, up to 10,000; by default 1. The number can only grow.
            Without it, the call accepts an existing stream with any number.
        max_partition_bytes: The bytes that each partition keeps.
        compact: It keeps only the last message of each `group_key` in each partition, and needs no limit. It refuses
            messages without a key. To delete a key, publish with `tombstone=True`.
        min_compaction_lag: A message is safe from compaction for this long.
        max_compaction_lag: A compaction is due at the latest this long after a message has arrived.
        tombstone_retention: How long a tombstone outlasts the messages that it replaces; by default a day.
        labels: Texts to keep with the stream.

    Raises:
        AlreadyExists: It exists with another retention, which `update_stream` changes. Or it is a work queue.
    """
    settings = declared(retention)
    if not (settings.keep_forever or settings.compact or settings.max_partition_bytes or has_limit(settings)):
        raise TypeError(
            "set the retention: give `max_age`, `max_bytes`, `max_messages`, `compact=True` or `keep_forever=True`"
        )
    settings.kind = protos.QUEUE_KIND_STREAM
    request = protos.CreateQueueRequest(name=arguments.name("name", name), settings=settings, labels=labels)
    end = self._line.end(timeout)
    yield from check_known(self, request.settings, end)
    return (yield from self._line.call(request, protos.CreateQueueResponse, end)).queue


def update_stream(
    self: Client, name: str, *, timeout: Seconds | None = None, **retention: Unpack[Retention]
) -> Plan[Queue]:
    """Changes the limits of `create_stream` that are named, and keeps the others. A lower limit applies at once.

    None removes a limit, and `keep_forever=True` removes all.
    """
    if not retention:
        raise TypeError("update_stream() names no limit: give one, such as `max_age=86_400`")
    values, paths = changed(retention)
    if values.keep_forever:
        paths += RETENTION_LIMITS
    elif has_limit(values):
        paths.append("keep_forever")
    mask = FieldMask(paths=sorted(set(paths)))
    request = protos.UpdateQueueRequest(name=arguments.name("name", name), settings=values, update_mask=mask)
    end = self._line.end(timeout)
    yield from check_known(self, request.settings, end)
    return (yield from self._line.call(request, protos.UpdateQueueResponse, end)).queue


def check_known(
    self: Client, settings: protos.QueueSettings | protos.ExchangeSettings | protos.Binding, end: float
) -> Plan[None]:
    """Refuses a setting that an older node would ignore."""
    if newer := [field.name for field, _ in settings.ListFields() if field.name in RELEASES]:
        cluster = yield from self._line.call(GetClusterRequest(), GetClusterResponse, end)
        for name in newer:
            release, before = RELEASES[name]
            if cluster.state_machine_version in before:
                text = f"`{name}` must wait until the cluster is upgraded to release {release}"
                raise Error(text, grpc.StatusCode.UNIMPLEMENTED, [("ticketrail-reason", "NOT_YET")])


def has_limit(settings: protos.QueueSettings) -> bool:
    return any(field.name in RETENTION_LIMITS for field, _ in settings.ListFields())


def choice(enum: Any, prefix: str, argument: str, value: object) -> Any:
    """The value of an enum of the protos, by its name in lower case without the prefix."""
    names = {name.removeprefix(prefix).lower(): number for name, number in enum.items() if number}
    check_choice(argument, value, names)
    return names[str(value)]


def target(argument: str, value: str | protos.DeadLetterTarget) -> protos.DeadLetterTarget:
    if isinstance(value, protos.DeadLetterTarget):
        return value
    return protos.DeadLetterTarget(routing_key=arguments.name(argument, value))


count = partial(arguments.whole, least=1, most=arguments.UINT64_MAX)

# For each keyword, the path of its field and what makes its value.
FIELDS: dict[str, tuple[str, Callable[[str, Any], object]]] = {
    "lease": ("lease_duration", arguments.duration),
    "max_deliveries": ("max_deliveries", arguments.whole),
    "dead_letter": ("dead_letter", target),
    "on_reject": ("on_reject", partial(choice, protos.RejectPolicy, "REJECT_POLICY_")),
    "retry_backoff": ("retry_backoff.base", arguments.duration),
    "retry_backoff_factor": ("retry_backoff.factor", arguments.real),
    "retry_backoff_max": ("retry_backoff.max", arguments.duration),
    "retry_backoff_jitter": ("retry_backoff.jitter_percent", partial(arguments.whole, most=100)),
    "retry_backoff_first_at_once": ("retry_backoff.first_at_once", arguments.flag),
    "message_ttl": ("message_ttl", arguments.duration),
    "max_messages": ("max_messages", count),
    "max_bytes": ("max_bytes", count),
    "overflow": ("overflow", partial(choice, protos.OverflowPolicy, "OVERFLOW_POLICY_")),
    "messages_per_second": ("messages_per_second", arguments.real),
    "single_active_consumer": ("single_active_consumer", arguments.flag),
    "idle_expiry": ("idle_expiry", arguments.duration),
    "on_key_failure": ("on_key_failure", partial(choice, protos.KeyFailurePolicy, "KEY_FAILURE_POLICY_")),
    "deduplication": ("deduplication", partial(choice, protos.DeduplicationMode, "DEDUPLICATION_MODE_")),
    "deduplication_window": ("deduplication_window", arguments.duration),
    "max_age": ("max_age", partial(arguments.duration, years_max=100)),
    "keep_forever": ("keep_forever", arguments.flag),
    "keep_results": ("keep_results", arguments.duration),
    "auto_delete": ("auto_delete", arguments.flag),
    "max_priority": ("max_priority", partial(arguments.whole, least=4, most=31)),
    "priority_threshold": ("priority_threshold", partial(arguments.whole, least=5, most=31)),
    "rabbitmq_rules": ("rabbitmq_rules", arguments.flag),
    "delivery_delay": ("delivery_delay", arguments.duration),
    "no_isolation": ("no_isolation", arguments.flag),
    "ignore_keys": ("ignore_keys", arguments.flag),
    "drop_expired": ("drop_expired", arguments.flag),
    "partitions": ("partitions", partial(arguments.whole, least=1, most=10_000)),
    "max_partition_bytes": ("max_partition_bytes", count),
    "compact": ("compact", arguments.flag),
    "min_compaction_lag": ("min_compaction_lag", partial(arguments.duration, years_max=100)),
    "max_compaction_lag": ("max_compaction_lag", partial(arguments.duration, years_max=100)),
    "tombstone_retention": ("tombstone_retention", partial(arguments.duration, years_max=100)),
}


def declared(options: Mapping[str, object]) -> protos.QueueSettings:
    """The settings of a new queue, stream or group."""
    fields, backoff = given(options)
    if backoff:
        # The protos have other defaults for the rest of a backoff than a queue without one has.
        base = backoff.setdefault("base", Duration(seconds=BACKOFF_S))
        if base.ToNanoseconds() or len(backoff) > 1:
            backoff.setdefault("max", base if base.seconds >= BACKOFF_MAX_S else Duration(seconds=BACKOFF_MAX_S))
            backoff.setdefault("first_at_once", True)
        fields["retry_backoff"] = protos.RetryBackoff(**backoff)
    return protos.QueueSettings(**fields)


def changed(options: Mapping[str, object]) -> tuple[protos.QueueSettings, list[str]]:
    """The settings of an update, and the paths of those that it names. None stands for the default."""
    fields, backoff = given(options)
    paths = [FIELDS[keyword][0] for keyword in options]
    parts = [keyword for keyword in options if keyword.startswith("retry_backoff")]
    if parts == ["retry_backoff"] and not backoff:
        paths[paths.index("retry_backoff.base")] = "retry_backoff"
    elif len(parts) > len(backoff):
        raise ValueError(
            "a part of the backoff is None: give its value, or `retry_backoff=None` alone for all defaults"
        )
    if backoff:
        fields["retry_backoff"] = protos.RetryBackoff(**backoff)
    return protos.QueueSettings(**fields), paths


def given(options: Mapping[str, object]) -> tuple[dict[str, Any], dict[str, Any]]:
    """The fields of the settings, and those of their backoff."""
    fields: dict[str, Any] = {}
    backoff: dict[str, Any] = {}
    for keyword, value in options.items():
        if value is not None:
            path, convert = FIELDS[keyword]
            parent, _, field = path.rpartition(".")
            (backoff if parent else fields)[field] = convert(keyword, value)
    return fields, backoff
