"""Bad input, logins and permissions. MQTT has no error but the end of the connection."""

import socket

import pytest
from raw import packet, text
from support import PATIENCE_S, Site, wait_for
from support.process import HOST

ID_REJECTED, NOT_AUTHORIZED = 133, 135  # paho's numbers
BAD = {
    "wildcard in a topic": packet(0x30, text("a/#")),
    "false length": packet(0x30, b"\xff\xffa"),
    "endless length": b"\x30\xff\xff\xff\xff\x01",
    "no UTF-8": packet(0x30, b"\x00\x01\xff"),
    "QoS 3": packet(0x36, text("a") + b"\x00\x01"),
    "no filter": packet(0x82, b"\x00\x01"),
    "second connect": packet(0x10, text("MQTT") + b"\x04\x02\x00\x00" + text("a")),
}


@pytest.mark.parametrize("bad", BAD.values(), ids=BAD)
def test_a_bad_packet_ends_only_its_connection(raw, device, name, bad):
    assert raw().call(bad) == b""
    device.publish(name, "still served")


@pytest.mark.differs
def test_a_huge_packet_is_refused_before_it_has_arrived(raw):
    assert raw().call(b"\x30\xff\xff\xff\x7f") == b""


@pytest.mark.differs
def test_mqtt_5_is_refused_by_its_version(port):
    with socket.create_connection((HOST, port), PATIENCE_S) as client:
        client.sendall(packet(0x10, text("MQTT") + b"\x05\x02\x00\x00\x00" + text("a")))
        assert client.makefile("rb").read() == packet(0x20, b"\x00\x01")


@pytest.mark.differs
def test_a_shared_subscription_is_refused(device, name):
    assert device.subscribe(f"$share/workers/{name}", name, qos=2) == [0x80, 1]


def test_a_publisher_waits_at_a_full_queue(cluster, connect, device, name):
    first = connect(name, False)
    first.subscribe(name)
    first.close()
    cluster.cli("queue", "update", f"subscription:{name}:mqtt", "--max-messages=1", "--yes")
    device.publish(name, "one")
    waiting = device.paho.publish(name, "two", 1)
    refused = 'client_messages_total{protocol="mqtt",result="refused"}'
    wait_for(lambda: sum(node.metric(refused) for node in cluster.nodes))
    assert not waiting.is_published()
    assert connect(name, False).until("two") == ["one"]


def test_a_full_queue_keeps_a_will_from_nobody_else(cluster, connect, raw, device, name):
    connect(name, False, manual_ack=True).subscribe(name)
    cluster.cli("queue", "update", f"subscription:{name}:mqtt", "--max-messages=1", "--yes")
    device.publish(name, "one")
    device.subscribe(name)
    raw(will=name).close()
    assert device.receive().payload == b"gone"


def test_a_subscriber_gets_more_retained_messages_than_its_queue_holds(cluster, connect, device, name):
    for number in "123":
        device.publish(f"{name}/{number}", number, retain=True)
    subscriber = connect(name, False)
    cluster.cli("queue", "update", f"subscription:{name}:mqtt", "--max-messages=1", "--yes")
    subscriber.subscribe(f"{name}/+")
    assert subscriber.until("3") == ["1", "2"]


@pytest.mark.parametrize("options", [{"qos": 1, "retain": True}, {"qos": 2}], ids=["retained", "qos-2"])
def test_at_a_full_quota_a_publisher_waits_and_a_subscriber_with_a_will_makes_room(new_cluster, connect, options):
    cluster = new_cluster()
    (node,) = cluster.nodes
    first, publisher = connect("screen", False, at=node.mqtt_port), connect("sensor", False, at=node.mqtt_port)
    first.subscribe("a")
    first.close()
    publisher.publish("a", large := "x" * 10_000)
    cluster.cli("namespace", "quota", "default", "--max-bytes=9000")
    publisher.paho.publish("a", "waiting", **options)
    wait_for(lambda: node.metric('quota_refusals_total{namespace="default"}') > 1)
    assert connect("screen", False, at=node.mqtt_port, will=("b", "gone")).until("waiting") == [large]
    assert publisher.answer()


def test_a_client_that_has_filled_its_own_queue_can_still_acknowledge_and_ping(cluster, raw, name):
    client = raw(name, clean=False)
    client.call(packet(0x82, b"\x00\x01" + text(name) + b"\x01"))
    cluster.cli("queue", "update", f"subscription:{name}:mqtt", "--max-messages=1", "--yes")
    publish = packet(0x32, text(name) + b"\x00\x09")
    delivery = min(client.call(publish), client.call(b""))
    assert client.call(publish + packet(0xC0)) == packet(0xD0)
    assert packet(0x40, b"\x00\x09") in (client.call(packet(0x40, delivery[-2:])), client.call(b""))


@pytest.mark.differs
def test_a_user_can_do_only_what_it_may(tmp_path, connect):
    with Site(tmp_path, activemq=True) as site:
        site.require_login()
        tokens = {user: site.cli("user", "create", user) for user in ("sensor", "screen")}
        site.cli("user", "allow", "sensor", "publish", "amq.topic")
        site.cli("user", "allow", "screen", "consume", "amq.topic")

        def log_in(user, token="", **more):
            login = user, token or tokens[user]
            return connect(f"{user}-1", at=site.node.mqtt_port, ca=site.ca, login=login, **more)

        assert log_in("sensor", "wrong").code == NOT_AUTHORIZED
        assert log_in("screen", will=("a", "forged")).code == NOT_AUTHORIZED
        sensor, screen = log_in("sensor"), log_in("screen")
        assert log_in("sensor", tokens["screen"]).code == ID_REJECTED
        sensor.publish("a", "allowed", retain=True)
        assert (sensor.subscribe("a"), screen.subscribe("a"), screen.receive().payload) == ([0x80], [1], b"allowed")
        with pytest.raises(ConnectionError):
            screen.publish("a", "forged", retain=True)
        screen = log_in("screen")
        screen.subscribe("a")
        assert screen.receive().payload == b"allowed"
        site.cli("user", "delete", "screen", "--yes")
        with pytest.raises(ConnectionError):
            screen.answer()
