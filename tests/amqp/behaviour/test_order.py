"""Which message and which consumer come next."""

import pytest
from pika import BasicProperties
from pika.spec import Basic
from raw_client import RawClient
from support import get, ready, wait_for

QUORUM = {"x-queue-type": "quorum"}


@pytest.fixture
def channel(channel):
    channel.confirm_delivery()
    return channel


def test_a_quorum_queue_has_two_priorities(channel):
    channel.queue_declare("jobs", durable=True, arguments=QUORUM)
    for body, priority in zip("abcdef", [0, 4, 5, None, 2, 200], strict=True):
        channel.basic_publish("", "jobs", body, BasicProperties(priority=priority))
    assert b"".join(get(channel, "jobs")[2] for _ in range(6)) == b"cfabde"


@pytest.mark.parametrize(("kind", "next_one"), [("quorum", "high"), ("classic", "low")])
def test_a_higher_priority_becomes_the_active_consumer_of_a_quorum_queue(connection, channel, kind, next_one):
    got = []

    def consume(tag, priority):
        channel.basic_consume(
            "jobs", lambda _, method, *__: got.append(method), consumer_tag=tag, arguments={"x-priority": priority}
        )

    channel.queue_declare("jobs", durable=True, arguments={"x-queue-type": kind, "x-single-active-consumer": True})
    channel.basic_qos(prefetch_count=1)
    consume("low", 0)
    for body in "ab":
        channel.basic_publish("", "jobs", body)
    wait_for(lambda: got, connection)
    consume("high", 1)
    assert ready(channel, "jobs") == 1
    channel.basic_ack(got[0].delivery_tag)
    wait_for(lambda: len(got) == 2, connection)
    assert [one.consumer_tag for one in got] == ["low", next_one]


@pytest.mark.parametrize(("arguments", "breaks"), [(QUORUM | {"x-delivery-limit": 1}, 1), ({}, 6)])
def test_a_message_keeps_its_place_when_its_workers_crash(node, vhost, channel, arguments, breaks):
    channel.queue_declare("jobs", durable=True, arguments=arguments)
    for body in "abc":
        channel.basic_publish("", "jobs", body)
    for _ in range(breaks):
        with RawClient(node) as worker:
            worker.open(vhost).call(Basic.Get(queue="jobs"), Basic.GetOk)
        wait_for(lambda: ready(channel, "jobs") == 3)
    again = [get(channel, "jobs") for _ in range(3)]
    assert [(body, method.redelivered) for method, _, body in again] == [(b"a", True), (b"b", False), (b"c", False)]
