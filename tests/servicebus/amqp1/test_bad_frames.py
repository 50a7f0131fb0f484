"""Bad input ends its own connection, with an error that names the cause."""

import socket
import struct

import pytest
from proton import Message
from support import PATIENCE_S

HEADER = b"AMQP\x00\x01\x00\x00"


def frame(body):
    return struct.pack(">IBBH", len(body) + 8, 2, 0, 0) + body


OPEN = frame(b"\x00\x53\x10\xc0\x04\x01\xa1\x01a")
BAD = {
    "huge frame": b"\x7f\xff\xff\xff\x02\x00\x00\x00",
    "short frame": b"\x00\x00\x00\x03\x02\x00\x00\x00",
    "false length": frame(b"\x00\x53\x11\xd0\xff\xff\xff\xff\x00\x00\x00\x01"),
    "billions of nulls": frame(b"\x00\x53\x11\xf0\x00\x00\x00\x05\xff\xff\xff\xff\x40"),
    "deep nesting": frame(b"\x00" * 50_000),
    "transfer without a session": frame(b"\x00\x53\x14\xc0\x02\x01\x43"),
}


@pytest.mark.parametrize("bad", BAD.values(), ids=BAD)
def test_a_bad_frame_ends_only_its_connection(node, connection, name, bad):
    sender = connection.create_sender(name)
    with socket.create_connection((node.host, node.port), PATIENCE_S) as raw:
        raw.sendall(HEADER + OPEN + bad)
        assert b"amqp:" in raw.makefile("rb").read()
    sender.send(Message("still served"))
