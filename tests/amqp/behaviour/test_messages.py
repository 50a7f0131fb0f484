"""A message keeps its properties and headers between AMQP clients, and on its way to a gRPC client and back."""

import json
import os
import subprocess
import sys
from datetime import datetime, timezone
from decimal import Decimal
from pathlib import Path

import pytest
import ticketrail
from pika import BasicProperties
from support import get, ready, refused, wait_for
from ticketrail.v1.message_pb2 import ExtraProperties, Message, Properties

FIXTURES = Path(__file__).parents[2] / "fixtures"
TEXTS = ["content_type", "content_encoding", "correlation_id", "reply_to", "message_id", "type", "app_id", "cluster_id"]
HEADERS = {
    "text": "café",
    "small": -7,
    "large": 1 << 40,
    "flag": False,
    "bytes": b"\x00\xff",
    "decimal": Decimal("3.14"),
    "time": datetime(2027, 1, 2, tzinfo=timezone.utc),
    "array": [1, "two", None],
    "table": {"inner": {"empty": []}},
    "null": None,
}
FULL = BasicProperties(
    **{name: f"my {name}" for name in TEXTS},
    headers=HEADERS,
    delivery_mode=1,
    priority=3,
    expiration="600000",
    timestamp=1_800_000_000_000,
    user_id="guest",
)
SAMPLES = [
    FULL,
    BasicProperties(),
    BasicProperties(**dict.fromkeys(TEXTS, ""), headers={}, priority=0, timestamp=0),
    BasicProperties(correlation_id=b"\xff\x00", delivery_mode=2, priority=255, expiration=str(1000 << 27)),
    BasicProperties(headers={"k" * 255: "v" * 50_000} | {str(number): number for number in range(1023)}),
]


@pytest.fixture
def channel(channel):
    channel.confirm_delivery()
    channel.queue_declare("q", durable=True)
    return channel


def encoded(properties):
    return b"".join(properties.encode())


@pytest.mark.differs  # RabbitMQ sorts the headers.
def test_properties_and_headers_arrive_unchanged(channel):
    for sent in SAMPLES:
        channel.basic_publish("", "q", b"body", sent)
        assert encoded(get(channel, "q")[1]) == encoded(sent)


def test_a_message_goes_to_a_grpc_client_and_back(channel, client):
    for sent in SAMPLES:
        channel.basic_publish("", "q", b"body", sent)
        [message] = client.receive("q", wait=10)
        message.ack()
        client.publish("q", message.delivery.message)
        assert encoded(get(channel, "q")[1]) == encoded(sent)


def test_a_grpc_client_reads_every_header_and_can_publish_it_without_its_label(channel, client):
    channel.basic_publish("", "q", b"body", FULL)
    [message] = client.receive("q", wait=10)
    assert (message.content_type, message.extra.message_id, message.priority) == ("my content_type", "my message_id", 7)
    nested = ["decimal", "array", "table", "null"]
    assert all(isinstance(message.headers[key], bytes) for key in nested)
    assert message.headers | {key: HEADERS[key] for key in nested} == HEADERS
    client.publish("q", message.body, headers=message.headers)
    assert list(get(channel, "q")[1].headers) == list(HEADERS)


def test_the_library_of_release_0_3_0_reads_every_header_and_publishes_again(channel, cluster, vhost, tmp_path):
    subprocess.run(["tar", "-xf", FIXTURES / "0.3.0/python.tar.gz", "-C", tmp_path], check=True)
    program = f"""
import ticketrail
with ticketrail.Cluster({cluster.endpoints!r}, namespace={vhost!r}) as client:
    [message] = client.receive("q", wait=10)
    assert not hasattr(message, "extra") and None not in message.headers.values()
    client.publish("q", message.delivery.message)
    message.ack()
"""
    channel.basic_publish("", "q", b"body", FULL)
    environment = os.environ | {"PYTHONPATH": str(tmp_path / "clients/python/src")}
    subprocess.run([sys.executable, "-c", program], env=environment, check=True, timeout=60)
    assert encoded(get(channel, "q")[1]) == encoded(FULL)


def test_headers_larger_than_a_frame_are_delivered(channel, client):
    headers = {"large": "x" * 200_000}
    client.publish("q", b"body", headers=headers)
    assert get(channel, "q")[1].headers == headers


def test_an_amqp_client_reads_what_a_grpc_client_set(channel, client):
    client.publish("q", {"order": 7}, headers={"table": 7}, priority=9, ttl=60, group_key="ada", deduplication_id="7")
    headers = {"table": 7, "x-group-key": "ada", "x-deduplication-id": "7", "x-deduplication-delivered": "7"}
    expected = BasicProperties("application/json", headers=headers, delivery_mode=2, priority=5, expiration="60000")
    assert vars(get(channel, "q")[1]) == vars(expected)


