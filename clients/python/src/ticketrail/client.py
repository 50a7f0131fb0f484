"""What `Cluster` and `AsyncCluster` share: the channel, and one call with all of its attempts.

Each of their methods is written once, as a *plan*: a generator that yields what is to be done, an `Attempt` or a
`Pause`, and is sent the response or thrown the error. A plan never waits itself. `drivers.py` does, in two ways.
"""

from __future__ import annotations

import contextlib
import math
import re
import time
from collections.abc import Callable, Generator
from dataclasses import dataclass
from functools import cache
from typing import Any, TypeAlias, TypeVar

import grpc
from google.protobuf.message import Message

from ticketrail import arguments, tracing
from ticketrail.arguments import Seconds
from ticketrail.encoding import Encoder
from ticketrail.errors import Error, error_of, is_passing, lacks_room, reason, sentence
from ticketrail.hints import NearNames
from ticketrail.login import Login
from ticketrail.namespaces import Namespaced
from ticketrail.nodes import Nodes
from ticketrail.retry import Attempts, Waits, known_again
from ticketrail.tuning import TuningLog
from ticketrail.v1.topology_service_pb2 import (
    QUEUE_KIND_STREAM,
    CreateQueueRequest,
    ExplainRouteRequest,
    ExplainRouteResponse,
    GetExchangeRequest,
    GetExchangeResponse,
)

HINT_WITHIN_S = 2
MISSING_QUEUE = re.compile("queue `(.+?)` not found")
SERVICES_OF_0_4_0 = {"status_service.proto": "statuses", "schedule_service.proto": "schedules"}

T = TypeVar("T")
Response = TypeVar("Response", bound=Message)


@dataclass(frozen=True, slots=True)
class Attempt:
    """A step of a plan: send this request once."""

    line: Line
    request: Message
    response: type[Message]
    timeout_s: float
    waits_for_node: bool = False

    def begin(self, way: str) -> Any:
        """`way` is gRPC's: `__call__` waits for the response, and `future` does not."""
        if self.line.is_closed:
            raise ValueError("the cluster is closed: create a new `Cluster`, or close it later")
        serialize, parse = type(self.request).SerializeToString, self.response.FromString
        method = self.line.channel.unary_unary(method_of(self.response.DESCRIPTOR), serialize, parse)
        call, trace = getattr(method, way), tracing.metadata_for(self.request) or None
        return call(self.request, timeout=self.timeout_s, metadata=trace, wait_for_ready=self.waits_for_node)


@dataclass(frozen=True, slots=True)
class Pause:
    """A step of a plan: let this time pass."""

    seconds: float


Plan: TypeAlias = Generator[Attempt | Pause, Any, T]


class Line:
    """The way to one namespace of one cluster."""

    def __init__(
        self, channel: grpc.Channel, namespace: str, timeout: Seconds | None, encoder: Encoder | None = None
    ) -> None:
        self.nodes = channel if isinstance(channel, Nodes) else None
        self.login = self.nodes.login if self.nodes else Login()
        self.namespace = namespace
        self.channel = Namespaced(channel, namespace) if namespace else channel
        self.timeout_s = math.inf if timeout is None else arguments.seconds("timeout", timeout)
        self.encoder = encoder
        self.waits = Waits(self.nodes)
        self.tuning = TuningLog()
        self.is_closed = False

    def end(self, timeout: Seconds | None) -> float:
        """When a method that begins now gives up, by `time.monotonic()`."""
        return time.monotonic() + (self.timeout_s if timeout is None else arguments.seconds("timeout", timeout))

    def call(
        self, request: Message, response: type[Response], end: float, waits_for_room: Callable[[], bool] = lambda: True
    ) -> Plan[Response]:
        """Repeats the request until it is done, refused, or `end` has come. Raises an `Error`."""
        attempts = Attempts(method_of(response.DESCRIPTOR), known_again(request), end, self.waits)
        while True:
            try:
                answer: Response = yield Attempt(self, request, response, attempts.timeout_s(), attempts.is_once)
                self.tuning.note(request, answer)
                return answer
            except grpc.RpcError as error:
                failed = error
            if lacks_room(failed) and not waits_for_room():
                raise error_of(failed)
            if (pause_s := attempts.pause_after(failed)) is None:
                raise (yield from self.explained(request, failed, time.monotonic() - attempts.began, end))
            yield from map(Pause, attempts.sleeps(pause_s, failed))

    def explained(self, request: Message, failed: grpc.RpcError, waited_s: float, end: float) -> Plan[Error]:
        if failed.code() is grpc.StatusCode.UNIMPLEMENTED and "0.4.0" not in sentence(failed):
            if feature := SERVICES_OF_0_4_0.get(request.DESCRIPTOR.file.name.rpartition("/")[2]):
                return error_of(failed, f"a node does not know {feature}: upgrade the cluster to release 0.4.0")
        if is_passing(failed) and reason(failed) != "TLS_FAILED":
            yield from map(Pause, self.waits.diagnosis(failed))
            return error_of(failed, f"gave up after {waited_s:.1f} s: {self.waits.cause(failed)}")
        text = sentence(failed)
        missing = MISSING_QUEUE.match(text)  # the metadata has only names in ASCII
        if reason(failed) == "QUEUE_NOT_FOUND" and missing and "did you mean" not in text:
            near = yield from self.nearest_queue(missing[1], end)
            what, semicolon, way_out = text.rpartition(";") if ";" in text else (text, "", "")
            text = f"{what} (did you mean `{near}`?){semicolon}{way_out}" if near else text
        if reason(failed) == "UNROUTABLE" and missing and (yield from self.has_exchange(missing[1], end)):
            text = f"`{missing[1]}` is an exchange, not a queue, so the message was refused; use `publish_to_exchange`"
        if is_about_stream(request):
            text = re.sub("`(create|update)_queue`", r"`\1_stream`", text)
        return error_of(failed, text)

    def nearest_queue(self, name: str, end: float) -> Plan[str]:
        """The cluster knows it where it routes."""
        route = yield from self.call_for_hint(ExplainRouteRequest(routing_key=name), ExplainRouteResponse, end)
        return route.nearest.queue if route else ""

    def has_exchange(self, name: str, end: float) -> Plan[bool]:
        return (yield from self.call_for_hint(GetExchangeRequest(name=name), GetExchangeResponse, end)) is not None

    def call_for_hint(self, request: Message, response: type[Response], end: float) -> Plan[Response | None]:
        """One short attempt, for an answer that the caller can do without. None if it fails."""
        with contextlib.suppress(grpc.RpcError):
            answer: Response = yield Attempt(self, request, response, min(end - time.monotonic(), HINT_WITHIN_S))
            return answer
        return None


class Client(NearNames):
    """What has plans as its methods."""

    _line: Line

    def __repr__(self) -> str:
        where = self._line.nodes or "a channel of its own"
        namespace = f", namespace {self._line.namespace!r}" if self._line.namespace else ""
        return f"<{type(self).__name__} at {where}{namespace}>"


def is_about_stream(request: Message) -> bool:
    """To the cluster a stream is a kind of queue, so its advice names the calls for queues."""
    if isinstance(request, CreateQueueRequest):
        return request.settings.kind == QUEUE_KIND_STREAM
    return bool(getattr(request, "stream", "") or getattr(request, "group", ""))


@cache
def method_of(response: Any) -> str:
    """The path of the call that has the response of this descriptor: in the protos each call has its own."""
    (path,) = (
        f"/{service.full_name}/{method.name}"
        for service in response.file.services_by_name.values()
        for method in service.methods
        if method.output_type.full_name == response.full_name
    )
    return path
