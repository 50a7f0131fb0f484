"""A stream of 3 GiB on disks of 512 MiB, with a store that is 50 ms away. It needs root, `weed` and release nodes."""

import contextlib
import itertools
import os
import random
import subprocess
import time

import buckets
import pytest
import rdkafka
import redis
import ticketrail
from confluent_kafka import OFFSET_BEGINNING, TopicPartition
from support import PATIENCE_S, Cluster, Node, wait_for

DISK_BYTES = 512 << 20
BODY_BYTES = 64 << 10
COUNT = (3 << 30) // BODY_BYTES
BATCH = 16
FILLER = random.Random(1).randbytes(BODY_BYTES - 8)
CONFIG = "[storage]\ndead_bytes_max = 67108864\n[limits]\ndisk_free_bytes_min = 134217728\n"
REPLAY_MB_PER_S_MIN = 50
HANG_S = 60


def body(number):
    return number.to_bytes(8) + FILLER


@contextlib.contextmanager
def small_disk(node):
    image = node.folder / "disk.img"
    image.touch()
    os.truncate(image, DISK_BYTES)
    node.data.mkdir()
    subprocess.run(["mkfs.ext4", "-q", "-F", "-m0", image], check=True)
    subprocess.run(["mount", "-o", "loop", image, node.data], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", node.data], check=True)
        image.unlink()


@pytest.fixture
def large(tmp_path, seaweed):
    with contextlib.ExitStack() as stack:
        distance = stack.enter_context(buckets.Distance(seaweed))
        cluster = Cluster(tmp_path, config=CONFIG, env=distance.env, redis=True, kafka=True)
        for node in cluster.nodes:
            stack.enter_context(small_disk(node))
        yield stack.enter_context(cluster)


def by_grpc(node):
    with ticketrail.Cluster(node.endpoint) as client:
        for message in client.read_stream("events", timeout=2 * HANG_S):
            yield message.body


def by_kafka(node):
    with rdkafka.consumer(node, "readers", {"enable.auto.commit": False, "fetch.queue.backoff.ms": 10}) as consumer:
        consumer.assign([TopicPartition("events", 0, OFFSET_BEGINNING)])
        for _ in range(COUNT // BATCH):
            yield from (record.value() for record in rdkafka.consume(consumer, BATCH))


def by_redis(node):
    with redis.Redis(node.host, node.redis_port, socket_timeout=PATIENCE_S) as client:
        start = b"-"
        while entries := client.xrange("events", start, count=BATCH):
            yield from (fields[b"body"] for _, fields in entries)
            start = b"(" + entries[-1][0]


def check(bodies, numbers):
    assert all(found == body(number) for number, found in zip(numbers, bodies, strict=True))


@pytest.mark.seaweed
@pytest.mark.direct("it is about the disks of one shard")
@pytest.mark.timeout(1_200)
def test_a_stream_is_six_times_as_large_as_the_disks(large, seaweed, pool):
    large.cli("archive", "enable", seaweed.url, "--keep-local=64MiB")
    large.cli("queue", "create", "events", "--kind=stream", "--keep=forever")
    for name in ("jobs", "more-jobs"):
        large.cli("queue", "create", name)
    jobs = []
    with large.client() as client:
        began = time.monotonic()
        for first in range(0, COUNT, BATCH):
            client.publish("events", *map(body, range(first, first + BATCH)))
            # Jobs that stay keep segments from being deleted whole.
            if first % 512 == 0:
                jobs.append(b"%d" % first)
                client.publish("jobs", jobs[-1])
        print(f"published at {COUNT * BODY_BYTES / 1e6 / (time.monotonic() - began):.0f} MB/s")

    new = Node(large.folder / "4", 4, CONFIG, [f"--join={large.endpoints}"], large.nodes[0].env)
    large.nodes.append(new)
    new.start()
    wait_for(lambda: sum(node.voter for node in new.view().nodes) == 4)
    fetched = sum(file.stat().st_size for file in new.data.rglob("*") if file.is_file())
    print(f"the new node votes with {fetched >> 20} MiB")
    assert fetched < COUNT * BODY_BYTES / 10

    old = large.nodes[1]
    for read, node in ((by_grpc, new), (by_kafka, old), (by_redis, old)):
        began = time.monotonic()
        check(read(node), range(COUNT))
        rate = COUNT * BODY_BYTES / 1e6 / (time.monotonic() - began)
        print(f"replayed {read.__name__} at {rate:.0f} MB/s")
        assert rate >= REPLAY_MB_PER_S_MIN

    # While the store hangs, a replay waits, and jobs and readers at the end do not.
    replay = by_grpc(old)
    check(itertools.islice(replay, 1_000), range(1_000))
    with large.client() as client, seaweed.away():
        rest = pool.submit(check, itertools.islice(replay, 4_000), range(1_000, 5_000))
        slowest, end = 0, time.monotonic() + HANG_S
        for number in itertools.takewhile(lambda _: time.monotonic() < end, itertools.count(COUNT)):
            began = time.monotonic()
            client.publish("events", b"new")
            assert [message.body for message in client.read_stream("events", number)] == [b"new"]
            client.publish("more-jobs", b"new")
            (job,) = client.receive("more-jobs")
            job.ack()
            slowest = max(slowest, time.monotonic() - began)
        print(f"while the store hung, the slowest round took {slowest:.2f} s")
        assert slowest < 2
        assert [message.body for message in client.receive("jobs", max_messages=len(jobs))] == jobs
        assert not rest.done()
    rest.result()
    replay.close()
