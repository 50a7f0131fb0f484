"""Long jobs, and nodes that stop or die."""

import asyncio
import itertools
import signal
from concurrent.futures import ThreadPoolExecutor

import aio_pika
import pika.frame
import pytest
from pika.spec import Basic, Confirm, Connection, Queue
from raw_client import RawClient, method, publish
from support import PATIENCE_S, get, ready, refused, wait_for


def hold_one(channel, queue):
    """Publishes a message, and consumes it without an ack."""
    channel.basic_publish("", queue, b"held")
    return next(channel.consume(queue, inactivity_timeout=PATIENCE_S))[0].delivery_tag


def bodies(channel, queue):
    count = ready(channel, queue)
    deliveries = channel.consume(queue, auto_ack=True, inactivity_timeout=PATIENCE_S)
    return [body for _, _, body in itertools.islice(deliveries, count)]


@pytest.mark.slow
def test_a_silent_worker_keeps_its_connection_and_its_message(node, vhost, channel, cli, client):
    cli("queue", "create", "jobs", "--lease", "1s")
    channel.basic_publish("", "jobs", b"long")
    with RawClient(node) as worker:
        worker.open(vhost, heartbeat=1).call(Basic.Consume(queue="jobs"), Basic.ConsumeOk)
        delivery, _, _ = map(worker.expect, [Basic.Deliver, pika.frame.Header, pika.frame.Body])
        # These take at least five seconds. RabbitMQ closes the connection after two or three.
        for _ in range(10):
            assert isinstance(worker.read(), pika.frame.Heartbeat)
        worker.send(method(Basic.Ack(delivery.delivery_tag)))
        worker.call(Connection.Close(200, "", 0, 0), Connection.CloseOk, 0)
    assert client.stats("jobs").acknowledged == 1


@pytest.mark.differs  # RabbitMQ may delete the queue after it has requeued the message.
def test_a_broken_connection_gives_back_its_message_and_its_queue(node, vhost, channel):
    channel.queue_declare("jobs")
    with RawClient(node) as worker:
        worker.open(vhost).call(Queue.Declare(queue="mine", exclusive=True), Queue.DeclareOk)
        worker.call(Basic.Consume(queue="jobs"), Basic.ConsumeOk)
        worker.send(publish("mine", b"private") + publish("jobs", b"held"))
        assert not worker.expect(Basic.Deliver).redelivered
    assert get(channel, "jobs")[0].redelivered
    assert channel.queue_declare("mine", exclusive=True).method.message_count == 0


def test_a_stopping_node_confirms_all_that_it_stores_and_says_goodbye(new_cluster):
    (node,) = new_cluster().nodes
    with RawClient(node) as publisher:
        publisher.open().call(Queue.Declare(queue="jobs", durable=True), Queue.DeclareOk)
        publisher.call(Confirm.Select(), Confirm.SelectOk)
        publisher.send(publish("jobs", b"job") * 100)
        confirmed = publisher.expect(Basic.Ack).delivery_tag
        publisher.send(publish("jobs", b"job") * 100)
        node.process.terminate()
        while isinstance(answer := publisher.read(), Basic.Ack):
            confirmed = answer.delivery_tag
            publisher.send(publish("jobs", b"job") * 10)
        assert isinstance(answer, Connection.Close) and answer.reply_code == 320
        publisher.send(method(Connection.CloseOk(), 0))
    assert node.process.wait(PATIENCE_S) == 0
    node.start()
    with node.connect() as connection:
        assert ready(connection.channel(), "jobs") == confirmed


def test_a_stopping_node_waits_for_the_ack_of_a_running_job(new_cluster):
    cluster = new_cluster()
    (node,) = cluster.nodes
    idle, worker = node.connect(), node.connect()
    channel = worker.channel()
    channel.queue_declare("jobs", durable=True)
    tag = hold_one(channel, "jobs")
    node.process.terminate()
    with refused(320):
        idle.sleep(PATIENCE_S)
    with refused(320):
        results = worker.channel()
        results.confirm_delivery()
        results.basic_publish("", "jobs", b"result")
        channel.basic_ack(tag)
        worker.sleep(PATIENCE_S)
    assert node.process.wait(PATIENCE_S) == 0
    node.start()
    with cluster.client() as client:
        stats = client.stats("jobs")
        assert (stats.acknowledged, stats.ready) == (1, 1)


