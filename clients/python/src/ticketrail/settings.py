"""From the settings of queues, streams and groups to the protos. Names and defaults are those of a topology file."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, Literal, TypedDict

from google.protobuf.duration_pb2 import Duration

from ticketrail import arguments
from ticketrail.arguments import Seconds
from ticketrail.hints import check_choice
from ticketrail.v1 import topology_service_pb2 as protos

BACKOFF_S = 1
BACKOFF_MAX_S = 60
RETENTION_LIMITS = ("max_age", "max_bytes", "max_messages")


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


class QueueOptions(GroupOptions, total=False):
    """The settings of a work queue. `Cluster.create_queue` describes them."""

    message_ttl: Seconds | None
    max_messages: int | None
    max_bytes: int | None
    overflow: Literal["reject_publish", "drop_head", "dead_letter_head"] | None
    deduplication: Literal["window", "until_done"] | None
    deduplication_window: Seconds | None


class Retention(TypedDict, total=False):
    """What a stream keeps. `Cluster.create_stream` describes it."""

    max_age: Seconds | None
    max_bytes: int | None
    max_messages: int | None
    keep_forever: bool | None
    deduplication_window: Seconds | None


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
