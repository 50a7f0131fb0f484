"""redis-py adds entries and works on them in one group, while workers and the leader are killed.

TICKETRAIL_REDIS_ENTRIES is the least number of confirmed entries. The cluster comes from `tests/gateways`.
With `--redis`, the victim is one Redis that syncs each write.
"""

import asyncio
import collections
import contextlib
import itertools
import os
import random
import time
from dataclasses import dataclass, field

import pytest
import redis.asyncio as redis
from debian_redis import Redis
from redis.asyncio.retry import Retry
from redis.backoff import NoBackoff

ENTRIES = int(os.environ.get("TICKETRAIL_REDIS_ENTRIES", 100_000))
LEADER_KILLS = 10
WORKERS = 20
PRODUCERS = 6
BATCH = 10
WORK_S = 0.02  # so that a kill finds unacknowledged entries
WORKER_LIFE_S = 3  # on average
CLAIM_AFTER_MS = 1000
STALL_MAX_S = 60
STREAM, GROUP = "work", "workers"


@dataclass
class History:
    """An entry is its id and a number that is sent only once. Moments are ticks of one counter."""

    sent: set = field(default_factory=set)
    confirmed: set = field(default_factory=set)
    deliveries: list = field(default_factory=list)  # of (entry, whether it was claimed, the moment of the request)
    acknowledged_at: dict = field(default_factory=dict)  # for each entry, the moment of the first answer to an `XACK`
    acknowledged: int = 0  # the sum of those answers
    finished: set = field(default_factory=set)  # the entries for which an `XACK` was sent

    def violations(self, stored):
        """`stored` are the entries of the stream when nothing is pending or unread."""
        numbers = collections.Counter(number for _, number in stored)
        as_new = collections.Counter(entry for entry, claimed, _ in self.deliveries if not claimed)
        late = [entry for entry, _, asked_at in self.deliveries if asked_at > self.acknowledged_at.get(entry, asked_at)]
        found = {
            "lost": self.confirmed - stored,
            "phantom": (numbers.keys() - self.sent) | ({entry for entry, *_ in self.deliveries} - stored),
            "stored twice": [number for number, count in numbers.items() if count > 1],
            "delivered as new twice": [entry for entry, count in as_new.items() if count > 1],
            "delivered after its ack": late,
            "never acknowledged": stored - self.finished,
            "acknowledged twice": range(self.acknowledged - len(self.finished)),
        }
        return {kind: list(examples)[:10] for kind, examples in found.items() if examples}


def connect(node):
    """Without retries, which would store an entry twice."""
    options = {"retry": Retry(NoBackoff(), 0), "socket_timeout": STALL_MAX_S, "decode_responses": True}
    return redis.Redis(host=node.host, port=node.redis_port, **options)


def entries(answer):
    return [(entry_id, int(fields["number"])) for entry_id, fields in answer]


