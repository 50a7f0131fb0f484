"""Packets on a socket, for what paho never does."""

import socket

from support import PATIENCE_S
from support.process import HOST


def text(value: str) -> bytes:
    return len(value.encode()).to_bytes(2) + value.encode()


def packet(first: int, body: bytes = b"") -> bytes:
    assert len(body) < 128
    return bytes([first, len(body)]) + body


class Raw:
    def __init__(self, port: int, client_id: str = "", clean: bool = True, will: str = "", alive_s: int = 0) -> None:
        self.socket = socket.create_connection((HOST, port), PATIENCE_S)
        self.input = self.socket.makefile("rb")
        flags = bytes([4, (2 if clean else 0) | (4 if will else 0)]) + alive_s.to_bytes(2)
        payload = text(client_id) + (text(will) + text("gone") if will else b"")
        assert self.call(packet(0x10, text("MQTT") + flags + payload))[::3] == b"\x20\x00"

    def call(self, request: bytes) -> bytes:
        """The next packet, which is empty if the connection ends."""
        self.socket.sendall(request)
        header = self.input.read(2)
        return header and header + self.input.read(header[1])

    def close(self) -> None:
        self.input.close()
        self.socket.close()
