"""Passes OpenTelemetry's trace context from a publisher to a handler, in the headers that W3C defines."""

from __future__ import annotations

import importlib
import sys
from collections.abc import Callable
from functools import cache
from typing import Any, NamedTuple

from ticketrail.v1.message_pb2 import HeaderValue, Message
from ticketrail.v1.publisher_service_pb2 import PublishRequest
from ticketrail.v1.transaction_service_pb2 import TransactRequest

KEYS = ("traceparent", "tracestate")
HEADERS_MAX = 1_024
# The headers count towards the 4 MiB of a batch: up to 600 bytes in each of 100 messages.
TRACED_BATCH_BYTES_MAX = (4 << 20) - 60_000


class Api(NamedTuple):
    context: Any
    # Not the program's own propagator: the cluster would refuse a repeated publish whose other headers differ.
    propagator: Any


@cache
def api() -> Api | None:
    """None where OpenTelemetry is not installed."""
    try:
        w3c = importlib.import_module("opentelemetry.trace.propagation.tracecontext")
        return Api(importlib.import_module("opentelemetry.context"), w3c.TraceContextTextMapPropagator())
    except ImportError:
        return None


def current() -> dict[str, str]:
    """The headers of the current span. A program that has not imported OpenTelemetry has none."""
    headers: dict[str, str] = {}
    if "opentelemetry.trace" in sys.modules and (found := api()):
        found.propagator.inject(headers)
    return headers


def metadata_for(request: object) -> tuple[tuple[str, str], ...]:
    """The metadata of a call. The node copies it into each message that has no `traceparent` of its own."""
    if not isinstance(request, (PublishRequest, TransactRequest)) or not (headers := current()):
        return ()
    if len(request.items) > 1 and request.ByteSize() > TRACED_BATCH_BYTES_MAX:
        return ()
    return tuple(headers.items())


def add_to(message: Message) -> None:
    """For a message that is published later, when the current span may have ended."""
    headers = current()
    if len(message.headers) + len(headers) <= HEADERS_MAX and not any(one.key in KEYS for one in message.headers):
        for key, text in headers.items():
            message.headers.add(key=key, value=HeaderValue(text=text))


def attach(found: Api, message: Message) -> object:
    """Makes the message's context the current one. Returns the token for `detach`, or None if it has no context."""
    headers = {one.key: one.value.text for one in message.headers if one.key in KEYS}
    if not headers:
        return None
    return found.context.attach(found.propagator.extract(headers, found.context.get_current()))


def in_context(handler: Callable[[Any], object], is_async: bool) -> Callable[[Any], object]:
    """The handler, run within the context of each message."""
    if (found := api()) is None:
        return handler

    def handle(message: Any) -> object:
        token = attach(found, message.delivery.message)
        try:
            return handler(message)
        finally:
            if token is not None and not is_async:  # a task has yet to await the result, and its context ends with it
                found.context.detach(token)

    return handle
