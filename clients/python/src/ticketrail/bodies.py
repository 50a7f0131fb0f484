"""From Python's values to the messages of the protos, and back."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime, timezone
from enum import Enum
from typing import Any, Literal, TypeAlias, TypedDict

from ticketrail import arguments
from ticketrail.arguments import Seconds
from ticketrail.encoding import Encoder, Structured, UnknownType, to_json
from ticketrail.v1.message_pb2 import ExtraProperties, Header, HeaderValue, Message, Properties

Body: TypeAlias = (
    bytes | bytearray | memoryview | str | Mapping[str, Any] | list[Any] | tuple[Any, ...] | Message | Structured
)
"""What can be published: bytes as they are, a str as UTF-8, a whole `Message`, and the other types as JSON."""

Headers: TypeAlias = Mapping[str, str | int | float | bool | bytes | datetime]
"""The headers of a message. Each value keeps its type on the way. A `datetime` needs a time zone."""

HeaderPatterns: TypeAlias = Mapping[str, str | int | float | bool | bytes | datetime | None]
"""The headers that a message must have. None stands for any value."""

JSON = "application/json"
TEXT = "text/plain; charset=utf-8"
PRIORITY_MAX = 31


class MessageOptions(TypedDict, total=False):
    """The keywords that all publishing methods accept. `Cluster.publish` describes them."""

    headers: Headers | None
    delay: Seconds | None
    at: datetime | None
    priority: int | None
    ttl: Seconds | None
    content_type: str | None
    correlation_id: str | None
    reply_to: str | None
    group_key: str | None
    deduplication_id: str | None
    tombstone: bool | None
    encoder: Encoder | None


def to_messages(bodies: Iterable[Body], options: MessageOptions, encoder: Encoder | None = None) -> list[Message]:
    """A message for each body. All are checked before the first is sent."""
    headers, properties = to_headers(options.get("headers")), to_properties(options)
    encoder = checked_encoder(options.get("encoder")) or encoder
    messages = [completed(with_body(body, encoder), headers, properties) for body in bodies]
    if len(messages) > 1 and options.get("deduplication_id"):
        raise ValueError("with one `deduplication_id`, only the first body would be stored: publish each by itself")
    return messages


def completed(message: Message, headers: list[Header], properties: Properties | None) -> Message:
    """The headers and properties take the place of those that the body brings along."""
    if headers:
        replaced = {header.key for header in headers}
        kept = [header for header in message.headers if header.key not in replaced]
        message = Message(body=message.body, headers=kept + headers, properties=own_properties(message))
    if properties is not None:
        own: Any = message.properties
        for field, _ in properties.ListFields():
            own.ClearField(field.name)  # two durations would be merged part by part
        own.MergeFrom(properties)
    return message


def own_properties(message: Message) -> Properties | None:
    return message.properties if message.HasField("properties") else None


def checked_encoder(encoder: Encoder | None) -> Encoder | None:
    if encoder is not None and (not callable(encoder) or hasattr(encoder, "iterencode")):
        raise TypeError("`encoder` is not a function of one value: give what `json.dumps` takes as `default`")
    return encoder


def with_body(body: object, encoder: Encoder | None, what: Literal["body", "result"] = "body") -> Message:
    """A new message. No error shows the body."""
    if isinstance(body, (bytes, bytearray, memoryview)):
        return Message(body=bytes(body))
    if isinstance(body, str):
        return Message(body=to_utf8(body, what), properties=Properties(content_type=TEXT))
    if isinstance(body, Message):
        copy = Message()
        copy.CopyFrom(body)
        return copy
    # These are more often a mistake than a message.
    if what == "body" and (body is None or isinstance(body, (int, float, Iterator))) and not isinstance(body, Enum):
        raise TypeError(
            f"a body is of type {type(body).__name__}: give bytes, a str, a dict or a list, and several as `*bodies`"
        )
    return Message(body=to_utf8(as_json(body, encoder, what), what), properties=Properties(content_type=JSON))


def to_utf8(text: str, what: str) -> bytes:
    try:
        return text.encode()
    except UnicodeEncodeError as error:
        position = error.start  # the error itself has the whole text
    raise ValueError(f"a {what} has a surrogate at position {position}, which UTF-8 lacks: encode it, and give bytes")


def as_json(body: object, encoder: Encoder | None, what: str) -> str:
    is_list = what == "body" and isinstance(body, (list, tuple))
    several = "; a list is one message, and `*bodies` are several" if is_list else ""
    try:
        return to_json(dict(body) if isinstance(body, Mapping) else body, encoder)
    except UnknownType as unknown:
        way_out = "convert that value first, or give an `encoder` that does"
        text = f"a {what} cannot be written as JSON, since it has a value of type {unknown}: {way_out}{several}"
        raise TypeError(text) from None
    except ValueError as error:
        raise ValueError(f"a {what} cannot be written as JSON ({error}): convert that value first{several}") from None


def to_properties(options: MessageOptions) -> Properties | None:
    """The properties among the options; None if there is none."""
    given: dict[str, Any] = {}
    if (priority := options.get("priority")) is not None:
        given["priority"] = arguments.whole("priority", priority, most=PRIORITY_MAX)
    if (ttl := options.get("ttl")) is not None:
        given["ttl"] = arguments.duration("ttl", ttl)
    if (delay := options.get("delay")) is not None:
        given["delay"] = arguments.duration("delay", delay)
    if (at := options.get("at")) is not None:
        if delay is not None:
            raise ValueError("`delay` and `at` both say when the message is ready: give one of them")
        given["deliver_at"] = arguments.timestamp("at", at)
    for name in ("content_type", "correlation_id", "reply_to", "group_key", "deduplication_id"):
        if (value := options.get(name)) is not None:
            given[name] = arguments.text(name, value)
    if (tombstone := options.get("tombstone")) is not None and arguments.flag("tombstone", tombstone):
        given["extra"] = ExtraProperties(tombstone=True)
    return Properties(**given) if given else None


def to_headers(headers: Headers | None) -> list[Header]:
    if headers is None:
        return []
    if not isinstance(headers, Mapping):
        raise TypeError(f"`headers` is of type {type(headers).__name__}: give a dict")
    return [
        Header(key=arguments.text("a key of headers", key), value=to_header_value(key, value))
        for key, value in headers.items()
    ]


def to_header_patterns(patterns: HeaderPatterns | None) -> list[Header]:
    return [
        Header(key=key, value=None if value is None else to_header_value(key, value))
        for key, value in (patterns or {}).items()
    ]


def to_header_value(key: str, value: object) -> HeaderValue:
    argument = f"headers[{key!r}]"
    if isinstance(value, str):
        return HeaderValue(text=value)
    if isinstance(value, bool):  # before int, since it is one
        return HeaderValue(boolean=value)
    if isinstance(value, int):
        return HeaderValue(integer=arguments.whole(argument, value, -(1 << 63), (1 << 63) - 1))
    if isinstance(value, float):
        return HeaderValue(real=value)
    if isinstance(value, bytes):
        return HeaderValue(bytes=value)
    if isinstance(value, datetime):
        return HeaderValue(time=arguments.timestamp(argument, value))
    raise TypeError(f"`{argument}` is of type {type(value).__name__}: give a str, int, float, bool, bytes or datetime")


def from_headers(headers: Iterable[Header]) -> dict[str, Any]:
    return {header.key: from_header_value(header.value) for header in headers}


def from_header_value(value: HeaderValue) -> Any:
    """None for a type that only a later release knows."""
    kind = value.WhichOneof("value")
    if kind == "time":
        return value.time.ToDatetime(timezone.utc)
    return None if kind is None else getattr(value, kind)
