"""Workers that hang or fall silent, and clients that return before their old session has ended."""

import time

import pika.frame
import pytest
from pika.spec import Basic, Queue
from raw_client import RawClient
from support import PATIENCE_S, get, ready, refused, wait_for

TIMEOUT = {"x-consumer-timeout": 200}


def ignore(*_delivery):
    pass


def test_enforced_heartbeats_end_only_a_silent_connection(new_cluster):
    (node,) = new_cluster(config="amqp.enforce_heartbeats = true").nodes
    with node.connect(heartbeat=0) as without, node.connect(heartbeat=1) as beating, RawClient(node) as silent:
        channel = without.channel()
        channel.queue_declare("jobs", durable=True)
        channel.basic_publish("", "jobs", b"held")
        silent.open(heartbeat=1).call(Queue.Declare(queue="mine", exclusive=True), Queue.DeclareOk)
        began = time.monotonic()
        silent.call(Basic.Consume(queue="jobs"), Basic.ConsumeOk)
        silent.expect(Basic.Deliver)
        while frame := silent.read():
            assert isinstance(frame, pika.frame.Frame) and time.monotonic() - began < PATIENCE_S
            beating.process_data_events()
        assert time.monotonic() - began >= 2
        assert get(channel, "jobs")[0].redelivered
        beating.channel().queue_declare("mine", exclusive=True)
    assert "missed its heartbeats" in node.log()


# RabbitMQ looks only once a minute.
@pytest.mark.differs
@pytest.mark.parametrize(("of_queue", "of_consumer"), [(TIMEOUT, {}), ({"x-consumer-timeout": 2**40}, TIMEOUT)])
def test_a_consumer_timeout_closes_the_channel_and_requeues(connection, channel, of_queue, of_consumer):
    channel.queue_declare("jobs", durable=True, arguments={"x-queue-type": "quorum", **of_queue})
    channel.basic_publish("", "jobs", b"held")
    began = time.monotonic()
    deliveries = connection.channel().consume("jobs", arguments=of_consumer, inactivity_timeout=PATIENCE_S)
    with refused(406, "delivery acknowledgement on channel 2 timed out", "200 ms"):
        next(deliveries), next(deliveries)
    assert time.monotonic() - began >= 0.2
    assert get(channel, "jobs")[1].headers["x-delivery-count"] == 1


@pytest.mark.differs
def test_a_settled_delivery_does_not_time_out(channel):
    for queue, timeout in [("quick", 1_000), ("hung", 1_001)]:
        channel.queue_declare(queue, durable=True, arguments={"x-consumer-timeout": timeout})
        channel.basic_publish("", queue, b"")
    channel.basic_ack(get(channel, "quick", auto_ack=False)[0].delivery_tag)
    get(channel, "hung", auto_ack=False)
    with refused(406, "1001 ms"):
        wait_for(lambda: ready(channel, "hung") > 0)


@pytest.mark.differs
@pytest.mark.parametrize("timeout", [0, "60"])
def test_a_consumer_timeout_that_cannot_work_is_refused(connection, channel, timeout):
    arguments = {"x-consumer-timeout": timeout}
    with refused(406, "x-consumer-timeout"):
        connection.channel().queue_declare("jobs", arguments=arguments)
    channel.queue_declare("jobs")
    with refused(406, "x-consumer-timeout"):
        channel.basic_consume("jobs", ignore, arguments=arguments)


def test_the_refusal_of_a_second_consumer_has_the_words_that_spring_looks_for(connection, channel, vhost):
    channel.queue_declare("jobs", durable=True)
    channel.basic_consume("jobs", ignore, exclusive=True)
    with refused(403, f"queue 'jobs' in vhost '{vhost}' in exclusive use"):
        connection.channel().basic_consume("jobs", ignore)


def consume_alone(channel, **flags):
    channel.queue_declare("jobs", **flags)
    channel.basic_consume("jobs", ignore, exclusive=True)


def find_none(channel):
    with refused(404):
        ready(channel, "jobs")


# What a client has done at a node that then dies, and what it does at another.
RETURNS = {
    "exclusive consumer": (consume_alone, consume_alone),
    "auto-delete": (lambda channel: consume_alone(channel, auto_delete=True),) * 2,
    "if_unused": (consume_alone, lambda channel: channel.queue_delete("jobs", if_unused=True)),
    "passive declare": (lambda channel: channel.queue_declare("jobs", exclusive=True), find_none),
}


@pytest.mark.parametrize(
    "way", [way if way == "exclusive consumer" else pytest.param(way, marks=pytest.mark.slow) for way in RETURNS]
)
def test_a_client_does_not_collide_with_its_session_at_a_dead_node(new_cluster, way):
    before, after = RETURNS[way]
    cluster = new_cluster(3)
    node = cluster.follower()
    before(node.connect().channel())
    with next(other for other in cluster.nodes if other is not node).connect() as connection:
        channel = connection.channel()
        node.kill()
        after(channel)
        assert connection.is_open
