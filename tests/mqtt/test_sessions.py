"""Persistent sessions, client ids, wills, and QoS 2."""

import pytest
from raw import packet, text
from support import wait_for


def test_a_persistent_session_collects_until_a_clean_one_ends_it(connect, device, name):
    first = connect(name, False)
    first.subscribe(name)
    first.close()
    device.publish(name, "while away")
    second = connect(name, False)
    assert (first.had_session, second.had_session, second.receive().payload) == (False, True, b"while away")
    second.close()
    connect(name, True).close()
    assert not connect(name, False).had_session


def test_a_resumed_session_knows_its_filters_and_their_qos(connect, name):
    first = connect(name, False)
    first.subscribe(f"{name}/low/#", qos=0)
    first.subscribe(f"{name}/ended/#")
    first.close()
    second = connect(name, False)
    second.unsubscribe(f"{name}/ended/#")
    for level in "ended", "low":
        second.publish(f"{name}/{level}", level)
    message = second.receive()
    assert (message.payload, message.qos) == (b"low", 0)


def test_a_second_connection_ends_the_first_and_gets_what_that_has_not_acknowledged(connect, device, name):
    first = connect(name, False, manual_ack=True)
    first.subscribe(name)
    for payload in "one", "two", "three":
        device.publish(name, payload)
    sent = [first.receive() for _ in range(3)]
    first.paho.ack(sent[0].mid, 1)
    first.subscribe(f"{name}/sync")
    second = connect(name, False)
    with pytest.raises(ConnectionError):
        first.answer()
    again = [(it.payload, it.mid, it.dup) for it in (second.receive(), second.receive())]
    assert again == [(it.payload, it.mid, True) for it in sent[1:]]


def test_a_will_is_published_unless_its_client_says_goodbye(connect, raw, device, name):
    device.subscribe(f"{name}/+")
    connect(will=(f"{name}/polite", "gone")).close()
    raw(will=f"{name}/broken").close()
    assert device.receive().topic == f"{name}/broken"
    raw(will=f"{name}/silent", alive_s=1)
    assert device.receive().topic == f"{name}/silent"


def test_the_will_of_a_connection_comes_before_the_messages_of_the_one_that_takes_over(connect, device, name):
    device.subscribe(name)
    connect(name, will=(name, "offline", 1, True))
    second = connect(name, will=(name, "offline again", 1, True))
    second.publish(name, "online", retain=True)
    second.close()
    connect(name).publish(name, "end")
    assert device.until("end") == ["offline", "online"]
    device.subscribe(name)
    assert device.receive().payload == b"online"


def test_the_wills_of_a_killed_node_are_published_once(new_cluster, connect):
    cluster = new_cluster(3)
    cluster.cli("policy", "set", "short", "^mqtt", "--max-messages=1", "--overflow=drop-head", "--yes")
    killed, port = cluster.follower(), cluster.leader().mqtt_port
    watcher = connect(at=port)
    watcher.subscribe("status/+")
    connect("spared", at=port, will=("status/spared", "spared", 1))
    for name in "lost", "back", "":
        connect(name, at=killed.mqtt_port, will=(f"status/{name}", f"offline {name}", 1, True))
    killed.kill()
    connect("back", at=port).publish("status/back", "online", retain=True)
    received = [watcher.receive().payload.decode() for _ in range(4)]
    assert sorted(received) == ["offline ", "offline back", "offline lost", "online"]
    assert received.index("offline back") < received.index("online")
    with cluster.client() as observer:
        wait_for(lambda: observer.stats("mqtt/wills/$state").ready == 1)
    watcher.publish("status/end", "end")
    assert watcher.until("end") == []
    watcher.subscribe("status/back", "status/lost")
    assert [watcher.receive().payload for _ in range(2)] == [b"online", b"offline lost"]


def test_a_message_of_qos_2_is_stored_once_however_often_its_steps_are_repeated(raw, device, name):
    device.subscribe(name)
    body, release = text(name) + b"\x00\x07once", packet(0x62, b"\x00\x07")
    for request, answer in (packet(0x34, body), 0x50), (packet(0x3C, body), 0x50), (release, 0x70), (release, 0x70):
        client = raw(name, clean=False)
        assert client.call(request) == packet(answer, b"\x00\x07")
        client.close()
    device.publish(name, "end")
    assert device.until("end") == ["once"]


def test_a_persistent_subscriber_misses_nothing_while_its_node_is_killed(new_cluster, connect):
    cluster = new_cluster(3)
    leader, follower = cluster.leader(), cluster.follower()
    first, publisher = connect("meter", False, at=leader.mqtt_port, manual_ack=True), connect(at=follower.mqtt_port)
    first.subscribe("readings")
    sent = [str(number) for number in range(40)]
    for payload in sent[:20]:
        publisher.publish("readings", payload)
    first.receive()
    leader.kill()
    cluster.leader()
    publisher = connect(at=follower.mqtt_port)
    for payload in [*sent[20:], "end"]:
        publisher.publish("readings", payload)
    assert connect("meter", False, at=follower.mqtt_port).until("end") == sent


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_a_thousand_subscribers_get_every_message(cluster, raw, device, name):
    subscribers = [raw(f"{name}-{number}", at=cluster.nodes[number % 3].mqtt_port) for number in range(1000)]
    for one in subscribers:
        assert one.call(packet(0x82, b"\x00\x01" + text(name) + b"\x01")) == packet(0x90, b"\x00\x01\x01")
    for number in range(10):
        device.publish(name, str(number))
        assert all(one.call(b"").endswith(str(number).encode()) for one in subscribers)
