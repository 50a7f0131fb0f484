"""STOMP 1.0 to 1.2."""

import contextlib
import socket
import time

import pytest
from jms import bytes_of, receive, to_queue
from stomping import VERSIONS, Refused
from support import PATIENCE_S

versions = pytest.mark.parametrize("version", VERSIONS)


@pytest.fixture
def to(name):
    return f"/queue/{name}"


@versions
def test_a_message_keeps_its_body_and_headers(stomp, to, version):
    client = stomp(version)
    headers = {"correlation-id": "7", "type": "order", "priority": "8", "reply-to": "/topic/replies", "region": "€"}
    if version != "1.0":
        headers["escaped"] = "a:b\nc"  # stomp.py escapes no names.
    client.send(to, "naïve", **headers)
    client.call("SEND", {"destination": to, "content-length": 3}, b"\0\xff\0")
    client.subscribe(to)
    text, binary = client.receive(), client.receive()
    assert (text.body.decode(), binary.body) == ("naïve", b"\0\xff\0")
    assert text.headers.items() >= {"destination": to, "subscription": "1", "persistent": "true", **headers}.items()
    assert ("content-length" in text.headers, binary.headers["content-length"]) == (False, "3")


@versions
@pytest.mark.parametrize(("ack", "left"), [("auto", []), ("client", ["c"]), ("client-individual", ["a", "c"])])
def test_each_mode_of_ack(stomp, to, version, ack, left):
    with stomp(version) as client:
        client.send(to, *"abc")
        client.subscribe(to, ack)
        frames = [client.receive() for _ in "abc"]
        if ack != "auto":
            client.settle(frames[1])
    client = stomp()
    client.send(to, "end")
    client.subscribe(to)
    frames = [client.receive() for _ in range(len(left) + 1)]
    assert [(one.body.decode(), "redelivered" in one.headers) for one in frames[:-1]] == [(one, True) for one in left]
    assert frames[-1].body == b"end"


def test_a_nack_makes_a_dead_letter(stomp, to, name):
    client = stomp()
    client.send(to, "poison", test=name)
    client.subscribe(to, "client-individual")
    client.settle(client.receive(), "NACK")
    client.subscribe("/queue/ActiveMQ.DLQ", id="dead", selector=f"test = '{name}'")
    dead = client.receive()
    assert (dead.body, dead.headers["original-destination"]) == (b"poison", to)


def test_the_prefetch_leaves_messages_for_others(stomp, to):
    slow, other = stomp(), stomp()
    slow.send(to, *"abc")
    slow.subscribe(to, "client", **{"activemq.prefetchSize": 1})
    assert slow.take(1) == ["a"]
    other.subscribe(to)
    assert other.take(2) == ["b", "c"]


def test_a_transaction_takes_effect_at_its_commit(stomp, to):
    client, observer = stomp(), stomp()
    client.send(to, "job")
    client.subscribe(to, "client-individual")
    job = client.receive()
    for end in "ABORT", "COMMIT":
        client.call("BEGIN", {"transaction": end})
        client.send(f"{to}.results", end, transaction=end)
        client.settle(job, transaction=end)
        assert observer.browse(f"{to}.results") == []
        client.call(end, {"transaction": end})
    client.close()
    assert (observer.browse(to), observer.browse(f"{to}.results")) == ([], ["COMMIT"])


@pytest.mark.parametrize("kind", ["queue", "topic"])
def test_a_selector_reads_numbers_in_headers(stomp, name, kind):
    client = stomp()
    client.subscribe(f"/{kind}/{name}", selector="total > 9")
    for total in "9", "10":
        client.send(f"/{kind}/{name}", total, total=total)
    assert client.take(1) == ["10"]


def test_a_durable_subscription(stomp, name):
    topic, login, durable = f"/topic/{name}", {"client-id": name}, {"activemq.subscriptionName": "billing"}
    with stomp(headers=login) as client:
        client.subscribe(topic, **durable)
    stomp().send(topic, "kept")
    client = stomp(headers=login)
    client.subscribe(topic, **durable)
    assert client.take(1) == ["kept"]
    client.call("UNSUBSCRIBE", {"id": "1"})
    client.send(topic, "dropped")
    client.call("UNSUBSCRIBE", {"id": "1", **durable})
    client.subscribe(topic, **durable)
    client.send(topic, "new")
    assert client.take(1) == ["new"]


def test_a_temporary_queue_belongs_to_its_connection(stomp, to):
    server, askers = stomp(), [stomp(), stomp()]
    server.subscribe(to)
    for number, asker in enumerate(askers):
        asker.subscribe("/temp-queue/replies")
        asker.send(to, str(number), **{"reply-to": "/temp-queue/replies"})
        request = server.receive()
        server.send(request.headers["reply-to"], request.body.decode())
    replies = [asker.receive() for asker in askers]
    assert [(one.body, one.headers["destination"]) for one in replies] == [
        (n, "/temp-queue/replies") for n in (b"0", b"1")
    ]


def test_jms_and_stomp_read_each_other(stomp, program, to, queue, name):
    client = stomp()
    client.send(to, "text", region="eu", **{"reply-to": "/temp-queue/replies"})
    client.call("SEND", {"destination": to, "content-length": 5}, b"bytes")
    text, binary = (receive(consumer) for consumer in [program.consumer(queue)] * 2)
    assert (text.getText(), text.getStringProperty("region"), bytes_of(binary)) == ("text", "eu", b"bytes")
    client.subscribe("/temp-queue/replies")
    program.send(text.getJMSReplyTo(), "pong", total=7, share=0.5, paid=True)
    reply = client.receive()
    assert (reply.body, *map(reply.headers.get, ["total", "share", "paid"])) == (b"pong", "7", "0.5", "true")
    client.send(f"{name}.bare", "a name without a prefix")
    assert len(program.drain(to_queue(f"{name}.bare"))) == 1


def test_heartbeats_come_and_a_silent_client_is_closed(node):
    with socket.create_connection((node.host, node.stomp_port), PATIENCE_S) as client:
        began, heard = time.monotonic(), b""
        client.sendall(b"CONNECT\naccept-version:1.2\nhost:any\nheart-beat:1000,100\n\n\0")
        with contextlib.suppress(ConnectionResetError):
            while more := client.recv(1024):
                heard += more
    assert time.monotonic() - began >= 1
    assert heard.startswith(b"CONNECTED") and b"\0\n\n" in heard


@pytest.mark.parametrize(
    ("command", "headers"),
    [
        ("SEND", {}),
        ("SUBSCRIBE", {"id": 1, "destination": "/queue/any", "selector": "a >"}),
        ("ACK", {"id": "unknown"}),
        ("COMMIT", {"transaction": "unknown"}),
    ],
)
def test_a_mistake_gets_an_error(stomp, command, headers):
    with pytest.raises(Refused):
        stomp().call(command, headers)


@pytest.mark.differs
def test_a_wrong_ack_fails_its_transaction(stomp, to):
    client = stomp()
    client.call("BEGIN", {"transaction": "work"})
    client.send(to, "result", transaction="work")
    for command, headers in ("ACK", {"id": "malformed"}), ("COMMIT", {}):
        with pytest.raises(Refused):
            client.call(command, {"transaction": "work", **headers})
    assert client.browse(to) == []
