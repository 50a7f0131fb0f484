"""An AMQP client that sends exactly the bytes that a test gives it."""

import contextlib
import socket
import struct
from typing import Any

import pika.frame
from pika import spec
from support import PATIENCE_S, Server

GREETING = b"AMQP\x00\x00\x09\x01"
CHANNELS_MAX = 2_047
FRAME_BYTES_MAX = 128 << 10
FRAME_HEAD = struct.Struct(">BHI")


def frame(kind: int, channel: int, payload: bytes) -> bytes:
    return FRAME_HEAD.pack(kind, channel, len(payload)) + payload + b"\xce"


def method(request: Any, channel: int = 1) -> bytes:
    return bytes(pika.frame.Method(channel, request).marshal())


def header(body_bytes: int, table: bytes = b"") -> bytes:
    """A content header whose only property is this encoded table of headers."""
    fields = struct.pack(">HHQHI", spec.Basic.INDEX, 0, body_bytes, spec.BasicProperties.FLAG_HEADERS, len(table))
    return frame(spec.FRAME_HEADER, 1, fields + table)


def body(content: bytes) -> bytes:
    return frame(spec.FRAME_BODY, 1, content)


def publish(queue: str, content: bytes) -> bytes:
    return method(spec.Basic.Publish(routing_key=queue)) + header(len(content)) + body(content)


class RawClient(contextlib.AbstractContextManager["RawClient"]):
    def __init__(self, node: Server) -> None:
        self.socket = socket.create_connection((node.host, node.port), PATIENCE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")

    def __exit__(self, *_: object) -> None:
        self.input.close()
        self.socket.close()

    def greet(self) -> None:
        self.send(GREETING)
        self.expect(spec.Connection.Start)

    def log_in(self, response: str = "\0guest\0guest") -> None:
        self.greet()
        properties = {"capabilities": {"authentication_failure_close": True}}
        self.send(method(spec.Connection.StartOk(properties, response=response), 0))

    def open(self, vhost: str = "/", heartbeat: int = 0) -> "RawClient":
        """Opens the connection and channel 1."""
        self.log_in()
        self.expect(spec.Connection.Tune)
        self.send(method(spec.Connection.TuneOk(CHANNELS_MAX, FRAME_BYTES_MAX, heartbeat), 0))
        self.call(spec.Connection.Open(vhost), spec.Connection.OpenOk, 0)
        self.call(spec.Channel.Open(), spec.Channel.OpenOk)
        return self

    def send(self, data: bytes) -> None:
        self.socket.sendall(data)

    def call(self, request: Any, answer: type, channel: int = 1) -> Any:
        self.send(method(request, channel))
        return self.expect(answer)

    def read(self) -> Any:
        """The next method, or other frame; None once the node has closed the socket."""
        if not (head := self.input.read(FRAME_HEAD.size)):
            return None
        *_, size = FRAME_HEAD.unpack(head)
        _, decoded = pika.frame.decode_frame(head + self.input.read(size + 1))
        return getattr(decoded, "method", decoded)

    def expect(self, kind: type) -> Any:
        """The next frame that is no heartbeat, which must be of this kind."""
        while isinstance(answer := self.read(), pika.frame.Heartbeat):
            pass
        assert isinstance(answer, kind), answer
        return answer
