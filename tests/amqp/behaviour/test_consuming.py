"""Prefetch, gets, acks, requeues, cancels and streams."""

import datetime

import pytest
from support import get, ready, refused, wait_for


@pytest.fixture
def fill(connection):
    """Declares a queue, and publishes the numbers from 0 in one transaction."""
    channel = connection.channel()
    channel.tx_select()

    def fill(count, queue="jobs", **arguments):
        channel.queue_declare(queue, durable=True, arguments=arguments)
        for number in range(count):
            channel.basic_publish("", queue, b"%d" % number)
        channel.tx_commit()

    return fill


def consume(channel, queue="jobs", ack=False, **options):
    """Starts a consumer. Returns the list to which it adds each `basic.deliver`, with the body as its `number`."""
    got = []

    def take(channel, method, properties, body):
        method.number, method.headers = int(body), properties.headers
        got.append(method)
        if ack:
            channel.basic_ack(method.delivery_tag)

    channel.basic_consume(queue, take, **options)
    return got


def numbers(got):
    return [delivery.number for delivery in got]


def test_a_prefetch_applies_to_each_consumer_that_starts_later(connection, channel, fill):
    fill(10)
    channel.basic_qos(prefetch_count=2)
    first = consume(channel)
    channel.basic_qos(prefetch_count=3)
    second = consume(channel)
    wait_for(lambda: (len(first), len(second)) == (2, 3), connection)
    assert ready(channel, "jobs") == 5
    channel.basic_ack(second[0].delivery_tag, multiple=True)
    wait_for(lambda: (len(first), len(second)) == (4, 4), connection)
    assert ready(channel, "jobs") == 2


def test_a_channels_prefetch_goes_to_the_queue_that_has_messages(connection, channel, fill):
    channel.basic_qos(prefetch_count=4, global_qos=True)
    fill(0, "idle")
    fill(0)
    idle, busy = consume(channel, "idle"), consume(channel)
    fill(10)
    wait_for(lambda: len(busy) == 4, connection)
    fill(10, "idle")
    assert (ready(channel, "jobs"), ready(channel, "idle"), idle) == (6, 10, [])


def test_a_channels_prefetch_of_one_serves_three_queues(connection, channel, fill):
    channel.basic_qos(prefetch_count=1, global_qos=True)
    for queue in "abc":
        fill(5, queue)
    consumers = [consume(channel, queue, ack=True) for queue in "abc"]
    wait_for(lambda: all(numbers(got) == [0, 1, 2, 3, 4] for got in consumers), connection)
    assert not any(delivery.redelivered for got in consumers for delivery in got)


@pytest.mark.parametrize("burst", [10, 100])
def test_idle_workers_share_a_burst_evenly(connection, fill, burst):
    fill(0)
    one, other = consume(connection.channel()), consume(connection.channel())
    fill(burst)
    wait_for(lambda: len(one) + len(other) == burst, connection)
    assert len(one) == len(other)


def test_a_get_counts_what_is_left_and_is_no_consumer(channel, fill):
    fill(2)
    assert [channel.basic_get("jobs", no_ack)[0].message_count for no_ack in [False, True]] == [1, 0]
    assert channel.basic_get("jobs") == (None, None, None)
    assert channel.queue_declare("jobs", passive=True).method.consumer_count == 0


def test_a_get_finds_a_queue_that_was_created_again(channel, fill):
    for _ in range(2):
        fill(1)
        tag = channel.basic_get("jobs")[0].delivery_tag
        channel.queue_delete("jobs")
        channel.basic_ack(tag)
    with refused(404, "jobs"):
        channel.basic_get("jobs")


REQUEUES = {
    "nack": lambda channel: channel.basic_nack(2, multiple=True),
    "reject": lambda channel: [channel.basic_reject(tag) for tag in [2, 1]],
    "recover": lambda channel: channel.basic_recover(requeue=True),
    "channel.close": lambda channel: channel.close(),
    "connection.close": lambda channel: channel.connection.close(),
}


@pytest.mark.parametrize("way", REQUEUES)
def test_a_requeued_message_keeps_its_place_and_is_marked(connect, channel, fill, way):
    fill(3)
    worker = connect().channel()
    assert not any(worker.basic_get("jobs")[0].redelivered for _ in range(2))
    REQUEUES[way](worker)
    wait_for(lambda: ready(channel, "jobs") == 3)
    again = [get(channel, "jobs") for _ in range(3)]
    assert [(body, method.redelivered) for method, _, body in again] == [(b"0", True), (b"1", True), (b"2", False)]


def test_a_second_ack_closes_the_channel(connection, channel, fill):
    fill(1)
    channel.basic_get("jobs")
    channel.basic_ack(1)
    with refused(406, "unknown delivery tag 1"):
        channel.basic_ack(1)
        wait_for(lambda: channel.is_closed, connection)
    assert ready(connection.channel(), "jobs") == 0


def test_a_cancelled_consumer_keeps_its_deliveries(connection, channel, fill):
    fill(3)
    channel.basic_qos(prefetch_count=2)
    got = consume(channel, consumer_tag="mine")
    wait_for(lambda: len(got) == 2, connection)
    channel.basic_cancel("mine")
    channel.basic_ack(1)
    declared = channel.queue_declare("jobs", passive=True).method
    assert (declared.consumer_count, declared.message_count) == (0, 1)
    channel.close()
    again = consume(connection.channel())
    wait_for(lambda: sorted(numbers(again)) == [1, 2], connection)


def test_deleting_a_queue_cancels_its_consumers(connection, channel, fill):
    fill(1)
    cancelled = []
    channel.add_on_cancel_callback(lambda frame: cancelled.append(frame.method.consumer_tag))
    consume(channel, ack=True, consumer_tag="mine")
    connection.channel().queue_delete("jobs")
    wait_for(lambda: cancelled == ["mine"], connection)
    assert channel.is_open


@pytest.mark.parametrize("first", [True, False])
def test_an_exclusive_consumer_is_the_only_one(connection, channel, fill, first):
    fill(0)
    consume(channel, exclusive=first)
    with refused(403, "jobs"):
        consume(connection.channel(), exclusive=not first)


def test_a_consumer_with_priority_is_served_first(connection, channel, fill):
    fill(0)
    channel.basic_qos(prefetch_count=2)
    low, high = consume(channel), consume(channel, arguments={"x-priority": 10})
    fill(3)
    wait_for(lambda: (numbers(high), numbers(low)) == ([0, 1], [2]), connection)


@pytest.mark.differs
@pytest.mark.parametrize(
    ("start", "first"),
    [("first", 0), ("last", 4), ("next", 5), (2, 2), (99, 5), ("1h", 0), (datetime.datetime(2020, 1, 1), 0)],
)
def test_a_stream_is_read_from_its_offset(connection, channel, fill, start, first):
    stream = {"x-queue-type": "stream"}
    fill(5, **stream)
    channel.basic_qos(prefetch_count=2)
    got = consume(channel, ack=True, arguments={"x-stream-offset": start})
    fill(1, **stream)
    wait_for(lambda: [one.headers["x-stream-offset"] for one in got] == list(range(first, 6)), connection)
