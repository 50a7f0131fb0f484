"""Filters, QoS and retained messages."""

import pytest
from paho.mqtt.client import MQTTv31, MQTTv311
from support import get

TOPICS = ["", "/a", "/a/b", "/a.b", "//b", "/*", "/a,b ", "/>/größe%2C"]


@pytest.mark.parametrize(
    "wanted, matched",
    [("/#", TOPICS), ("/+", ["/a", "/a.b", "/*", "/a,b "]), ("/+/b", ["/a/b", "//b"]), ("/*", ["/*"])],
)
def test_a_filter_gets_the_topics_that_match_it(device, name, wanted, matched):
    device.subscribe(name + wanted, f"end/{name}")
    for topic in TOPICS:
        device.publish(name + topic, topic)
    device.publish(f"end/{name}", "end")
    assert [device.receive().topic for _ in matched] == [name + topic for topic in matched]
    assert device.until("end") == []


def test_a_wildcard_at_the_start_does_not_match_a_dollar(device, name):
    device.subscribe(f"+/{name}")
    for level in "$app", "app":
        device.publish(f"{level}/{name}", level)
    assert device.until("app") == []


@pytest.mark.parametrize("version", [MQTTv31, MQTTv311], ids=["3.1", "3.1.1"])
@pytest.mark.parametrize("asked", [0, 1])
def test_a_delivery_has_the_lower_qos(connect, name, version, asked):
    device = connect(name, version=version)
    device.subscribe(name, qos=1 - asked)
    assert device.subscribe(name, qos=asked) == [asked]
    for qos in range(3):
        device.publish(name, bytes([qos]) * 200_000, qos)
        message = device.receive()
        assert (message.payload, message.qos) == (bytes([qos]) * 200_000, min(qos, asked))


def test_more_messages_than_may_be_in_flight_keep_their_order(device, connect, name):
    device.subscribe(name, qos=0)
    publisher, sent = connect(), [str(number) for number in range(700)]
    for payload in [*sent, "end"]:
        publisher.publish(name, payload, qos=0)
    assert device.until("end") == sent


def test_an_unsubscribe_ends_only_its_filter(device, name):
    device.subscribe(f"{name}/+", name)
    device.unsubscribe(f"{name}/+", "never/subscribed")
    device.publish(f"{name}/a", "late")
    device.publish(name, "end")
    assert device.until("end") == []


@pytest.mark.parametrize("ending", ["/+", "/a"])
def test_a_new_subscriber_gets_the_last_retained_message(device, connect, name, ending):
    for topic, payload in ("a", "old"), ("a", "new"), ("b", "deleted"), ("b", ""), ("a/deeper", "other"):
        device.publish(f"{name}/{topic}", payload, retain=True)
    subscriber = connect()
    subscriber.subscribe(name + ending)
    first = subscriber.receive()
    device.publish(f"{name}/a", "live", retain=True)
    messages = [(it.topic, it.payload, it.retain) for it in (first, subscriber.receive())]
    assert messages == [(f"{name}/a", b"new", True), (f"{name}/a", b"live", False)]


def test_messages_pass_to_and_from_other_protocols(cluster, device, name):
    device.subscribe(f"{name}/+")
    with cluster.follower().connect() as connection:
        channel = connection.channel()
        channel.queue_declare(name, durable=True)
        channel.queue_bind(name, "amq.topic", f"{name}.out")
        device.publish(f"{name}/out", "out")
        assert get(channel, name)[2] == device.receive().payload == b"out"
        channel.basic_publish("amq.topic", f"{name}.a+b", b"in")
    message = device.receive()
    assert (message.topic, message.payload) == (f"{name}/a%2Bb", b"in")