def test_the_command_line_shows_the_properties(channel, cli):
    channel.basic_publish("", "q", b"body", FULL)
    assert json.loads(cli("queue", "peek", "q", "--output", "json").stdout)["extra"]["app_id"] == "my app_id"
    assert "app id: my app_id" in cli("receive", "q").stdout


def test_the_command_line_shows_tables_and_lists_briefly(channel, cli):
    channel.basic_publish("", "q", b"", BasicProperties(headers={"a": [1], "b": {"c": 1}}))
    shown = cli("queue", "peek", "q").stdout
    assert "a=(AMQP list, " in shown
    assert "b=(AMQP table, " in shown


def test_only_an_administrator_publishes_in_the_name_of_another_user(new_cluster, tmp_path):
    cluster = new_cluster()
    cluster.cli("queue", "create", "q")
    token = tmp_path / "token"
    cluster.cli("user", "create", "ada", "--write-token", str(token))
    cluster.cli("user", "allow", "ada", "publish", "q")

    def signed(user):
        return Message(properties=Properties(extra=ExtraProperties(user_id=user)))

    with cluster.client(token=token.read_text().strip()) as ada, cluster.client() as administrator:
        ada.publish("q", signed("ada"))
        administrator.publish("q", signed("ada"))
        with pytest.raises(ticketrail.Error, match="user_id"):
            ada.publish("q", signed("grace"))


@pytest.mark.parametrize(("arguments", "order"), [({}, b"abcde"), ({"x-max-priority": 5}, b"decab")])
def test_priorities_count_within_the_range_of_the_queue(channel, arguments, order):
    channel.queue_declare("ranked", arguments=arguments)
    for body, priority in zip("abcde", [None, 0, 1, 5, 200], strict=True):
        channel.basic_publish("", "ranked", body, BasicProperties(priority=priority))
    assert b"".join(get(channel, "ranked")[2] for _ in order) == order


def test_with_an_expiration_of_0_only_a_waiting_consumer_gets_the_message(connection, channel):
    channel.basic_publish("", "q", b"early", BasicProperties(expiration="0"))
    wait_for(lambda: ready(channel, "q") == 0)
    got = []
    channel.basic_consume("q", lambda _channel, _method, properties, body: got.append((properties.expiration, body)))
    channel.basic_publish("", "q", b"awaited", BasicProperties(expiration="0"))
    assert wait_for(lambda: got, connection) == [("0", b"awaited")]


@pytest.mark.parametrize("expiration", ["", "soon", "-1", "1.5"])
def test_an_invalid_expiration_is_refused(channel, expiration):
    with refused(406, f"invalid expiration '{expiration}'"):
        channel.basic_publish("", "q", b"", BasicProperties(expiration=expiration))


@pytest.mark.differs
@pytest.mark.parametrize("header", ["x-group-key", "x-deduplication-id"])
def test_a_header_that_cannot_take_effect_is_refused_by_name(channel, header):
    with refused(406, f"`{header}`"):
        channel.basic_publish("", "q", b"", BasicProperties(headers={header: ["other"]}))


@pytest.mark.differs
def test_the_refusal_of_a_large_body_names_the_setting(channel):
    channel.basic_publish("", "q", bytes(1 << 20), FULL)
    with refused(406, "body_bytes_max"):
        channel.basic_publish("", "q", bytes((1 << 20) + 1))


@pytest.mark.differs
def test_messages_with_one_group_key_come_one_at_a_time(channel):
    for body, key in [(b"first", "ada"), (b"second", "ada"), (b"other", 7)]:
        channel.basic_publish("", "q", body, BasicProperties(headers={"x-group-key": key}))
    first, _, _ = get(channel, "q", auto_ack=False)
    assert get(channel, "q")[2] == b"other"
    channel.basic_ack(first.delivery_tag)
    assert get(channel, "q")[2] == b"second"


@pytest.mark.differs
def test_a_duplicate_is_confirmed_and_not_stored(channel):
    for identifier in "aab":
        channel.basic_publish("", "q", b"", BasicProperties(headers={"x-deduplication-id": identifier}))
    assert ready(channel, "q") == 2


def test_a_requeued_message_is_marked_but_not_counted_without_a_delivery_limit(channel, connection):
    channel.basic_publish("", "q", b"")
    with connection.channel() as closing:
        assert not get(closing, "q", auto_ack=False)[0].redelivered
    method, properties, _ = get(channel, "q")
    assert (method.redelivered, properties.headers) == (True, None)
