"""Confirms, returned messages, transactions and direct reply-to."""

import asyncio

import aio_pika
import pika
import pytest
from support import get, ready, refused, wait_for

REPLY_TO = "amq.rabbitmq.reply-to"


@pytest.fixture(autouse=True)
def jobs(channel):
    channel.queue_declare("jobs")


def test_a_close_waits_for_messages_without_confirms_which_keep_their_order(connect, channel):
    bodies = [b"%d" % number for number in range(3000)]
    with connect() as producer:
        sending = producer.channel()
        for body in bodies:
            sending.basic_publish("", "jobs", body)
    assert ready(channel, "jobs") == len(bodies)
    deliveries = channel.consume("jobs", auto_ack=True)
    assert [next(deliveries)[2] for _ in bodies] == bodies


@pytest.mark.parametrize("size", [0, 8184, 8185, 1 << 20])
def test_a_body_arrives_whole_in_any_number_of_frames(connect, size):
    channel = connect(frame_max=8192).channel()
    body = (bytes(range(251)) * 4200)[:size]
    channel.basic_publish("", "jobs", body)
    assert get(channel, "jobs")[2] == body


@pytest.mark.parametrize("exchange", ["", "amq.direct"])
def test_a_message_without_a_queue_is_confirmed_and_returned_if_mandatory(channel, exchange):
    channel.confirm_delivery()
    channel.basic_publish(exchange, "nowhere", b"dropped")
    with pytest.raises(pika.exceptions.UnroutableError) as error:
        channel.basic_publish(exchange, "nowhere", b"back", pika.BasicProperties(app_id="shop"), mandatory=True)
    [returned] = error.value.messages
    assert (returned.method.reply_code, returned.properties.app_id, returned.body) == (312, "shop", b"back")


def test_each_message_of_a_burst_gets_its_own_answer(channel, url):
    channel.queue_declare("small", arguments={"x-max-length": 2, "x-overflow": "reject-publish"})

    async def burst():
        async with await aio_pika.connect(url) as connection:
            exchange = (await connection.channel()).default_exchange
            sent = [exchange.publish(aio_pika.Message(b""), queue) for queue in ["small", "jobs"] * 4]
            return await asyncio.gather(*sent, return_exceptions=True)

    nacked = [k for k, answer in enumerate(asyncio.run(burst())) if isinstance(answer, Exception)]
    assert (nacked, ready(channel, "jobs")) == ([4, 6], 4)


def test_a_failed_publish_keeps_what_came_before_it_and_voids_later_acks(connection, channel):
    channel.basic_publish("", "jobs", b"input")
    tag = get(channel, "jobs", auto_ack=False)[0].delivery_tag
    with pytest.raises(pika.exceptions.AMQPChannelError):
        channel.basic_publish("", "jobs", b"before")
        channel.basic_publish("missing", "", b"result")
        channel.basic_ack(tag)
        ready(channel, "jobs")
    other = connection.channel()
    assert {get(other, "jobs")[2] for _ in range(2)} == {b"input", b"before"}


def test_user_id_must_be_the_login(channel):
    channel.confirm_delivery()
    channel.basic_publish("", "jobs", b"", pika.BasicProperties(user_id="guest"))
    with refused(406, "user_id"):
        channel.basic_publish("", "jobs", b"", pika.BasicProperties(user_id="admin"))


def test_a_transaction_takes_effect_at_its_commit(connection, channel):
    channel.queue_declare("results")
    channel.basic_publish("", "jobs", b"input")
    worker = connection.channel()
    worker.tx_select()
    tag = get(worker, "jobs", auto_ack=False)[0].delivery_tag
    for end in [worker.tx_rollback, worker.tx_commit]:
        for _ in range(300):
            worker.basic_publish("", "results", b"")
        worker.basic_ack(tag)
        assert ready(worker, "results") == 0
        end()
    worker.close()
    assert (ready(channel, "jobs"), ready(channel, "results")) == (0, 300)


def test_a_message_without_a_queue_fails_no_transaction(connection, channel):
    returned = []
    channel.add_on_return_callback(lambda _channel, _method, _properties, body: returned.append(body))
    channel.tx_select()
    channel.basic_publish("", "nowhere", b"dropped")
    channel.basic_publish("", "jobs", b"stored")
    channel.basic_publish("", "nowhere", b"back", mandatory=True)
    channel.tx_commit()
    wait_for(lambda: returned == [b"back"], connection)
    assert ready(channel, "jobs") == 1


@pytest.mark.differs
def test_a_transaction_over_the_limit_stores_nothing(connection, channel):
    channel.tx_select()
    with pytest.raises(pika.exceptions.AMQPChannelError):
        for _ in range(1001):
            channel.basic_publish("", "jobs", b"")
        channel.tx_commit()
    assert ready(connection.channel(), "jobs") == 0


@pytest.mark.parametrize("calls", [["tx_commit"], ["tx_select", "confirm_delivery"], ["confirm_delivery", "tx_select"]])
def test_a_channel_has_one_mode(channel, calls):
    with refused(406, "PRECONDITION_FAILED"):
        for call in calls:
            getattr(channel, call)()


def test_a_direct_reply_reaches_the_channel_that_asked(connect, connection, channel):
    replies = []
    channel.basic_consume(REPLY_TO, lambda *delivery: replies.append(delivery[3]), auto_ack=True)
    channel.basic_publish("", "jobs", b"ping", pika.BasicProperties(reply_to=REPLY_TO))
    server = connect().channel()
    server.basic_publish("", get(server, "jobs")[1].reply_to, b"pong")
    wait_for(lambda: replies == [b"pong"], connection)
    server.confirm_delivery()
    with refused(406, "reply consumer"):
        server.basic_publish("", "jobs", b"ping", pika.BasicProperties(reply_to=REPLY_TO))
