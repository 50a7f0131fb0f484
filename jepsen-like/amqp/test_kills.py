"""aio-pika publishes and works on messages while nodes are killed.

TICKETRAIL_AMQP_MESSAGES is the least number of confirmed messages. The cluster comes from `tests/gateways`.
"""

import asyncio
import contextlib
import itertools
import os
import time
from dataclasses import dataclass, field

import aio_pika
import pytest
from aio_pika.exceptions import AMQPConnectionError, ChannelInvalidStateError, DeliveryError
from support import Cluster

MESSAGES = int(os.environ.get("TICKETRAIL_AMQP_MESSAGES", 100_000))
KILLS = 10
QUEUE = "work"
UNCONFIRMED_MAX = 30
PREFETCH = 100
WORK_S = 0.05  # so that a kill finds unacknowledged messages
STALL_MAX_S = 60
CONNECTION_LOST = (AMQPConnectionError, ChannelInvalidStateError, OSError)


@dataclass
class History:
    """A message is the number of its connection and its own number. None is published twice."""

    sent: set = field(default_factory=set)
    confirmed: set = field(default_factory=set)
    deliveries: list = field(default_factory=list)  # of (the worker's connection, message, redelivered)

    def violations(self):
        delivered, newest = set(), {}
        for worker, message, redelivered in self.deliveries:
            publisher, number = message
            if message not in self.sent:
                yield "phantom", message
            elif not redelivered:
                if message in delivered:
                    yield "repeated without `redelivered`", message
                elif number < newest.get((worker, publisher), 0):
                    yield "overtaken", message
                newest[worker, publisher] = number
            delivered.add(message)
        for message in sorted(self.confirmed - delivered):
            yield "lost", message


class Workload:
    """Each node has a publisher and a worker. So each kill disconnects some clients, while others go on."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.history = History()
        self.delivered = set()
        self.numbers = itertools.count(1)
        self.publishes = True

    async def run(self):
        clients = [self.stay_connected(node, role) for node in self.cluster.nodes for role in (self.publish, self.work)]
        tasks = [asyncio.create_task(task) for task in [self.all_phases(), *clients]]
        # A client ends only by an error.
        ended, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for task in ended:
            task.result()

    async def all_phases(self):
        roles = itertools.islice(itertools.cycle(["leader", "follower"]), KILLS)
        for kill, role in enumerate(roles, 1):
            await self.progress(MESSAGES * kill // (KILLS + 1))
            victim = await asyncio.to_thread(getattr(self.cluster, role))
            victim.kill()
            print(f"{len(self.history.confirmed):7} confirmed: killed node {victim.id} ({role})")
            await self.progress()
            await asyncio.to_thread(victim.start)
        await self.progress(MESSAGES)
        self.publishes = False
        # What is still missing after this wait counts as lost.
        await self.until(lambda: self.history.confirmed <= self.delivered and self.is_drained())

    async def progress(self, total=0):
        """Waits for `total` confirms and deliveries, and for more than those that may be in flight now."""
        confirmed = self.history.confirmed
        total = max(total, len(confirmed) + 2 * len(self.cluster.nodes) * UNCONFIRMED_MAX)
        assert await self.until(lambda: len(confirmed) >= total), "no publish is confirmed"
        assert await self.until(lambda: len(self.delivered) >= total), "no message is delivered"

    async def until(self, condition):
        """Whether `condition` came true before the deliveries stalled."""
        count, deadline = None, None
        while not condition():
            if count != len(self.delivered):
                count, deadline = len(self.delivered), time.monotonic() + STALL_MAX_S
            if time.monotonic() > deadline:
                return False
            await asyncio.sleep(0.05)
        return True

    def is_drained(self):
        with self.cluster.client() as client:
            stats = client.stats(QUEUE)
        return stats.acknowledged == stats.published

    async def stay_connected(self, node, role):
        while True:
            with contextlib.suppress(*CONNECTION_LOST):
                async with await aio_pika.connect(node.url()) as connection:
                    channel = await connection.channel()
                    queue = await channel.declare_queue(QUEUE, durable=True)
                    await role(next(self.numbers), channel, queue)
            await asyncio.sleep(0.1)

    async def publish(self, publisher, channel, queue):
        async def one_at_a_time():
            while self.publishes:
                message = (publisher, next(self.numbers))
                self.history.sent.add(message)
                # After a nack, the message may or may not be stored.
                with contextlib.suppress(DeliveryError):
                    await channel.default_exchange.publish(aio_pika.Message(b"%d %d" % message), queue.name)
                    self.history.confirmed.add(message)

        await asyncio.gather(*(one_at_a_time() for _ in range(UNCONFIRMED_MAX)))
        await channel.closed()

    async def work(self, worker, channel, queue):
        async def handle(delivery):
            message = tuple(map(int, delivery.body.split()))
            self.history.deliveries.append((worker, message, delivery.redelivered))
            self.delivered.add(message)
            await asyncio.sleep(WORK_S)
            with contextlib.suppress(*CONNECTION_LOST):
                await delivery.ack()

        await channel.set_qos(PREFETCH)
        await queue.consume(handle)
        await channel.closed()


@pytest.mark.timeout(0)
def test_no_confirmed_message_is_lost_and_each_repetition_is_marked(tmp_path):
    with Cluster(tmp_path) as cluster:
        workload = Workload(cluster)
        asyncio.run(workload.run())
        history = workload.history
        repeated = len(history.deliveries) - len(workload.delivered)
        print(f"{len(history.sent)} sent, {len(history.confirmed)} confirmed, {repeated} delivered again")
        assert list(history.violations()) == []
        assert workload.is_drained()
    assert repeated, "void: no kill interrupted a worker"
    assert history.sent - history.confirmed, "void: no kill interrupted a publish"


@pytest.mark.parametrize(
    ("deliveries", "expected"),
    [
        ([(1, False)], []),
        ([(2, False), (1, True), (1, True)], []),
        ([(2, False)], ["lost"]),
        ([(1, False), (3, False)], ["phantom"]),
        ([(1, True), (1, False)], ["repeated without `redelivered`"]),
        ([(2, False), (1, False)], ["overtaken"]),
    ],
)
def test_the_check_finds_each_violation(deliveries, expected):
    deliveries = [(8, (7, number), redelivered) for number, redelivered in deliveries]
    history = History(sent={(7, 1), (7, 2)}, confirmed={(7, 1)}, deliveries=deliveries)
    assert [kind for kind, _ in history.violations()] == expected
