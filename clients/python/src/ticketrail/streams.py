"""Positions in a stream, and the reading of a stream without a group."""

from __future__ import annotations

import math
import re
from datetime import datetime
from typing import Literal, TypeAlias

import grpc

from ticketrail import arguments
from ticketrail.arguments import Seconds
from ticketrail.client import Line, Plan
from ticketrail.dead_letters import PAGE_MESSAGES_MAX, as_delivery
from ticketrail.errors import Error
from ticketrail.hints import did_you_mean
from ticketrail.receiving import WAIT_MAX_S
from ticketrail.stored import StoredMessage
from ticketrail.v1.consumer_service_pb2 import Delivery
from ticketrail.v1.stream_service_pb2 import ReadStreamRequest, ReadStreamResponse
from ticketrail.v1.topology_service_pb2 import StreamPosition

Position: TypeAlias = Literal["earliest", "latest"] | int | datetime
"""A place in a stream: its oldest message, its end, an offset, or the first message at or after a time."""

CHECKED_POSITION = re.compile(r"\s*([0-9]{1,20})@([0-9a-f]{16})\s*")


class StreamMessage(StoredMessage):
    """A message that `read_stream` yields."""

    __slots__ = ("_stream_id",)

    def __init__(self, stream: str, delivery: Delivery, stream_id: str) -> None:
        super().__init__(stream, delivery)
        self._stream_id = stream_id

    @property
    def next_position(self) -> str:
        """Where `read_stream` continues after this message, as a text to store: `OFFSET@STREAM_ID`.

        Unlike a bare offset, it is refused after a restore, and by a new stream of the same name.
        """
        if not self._stream_id:
            raise cannot_check()
        return f"{self.offset + 1}@{self._stream_id}"


def cannot_check() -> Error:
    text = "a node is older than release 0.4.0, and cannot check a position: upgrade it, or use a bare offset"
    return Error(text, grpc.StatusCode.UNIMPLEMENTED, [("ticketrail-reason", "NOT_YET")])


class Reader:
    """Where `read_stream` is in its stream."""

    def __init__(self, line: Line, stream: str, start: Position | str, follow: bool, timeout: Seconds | None) -> None:
        self.line, self.follows, self.timeout = line, arguments.flag("follow", follow), timeout
        stream_id = ""
        if isinstance(start, str) and (checked := CHECKED_POSITION.fullmatch(start)):
            start, stream_id = int(checked[1]), checked[2]
        # The first call does not wait. If it did, its repetition would find another "latest", and skip messages.
        self.request = ReadStreamRequest(
            stream=arguments.name("stream", stream),
            start=position("start", start),
            max_messages=PAGE_MESSAGES_MAX,
            stream_id=stream_id,
        )
        self.end_offset = math.inf
        self.has_ended = False

    def page(self) -> Plan[list[StreamMessage]]:
        """The next messages, perhaps none."""
        request = self.request
        end = self.line.end(self.timeout) + request.wait.seconds
        page = yield from self.line.call(request, ReadStreamResponse, end)
        # Once the first page is checked, an older node may serve the others, as during an upgrade.
        if request.stream_id and not page.stream_id and not request.incarnation:
            raise cannot_check()
        request.stream_id = page.stream_id or request.stream_id
        request.start.offset, request.incarnation = page.next_offset, page.incarnation
        if self.follows:
            request.wait.seconds = WAIT_MAX_S
        else:
            self.end_offset = min(self.end_offset, page.end_offset)
        self.has_ended = page.next_offset >= self.end_offset
        wanted = (one for one in page.messages if one.offset < self.end_offset)
        return [StreamMessage(request.stream, as_delivery(one), request.stream_id) for one in wanted]


def position(argument: str, value: object) -> StreamPosition:
    """A `Position`, as the protos have it."""
    if value == "earliest":
        return StreamPosition(earliest=True)
    if value == "latest":
        return StreamPosition(latest=True)
    if isinstance(value, datetime):
        return StreamPosition(time=arguments.timestamp(argument, value))
    if hasattr(value, "__index__"):
        return StreamPosition(offset=arguments.whole(argument, value, most=arguments.UINT64_MAX))
    way_out = 'give "earliest", "latest", an offset as an int, or a datetime'
    if isinstance(value, str):
        if "@" in value:
            way_out += ". Only `read_stream` takes a `next_position`, which is an offset, `@` and 16 hexadecimal digits"
        raise ValueError(f"`{argument}` is {value!r}{did_you_mean(value, ['earliest', 'latest'])}: {way_out}")
    raise TypeError(f"`{argument}` is of type {type(value).__name__}: {way_out}")