class Workload:
    """A client chooses a node for each connection, as a load balancer would."""

    def __init__(self, nodes, leader):
        self.nodes, self.leader = nodes, leader
        self.history = History()
        self.ticks = itertools.count()
        self.produces = True

    async def run(self):
        """Returns the stream's entries."""
        async with connect(self.nodes[0]) as r:
            await r.xgroup_create(STREAM, GROUP, mkstream=True)
        producers = [asyncio.create_task(self.produce()) for _ in range(PRODUCERS)]
        workers = [asyncio.create_task(self.replace_killed_workers()) for _ in range(WORKERS)]
        phases = asyncio.create_task(self.all_phases(producers))
        # A worker ends only by an error, and a producer early only by one.
        for task in asyncio.as_completed([phases, *producers, *workers]):
            await task
            if phases.done():
                return phases.result()

    async def all_phases(self, producers):
        for kill in range(1, LEADER_KILLS + 1):
            await self.progress(ENTRIES * kill // (LEADER_KILLS + 1))
            victim = await asyncio.to_thread(self.leader)
            victim.kill()
            print(f"{len(self.history.confirmed):7} confirmed: killed the leader, on port {victim.redis_port}")
            if len(self.nodes) > 1:
                await self.progress()
            await asyncio.to_thread(victim.start)
        await self.progress(ENTRIES)
        self.produces = False
        await asyncio.wait(producers)
        async with connect(self.nodes[0]) as r:
            stored, page = set(), []
            while page := entries(await r.xrange(STREAM, f"({page[-1][0]}" if page else "-", count=1000)):
                stored.update(page)
            # What is still unfinished after this wait is a violation.
            await self.until(lambda: stored <= self.history.finished)
            deadline = time.monotonic() + STALL_MAX_S
            while (pending := await r.xpending(STREAM, GROUP))["pending"]:
                assert time.monotonic() < deadline, pending
                await asyncio.sleep(0.05)
        return stored

    async def progress(self, total=0):
        """Waits for `total` confirms and acks, and for more than those that may be in flight now."""
        history = self.history
        total = max(total, len(history.confirmed) + 2 * PRODUCERS * BATCH)
        assert await self.until(lambda: len(history.confirmed) >= total), "no entry is confirmed"
        assert await self.until(lambda: len(history.finished) >= total), "no entry is acknowledged"

    async def until(self, condition):
        """Whether `condition` came true before the workers stalled."""
        count, deadline = None, None
        while not condition():
            if count != len(self.history.finished):
                count, deadline = len(self.history.finished), time.monotonic() + STALL_MAX_S
            if time.monotonic() > deadline:
                return False
            await asyncio.sleep(0.05)
        return True

    @contextlib.asynccontextmanager
    async def connection(self):
        """Its end is no error, and neither is `LOADING`, which redis-py counts as such an end."""
        try:
            async with connect(random.choice(self.nodes)) as r:
                yield r
        except redis.ConnectionError:
            await asyncio.sleep(0.1)

    async def produce(self):
        history = self.history
        while self.produces:
            async with self.connection() as r:
                while self.produces:
                    numbers, pipeline = list(itertools.islice(self.ticks, BATCH)), r.pipeline(random.random() < 0.5)
                    history.sent.update(numbers)
                    for number in numbers:
                        pipeline.xadd(STREAM, {"number": number})
                    history.confirmed.update(zip(await pipeline.execute(), numbers, strict=True))
                    await self.until(lambda: len(history.confirmed) - len(history.finished) < ENTRIES / 20)

    async def replace_killed_workers(self):
        """A killed worker drops its connection, and its name never comes back."""
        while True:
            worker = asyncio.create_task(self.work(f"worker-{next(self.ticks)}"))
            try:
                if (await asyncio.wait([worker], timeout=random.expovariate(1 / WORKER_LIFE_S)))[0]:
                    worker.result()
            finally:
                worker.cancel()

    async def work(self, name):
        history, cursor = self.history, "0-0"
        async with self.connection() as r:
            # redis-py may swallow a cancellation.
            while not asyncio.current_task().cancelling():
                asked_at = next(self.ticks)
                cursor, claimed, _ = await r.xautoclaim(STREAM, GROUP, name, CLAIM_AFTER_MS, cursor, BATCH)
                new = claimed or dict(await r.xreadgroup(GROUP, name, {STREAM: ">"}, BATCH, block=500)).get(STREAM)
                if batch := entries(new or []):
                    history.deliveries += [(entry, bool(claimed), asked_at) for entry in batch]
                    await asyncio.sleep(WORK_S)
                    history.finished.update(batch)
                    count = await r.xack(STREAM, GROUP, *(entry_id for entry_id, _ in batch))
                    history.acknowledged += count
                    for entry in batch:
                        history.acknowledged_at.setdefault(entry, next(self.ticks))


@pytest.fixture
def workload(request, tmp_path):
    if request.config.getoption("--redis"):
        with Redis(tmp_path, "--appendonly", "yes", "--appendfsync", "always") as server:
            yield Workload([server], lambda: server)
    else:
        cluster = request.getfixturevalue("new_cluster")(3)
        yield Workload(cluster.nodes, cluster.leader)


@pytest.mark.timeout(0)
def test_each_confirmed_entry_is_acknowledged_in_the_end(workload):
    stored, history = asyncio.run(workload.run()), workload.history
    claimed = sum(claimed for _, claimed, _ in history.deliveries)
    print(f"{len(history.sent)} sent, {len(history.confirmed)} confirmed, {len(stored)} stored, {claimed} claimed")
    assert history.violations(stored) == {}
    assert claimed, "void: no kill interrupted a worker"
    assert len(history.sent) > len(history.confirmed), "void: no kill interrupted a producer"


ONE, TWO = ("7-0", 1), ("7-1", 2)


@pytest.mark.parametrize(
    ("change", "stored", "expected"),
    [
        ({}, {ONE}, []),
        ({"confirmed": {ONE, TWO}}, {ONE}, ["lost"]),
        ({"sent": set()}, {ONE}, ["phantom"]),
        ({"deliveries": [(TWO, False, 3)]}, {ONE}, ["phantom"]),
        ({"finished": {ONE, ("7-1", 1)}}, {ONE, ("7-1", 1)}, ["stored twice"]),
        ({"deliveries": [(ONE, False, 3), (ONE, False, 4)]}, {ONE}, ["delivered as new twice"]),
        ({"deliveries": [(ONE, True, 6)]}, {ONE}, ["delivered after its ack"]),
        ({}, {ONE, TWO}, ["never acknowledged"]),
        ({"acknowledged": 2}, {ONE}, ["acknowledged twice"]),
    ],
)
def test_the_check_finds_each_violation(change, stored, expected):
    sound = History({1, 2}, {ONE}, [(ONE, False, 3), (ONE, True, 4)], {ONE: 5}, 1, {ONE})
    assert list(History(**vars(sound) | change).violations(stored)) == expected
