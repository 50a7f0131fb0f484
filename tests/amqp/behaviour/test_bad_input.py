"""Broken clients get the right code and cost little memory, and other clients notice nothing."""

import contextlib
import random
import socket
import struct

import pytest
from pika import spec
from pika.spec import Basic, Channel, Connection, Queue
from raw_client import (
    CHANNELS_MAX,
    FRAME_BYTES_MAX,
    FRAME_HEAD,
    GREETING,
    RawClient,
    body,
    frame,
    header,
    method,
    publish,
)
from support import get, ready

PUBLISH = method(Basic.Publish(routing_key="jobs"))
QOS = method(Basic.Qos())
FULL_BODY_FRAME = body(bytes(FRAME_BYTES_MAX - 8))
GROWTH_MAX = 48 << 20


def sized(data):
    return struct.pack(">I", len(data)) + data


def payload(encoded):
    return encoded[FRAME_HEAD.size : -1]


def nested(tag, key, depth=10_000):
    """A table with tables or arrays inside each other."""
    value = b"V"
    for _ in range(depth):
        value = tag + sized(key + value)
    return b"\x01k" + value


def declare_with(arguments):
    return frame(spec.FRAME_METHOD, 1, payload(method(Queue.Declare(queue="jobs")))[:-4] + arguments)


@pytest.fixture(autouse=True)
def bystander(channel):
    """Another client holds a message during the test, and finds the queue as it left it."""
    channel.queue_declare("jobs")
    channel.basic_publish("", "jobs", b"held")
    held, _, _ = get(channel, "jobs", auto_ack=False)
    yield
    channel.basic_ack(held.delivery_tag)
    assert ready(channel, "jobs") == 0


@pytest.fixture
def raw(node, vhost):
    with RawClient(node) as raw:
        yield raw.open(vhost)


VIOLATIONS = {
    "a frame of 4 GiB": (501, FRAME_HEAD.pack(spec.FRAME_METHOD, 1, 0xFFFF_FFFF)),
    "a frame over frame_max": (501, PUBLISH + header(1 << 20) + body(bytes(FRAME_BYTES_MAX + 1))),
    "a wrong frame end": (501, QOS[:-1] + b"\x00"),
    "an unknown frame type": (501, frame(9, 1, b"")),
    "a method that is cut off": (501, frame(spec.FRAME_METHOD, 1, payload(QOS)[:-2])),
    "bytes behind a method": (501, frame(spec.FRAME_METHOD, 1, payload(QOS) + b"more")),
    "a table longer than its frame": (501, declare_with(b"\xff\xff\xff\xff")),
    "an unknown type in a table": (501, declare_with(sized(b"\x01k?"))),
    "tables within arguments": (501, declare_with(sized(nested(b"F", b"\x01k")))),
    "arrays within headers": (501, PUBLISH + header(0, nested(b"A", b""))),
    "a body longer than announced": (501, PUBLISH + header(2) + body(b"four")),
    "a second open of a channel": (504, method(Channel.Open())),
    "a channel that is not open": (504, method(Basic.Qos(), 2)),
    "a header without a method": (505, header(4)),
    "a body without a header": (505, PUBLISH + body(b"four")),
    "a method inside a message": (505, PUBLISH + header(4) + QOS),
    "a heartbeat on a channel": (505, frame(spec.FRAME_HEARTBEAT, 1, b"")),
    "an unknown class": (540, frame(spec.FRAME_METHOD, 1, struct.pack(">HH", 999, 10))),
    "an unknown method": (540, frame(spec.FRAME_METHOD, 1, struct.pack(">HH", Basic.INDEX, 999))),
}


@pytest.mark.differs
def test_a_violation_of_the_protocol_closes_the_connection_with_its_code(node, vhost, subtests):
    for name, (code, data) in VIOLATIONS.items():
        with subtests.test(name), RawClient(node) as raw:
            raw.open(vhost).send(data)
            close = raw.expect(Connection.Close)
            assert close.reply_code == code, close.reply_text


def test_more_channels_than_channel_max_get_530(raw):
    raw.send(b"".join(method(Channel.Open(), number) for number in range(2, CHANNELS_MAX + 1)))
    for _ in range(CHANNELS_MAX - 1):
        raw.expect(Channel.OpenOk)
    assert raw.call(Channel.Open(), Connection.Close, CHANNELS_MAX + 1).reply_code == 530


@pytest.mark.parametrize("greeting", [b"AMQP\x01\x01\x08\x00", b"GET / HT"])
@pytest.mark.differs  # RabbitMQ resets the connection.
def test_another_protocol_is_answered_with_the_supported_one(node, greeting):
    with RawClient(node) as raw:
        raw.send(greeting)
        assert raw.input.read() == GREETING


@pytest.mark.differs  # RabbitMQ checks the secret.
def test_an_anonymous_client_may_update_its_secret_twice_without_waiting(raw):
    raw.send(2 * method(Connection.UpdateSecret("new", "renewal"), 0) + method(Channel.Open(), 2))
    for answer in Connection.UpdateSecretOk, Connection.UpdateSecretOk, Channel.OpenOk:
        raw.expect(answer)