def test_a_stopping_node_sends_all_that_it_took_for_a_consumer_without_acks(new_cluster):
    (node,) = new_cluster().nodes
    with RawClient(node) as worker:
        worker.open().call(Queue.Declare(queue="jobs", durable=True), Queue.DeclareOk)
        worker.send(publish("jobs", b"job") * 5000)
        worker.call(Basic.Consume(queue="jobs", no_ack=True), Basic.ConsumeOk)
        node.process.terminate()
        frames = itertools.takewhile(lambda frame: not isinstance(frame, Connection.Close), iter(worker.read, None))
        delivered = sum(isinstance(frame, Basic.Deliver) for frame in frames)
    assert node.process.wait(PATIENCE_S) == 0
    node.start()
    with node.connect() as connection:
        assert ready(connection.channel(), "jobs") == 5000 - delivered


@pytest.mark.parametrize("end", [pytest.param("stop", marks=pytest.mark.slow), "kill"])
@pytest.mark.parametrize("role", ["leader", pytest.param("follower", marks=pytest.mark.slow)])
def test_a_client_goes_on_at_another_node(new_cluster, role, end):
    cluster = new_cluster(3)
    node = getattr(cluster, role)()
    old = node.connect().channel()
    old.confirm_delivery()
    old.queue_declare("mine", exclusive=True)
    old.basic_publish("", "mine", b"private")
    old.queue_declare("temporary", auto_delete=True)
    old.basic_consume("temporary", print)
    old.queue_declare("jobs", durable=True)
    hold_one(old, "jobs")
    getattr(node, end)()

    with next(other for other in cluster.nodes if other is not node).connect() as connection:
        channel = connection.channel()
        assert channel.queue_declare("mine", exclusive=True).method.message_count == 0
        delivery, _, body = get(channel, "jobs")
        assert (body, delivery.redelivered) == (b"held", True)
        with refused(404):
            ready(channel, "temporary")


def test_the_clients_of_a_follower_do_not_notice_the_death_of_the_leader(new_cluster):
    cluster = new_cluster(3)
    leader, node = cluster.leader(), cluster.follower()
    with node.connect() as connection, ThreadPoolExecutor() as background:
        channel, worker = connection.channel(), connection.channel()
        channel.queue_declare("numbers")
        worker.queue_declare("mine", exclusive=True)
        tag = hold_one(worker, "mine")
        # The frames that reach a frozen leader are lost, and must not be overtaken by those that reach the next.
        leader.freeze()
        elected = background.submit(wait_for, lambda: node.view().leader_node_id not in (0, leader.id))
        sent = []
        while not elected.done():
            sent.append(b"%d" % len(sent))
            channel.basic_publish("", "numbers", sent[-1])
            connection.sleep(0.005)
        leader.kill()
        assert bodies(channel, "numbers") == sent
        worker.basic_ack(tag)
        assert worker.queue_declare("mine", passive=True).method.consumer_count == 1
        assert worker.get_waiting_message_count() == 0


@pytest.mark.slow
def test_a_node_that_was_taken_for_dead_disconnects_its_consumers(new_cluster):
    cluster = new_cluster(3)
    leader, node = cluster.leader(), cluster.follower()
    worker = node.connect().channel()
    worker.queue_declare("jobs")
    hold_one(worker, "jobs")
    node.freeze()
    with leader.connect() as connection:
        assert get(connection.channel(), "jobs")[0].redelivered
    node.process.send_signal(signal.SIGCONT)
    with refused(320):
        worker.connection.sleep(PATIENCE_S)


@pytest.mark.slow
@pytest.mark.parametrize("end", ["stop", "kill"])
def test_aio_pika_restores_its_exclusive_queue_after_a_restart(new_cluster, end):
    (node,) = new_cluster().nodes

    async def program():
        received, restored = asyncio.Queue(), asyncio.Event()
        async with await aio_pika.connect_robust(node.url(), reconnect_interval=0.2) as connection:
            connection.reconnect_callbacks.add(lambda _: restored.set())
            channel = await connection.channel()
            events = await channel.declare_exchange("events", "fanout")
            queue = await channel.declare_queue("mine", exclusive=True)
            await queue.bind(events)
            await queue.consume(received.put, no_ack=True)
            await asyncio.to_thread(getattr(node, end))
            await asyncio.to_thread(node.start)
            await restored.wait()
            await events.publish(aio_pika.Message(b"back"), "")
            return (await received.get()).body

    assert asyncio.run(asyncio.wait_for(program(), 2 * PATIENCE_S)) == b"back"
