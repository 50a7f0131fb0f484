"""stomp.py, with calls that wait for their receipts."""

import contextlib
import itertools
import logging
import queue
import socket
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import stomp
from stomp.exception import StompException
from support import PATIENCE_S
from support.process import HOST

VERSIONS = {"1.0": stomp.Connection10, "1.1": stomp.Connection11, "1.2": stomp.Connection12}
logging.getLogger("stomp.py").setLevel(logging.CRITICAL)


class Refused(StompException):
    """An `ERROR`, or the end of the connection."""


class Stomper(stomp.ConnectionListener, contextlib.AbstractContextManager["Stomper"]):
    def __init__(
        self,
        port: int,
        version: str = "1.2",
        headers: Mapping[str, str] = {},
        ca: Path | None = None,
        timeout_s: float = PATIENCE_S,
        **options: Any,
    ) -> None:
        """`headers` are those of `CONNECT`, and `options` those of the library."""
        self.version, self.timeout_s, self._receipts = version, timeout_s, map(str, itertools.count())
        self._answers: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self._messages: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self.stomp = VERSIONS[version]([(HOST, port)], reconnect_attempts_max=1, auto_decode=False, **options)
        if ca:
            self.stomp.set_ssl([(HOST, port)], ca_certs=str(ca))
        self.stomp.set_listener("", self)
        with contextlib.ExitStack() as unless_connected:
            unless_connected.callback(self.close)
            self.stomp.connect(headers=dict(headers))
            self.connected = self._next(self._answers)
            unless_connected.pop_all()

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        with contextlib.suppress(StompException, OSError):
            self.call("DISCONNECT")
        # `disconnect_socket` would use OpenSSL's state beside the library's thread, so that thread must end first.
        transport = self.stomp.transport
        transport.running = False
        if tcp := transport.socket:
            with contextlib.suppress(OSError):
                socket.socket.shutdown(tcp, socket.SHUT_RDWR)
        if transport.io_thread:
            transport.io_thread.join(PATIENCE_S)
        transport.disconnect_socket()

    def on_connected(self, frame: Any) -> None:
        self._answers.put(frame)

    on_receipt = on_connected

    def on_message(self, frame: Any) -> None:
        self._messages.put(frame)

    def on_error(self, frame: Any) -> None:
        self._answers.put(refusal := Refused(frame.headers.get("message")))
        if "receipt-id" not in frame.headers:
            self._messages.put(refusal)

    def on_disconnected(self) -> None:
        for waiting in self._answers, self._messages:
            waiting.put(None)

    def call(self, command: str, headers: Mapping[str, object] = {}, body: str | bytes = "") -> None:
        receipt = next(self._receipts)
        # If the connection has ended, the answers say why.
        with contextlib.suppress(StompException, OSError):
            self.stomp.send_frame(command, {**{k: str(v) for k, v in headers.items()}, "receipt": receipt}, body)
        assert self._next(self._answers).headers["receipt-id"] == receipt

    def send(self, to: str, *bodies: str, **headers: object) -> None:
        for body in bodies:
            self.call("SEND", {"destination": to, "persistent": "true", **headers}, body)

    def subscribe(self, to: str, ack: str = "auto", id: str = "1", **headers: object) -> None:
        self.call("SUBSCRIBE", {"destination": to, "ack": ack, "id": id, **headers})

    def settle(self, frame: Any, command: str = "ACK", **headers: object) -> None:
        self.call(command, {**self.name_of(frame), **headers})

    def name_of(self, frame: Any) -> dict[str, str]:
        """The headers with which an `ACK` names the message."""
        if self.version == "1.2":
            return {"id": frame.headers["ack"]}
        return {name: frame.headers[name] for name in ("message-id", "subscription")}

    def receive(self) -> Any:
        return self._next(self._messages)

    def take(self, count: int) -> list[str]:
        return [self.receive().body.decode() for _ in range(count)]

    def browse(self, of: str, **headers: object) -> list[str]:
        self.subscribe(of, id="browser", browser="true", **headers)
        bodies = []
        while (frame := self.receive()).headers.get("browser") != "end":
            if frame.headers["subscription"] == "browser":
                bodies.append(frame.body.decode())
        self.call("UNSUBSCRIBE", {"id": "browser"})
        return bodies

    def _next(self, waiting: queue.SimpleQueue[Any]) -> Any:
        try:
            item = waiting.get(timeout=self.timeout_s)
        except queue.Empty:
            raise TimeoutError("no frame has come") from None
        if item is None:
            waiting.put(None)
            raise Refused("the connection has ended")
        if isinstance(item, Refused):
            raise item
        return item