def test_a_message_may_arrive_byte_by_byte(raw, channel):
    for byte in publish("jobs", b"torn"):
        raw.send(bytes([byte]))
    assert get(channel, "jobs")[2] == b"torn"


@pytest.mark.differs  # RabbitMQ resets the connection.
def test_a_message_that_is_cut_off_is_not_stored(node, vhost, channel):
    whole = publish("jobs", b"torn")
    for end in [3, len(PUBLISH), len(PUBLISH + header(4)), len(whole) - 1]:
        with RawClient(node) as raw:
            raw.open(vhost).send(whole[:end])
            raw.socket.shutdown(socket.SHUT_WR)
            assert raw.read() is None
    assert ready(channel, "jobs") == 0


def test_a_closed_channel_drops_what_follows_and_can_be_opened_again(raw):
    assert raw.call(Queue.Declare(queue="missing", passive=True), Channel.Close).reply_code == 404
    raw.send((publish("jobs", b"late") + method(Queue.Delete(queue="jobs"))) * 100 + method(Channel.CloseOk()))
    raw.call(Channel.Open(), Channel.OpenOk)
    assert raw.call(Queue.Declare(queue="jobs", passive=True), Queue.DeclareOk).message_count == 0


@pytest.mark.differs
def test_an_endless_body_is_refused_at_its_header_and_not_kept(raw, node):
    before = node.resident_bytes()
    raw.send(PUBLISH + header(1 << 62))
    close = raw.expect(Channel.Close)
    assert close.reply_code == 406 and "body_bytes_max" in close.reply_text
    for _ in range(3 * GROWTH_MAX // FRAME_BYTES_MAX):
        raw.send(FULL_BODY_FRAME)
    raw.call(Channel.Open(), Channel.OpenOk, 2)
    assert node.resident_bytes() - before < GROWTH_MAX


@pytest.mark.differs
def test_wrong_passwords_get_403(new_cluster):
    cluster = new_cluster()
    cluster.cli("user", "create", "ada", "--password", input="correct horse battery")
    for response in ["\0ada\0wrong", "\0ada\0", "\0ada\0" + "x" * 2_000, "no separators"]:
        with RawClient(cluster.nodes[0]) as raw:
            raw.log_in(response)
            assert raw.expect(Connection.Close).reply_code == 403


@pytest.mark.differs
def test_nothing_is_served_before_the_login(node):
    with RawClient(node) as raw:
        raw.greet()
        assert raw.call(Connection.Open(), Connection.Close, 0).reply_code == 503


@pytest.mark.slow
@pytest.mark.differs
def test_a_client_that_reads_no_answers_is_no_longer_read(raw, node):
    before = node.resident_bytes()
    requests = method(Basic.Cancel("t" * 255)) * 100
    raw.socket.settimeout(3)
    with pytest.raises(TimeoutError):
        for _ in range(3 * GROWTH_MAX // len(requests)):
            raw.send(requests)
    assert node.resident_bytes() - before < GROWTH_MAX


@pytest.mark.slow
@pytest.mark.differs
def test_clients_that_stall_inside_large_bodies_hold_up_no_publisher(node, vhost, channel):
    before = node.resident_bytes()
    with contextlib.ExitStack() as stalled:
        for _ in range(300):
            stalled.enter_context(RawClient(node)).open(vhost).send(PUBLISH + header(1 << 20) + body(b"begun"))
        with RawClient(node) as raw:
            raw.open(vhost).call(spec.Confirm.Select(), spec.Confirm.SelectOk)
            raw.socket.settimeout(10)
            raw.send(publish("jobs", b"small"))
            raw.expect(Basic.Ack)
        assert node.resident_bytes() - before < GROWTH_MAX
    assert get(channel, "jobs")[2] == b"small"


@pytest.mark.slow
@pytest.mark.differs
def test_a_client_that_stalls_in_a_handshake_is_disconnected(node, raw):
    with RawClient(node) as silent, RawClient(node) as greeted:
        greeted.greet()
        raw.call(Channel.Open(), Connection.Close)
        for client in [raw, silent, greeted]:
            assert isinstance(client.read(), Connection.Close | None)
            assert client.read() is None


@pytest.mark.slow
def test_damaged_conversations_cause_no_internal_error(cluster, node, vhost):
    seed = random.randrange(1 << 32)
    print("seed", seed)
    dice = random.Random(seed)
    conversation = [
        method(Queue.Declare(queue="other", arguments={"x-max-length": 5, "list": [1, "a", {"b": None}]})),
        method(Queue.Bind(queue="other", exchange="amq.topic", routing_key="a.#")),
        publish("other", b"body"),
        method(Basic.Get(queue="other")),
        method(Basic.Nack(1)),
        QOS,
        method(Basic.Consume(queue="other")),
        method(Connection.Close(200, "", 0, 0), 0),
    ]
    for _ in range(300):
        damaged = bytearray(b"".join(conversation))
        damaged[dice.randrange(len(damaged))] = dice.randrange(256)
        with RawClient(node) as raw:
            raw.open(vhost).send(damaged)
            raw.socket.shutdown(socket.SHUT_WR)
            assert b"INTERNAL_ERROR" not in raw.input.read()
    assert "panicked" not in cluster.log()
