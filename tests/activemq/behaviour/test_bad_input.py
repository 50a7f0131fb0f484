"""Bad input ends only its own connection. The crates' property tests fuzz the parsers."""

import contextlib
import socket
import struct
import zlib

import pytest
from jms import activemq, refused
from stomping import Refused
from support import PATIENCE_S

pytestmark = pytest.mark.differs
CONNECT = b"CONNECT\naccept-version:1.2\n\n\0"
MIB = 1 << 20


def framed(command):
    return struct.pack(">I", len(command)) + command


def greeting(version=12):
    return framed(b"\x01ActiveMQ" + struct.pack(">i", version) + b"\0")


def answer_to(node, port, sent):
    """All that the node says before it closes the connection."""
    heard = b""
    with socket.create_connection((node.host, port), PATIENCE_S) as client, contextlib.suppress(ConnectionError):
        with contextlib.suppress(ConnectionError):
            client.sendall(sent)
        while more := client.recv(1 << 16):
            heard += more
    return heard


@pytest.fixture(autouse=True)
def others_go_on(node, program, queue):
    before = node.reset_peak_bytes()
    yield
    assert node.peak_bytes() - before < 64 * MIB
    assert program.drain(queue) == []


@pytest.mark.parametrize(
    ("sent", "words"),
    [
        pytest.param(CONNECT, b"", id="STOMP"),
        pytest.param(greeting(9), b"version 9 of OpenWire", id="old version"),
        pytest.param(greeting() + b"\x7f\xff\xff\xff", b"limits.body_bytes_max", id="huge frame"),
        pytest.param(greeting() + framed(b"\x03\0\0"), b"malformed", id="torn command"),
        pytest.param(greeting() + framed(b"\xee" + bytes(5)), b"type 238", id="unknown command"),
        pytest.param(greeting() + framed(b"\x02" + bytes(5)), b"networks of brokers", id="another broker"),
        pytest.param(greeting() + framed(bytes(MIB)), b"log in", id="large frame of a stranger"),
    ],
)
def test_openwire(node, sent, words):
    assert words in answer_to(node, node.openwire_port, sent)


@pytest.mark.parametrize(
    ("sent", "words"),
    [
        pytest.param(b"HELLO\n\n\0", b"STOMP", id="unknown command"),
        pytest.param(b"SEND\ndestination:a\n\n\0", b"log in", id="no login"),
        pytest.param(b"CONNECT\naccept-version:2.0\n\n\0", b"1.2", id="unknown version"),
        pytest.param(CONNECT + b"SEND\ncontent-length:999999999\n\n", b"limits.body_bytes_max", id="huge length"),
        pytest.param(CONNECT + b"SEND\ncontent-length:1\n\nab\0", b"content-length", id="false length"),
        pytest.param(CONNECT + b"SEND\n" + b"a:b\n" * MIB, b"header", id="endless headers"),
        pytest.param(
            CONNECT + b"SEND\ndestination:a\n\n" + b"x" * 8 * MIB, b"limits.body_bytes_max", id="endless body"
        ),
    ],
)
def test_stomp(node, sent, words):
    assert words in answer_to(node, node.stomp_port, sent).partition(b"ERROR")[2]


@pytest.mark.parametrize("selector", ["a = ", "(" * 5000 + "a" + ")" * 5000, "a OR " * 200_000 + "a"], ids=len)
def test_a_bad_selector(stomp, name, selector):
    with pytest.raises(Refused, match="selector|header"):
        stomp().subscribe(f"/topic/{name}", selector=selector)


def test_a_compressed_body_is_not_inflated_beyond_the_limit(program, queue):
    packer = zlib.compressobj()
    bomb = packer.compress(b"\x7f\0\0\0") + b"".join(packer.compress(bytes(MIB)) for _ in range(200)) + packer.flush()
    message = activemq.command.ActiveMQTextMessage()
    message.setContent(activemq.util.ByteSequence(bomb))
    message.setCompressed(True)
    with refused("MessageFormatException", "limits.body_bytes_max"):
        program.producer.send(queue, message)
