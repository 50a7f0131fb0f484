"""kombu's fanout over SQS and SNS reaches two workers while the leader is killed."""

import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

import kombu
import pytest
from support import PATIENCE_S, wait_for

pytestmark = pytest.mark.slow

MESSAGES, KILL_AFTER = 200, 60
EXCHANGE = kombu.Exchange("news", type="fanout")
OPTIONS = {
    "supports_fanout": True,
    "is_secure": False,
    "region": "us-east-1",
    "wait_time_seconds": 1,
    "polling_interval": 0,
    # A receive whose answer dies with the leader hides its messages for this long.
    "visibility_timeout": 5,
    "client-config": {"retries": {"mode": "standard"}},
}


def connect(node):
    return kombu.Connection(f"sqs://any:any@{node.host}:{node.sqs_port}", transport_options=OPTIONS)


def work(node, name, got, subscribed, stop):
    def handle(body, message):
        got.add(body["number"])
        message.ack()

    queue = kombu.Queue(name, EXCHANGE)
    with connect(node) as connection, connection.Consumer(queue, callbacks=[handle], prefetch_count=10):
        subscribed.release()
        while not stop.is_set():
            with contextlib.suppress(TimeoutError):
                connection.drain_events(timeout=1)


def test_fanout_reaches_two_workers_while_the_leader_is_killed(new_cluster):
    cluster = new_cluster(nodes=3)
    leader = cluster.leader()
    followers = [node for node in cluster.nodes if node is not leader]
    got, subscribed, stop = [set(), set()], threading.Semaphore(0), threading.Event()

    with ThreadPoolExecutor() as pool, contextlib.ExitStack() as ending, connect(followers[0]) as connection:
        ending.callback(stop.set)
        workers = [pool.submit(work, followers[n], f"worker-{n}", got[n], subscribed, stop) for n in range(2)]
        for _ in workers:
            assert subscribed.acquire(timeout=PATIENCE_S), [worker.exception() for worker in workers if worker.done()]
        producer = connection.Producer(exchange=EXCHANGE)
        for number in range(MESSAGES):
            if number == KILL_AFTER:
                killing = pool.submit(leader.kill)
            producer.publish({"number": number})
        assert killing.done() and not leader.is_running()
        wait_for(lambda: any(worker.done() for worker in workers) or got == [set(range(MESSAGES))] * 2)

    assert [worker.result() for worker in workers] == [None, None]
    assert got == [set(range(MESSAGES))] * 2
