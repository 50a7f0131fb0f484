"""Disk and memory follow what a topic keeps, and not what was written to it.

TICKETRAIL_OVERWRITE_MB lowers the 5 GB that each test writes. The bounds stay, so a much lower value proves less.
"""

import contextlib
import os

import pytest
import rdkafka
from batches import Record, batch, numbers
from confluent_kafka import OFFSET_BEGINNING, TopicPartition
from raw import ok
from support import wait_for

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]

KEYS, VALUE_BYTES = 10_000, 1000
ROUNDS = max(int(os.environ.get("TICKETRAIL_OVERWRITE_MB", "5000")) * 1_000_000 // (KEYS * VALUE_BYTES), 3)
DISK_BYTES_MAX, MEMORY_BYTES_MAX = 1500 << 20, 750 << 20
# With the defaults, a node may keep some GiB of its log and of deleted messages.
SMALL_LOG = f"""
snapshots = {{ every_bytes = {64 << 20}, log_bytes_kept = {64 << 20} }}
storage.dead_bytes_max = {64 << 20}
"""


def disk_bytes(node):
    total = 0
    for folder, _, files in os.walk(node.data):
        for file in files:
            with contextlib.suppress(FileNotFoundError):
                total += os.stat(os.path.join(folder, file)).st_blocks * 512
    return total


class Peaks:
    """The most that any node has used."""

    def __init__(self, cluster):
        self.nodes, self.disk, self.memory = cluster.nodes, 0, 0

    def measure(self):
        for node in self.nodes:
            if node.is_running():
                self.disk, self.memory = max(self.disk, disk_bytes(node)), max(self.memory, node.resident_bytes())

    def check(self, capsys):
        self.measure()
        with capsys.disabled():
            written = ROUNDS * KEYS * VALUE_BYTES
            print(f"\n{written >> 20} MiB written; peaks: {self.disk >> 20} MiB disk, {self.memory >> 20} MiB memory")
        assert self.disk < DISK_BYTES_MAX and self.memory < MEMORY_BYTES_MAX


def value(round):
    return (b"%d" % round).ljust(VALUE_BYTES)


def test_a_compacted_topic_is_overwritten_while_a_node_is_killed(new_cluster, connect, capsys):
    cluster = new_cluster(nodes=3, config=SMALL_LOG)
    victim, peaks, partitions = cluster.leader(), Peaks(cluster), range(4)
    topic = connect(victim).create("table", len(partitions), {"cleanup.policy": "compact"})
    producer, (once, *others) = rdkafka.producer(cluster, {"enable.idempotence": True}), numbers(KEYS)
    rdkafka.produce(producer, topic, [Record(b"written once", once)])
    for round in range(ROUNDS):
        if round == ROUNDS // 3:
            victim.kill()
        if round == 2 * ROUNDS // 3:
            victim.launch()
        newest = value(round)
        rdkafka.produce(producer, topic, (Record(newest, key) for key in others))
        peaks.measure()
    wait_for(victim.serves)
    peaks.check(capsys)

    expected, found = {once: b"written once"} | dict.fromkeys(others, value(ROUNDS - 1)), {}
    with rdkafka.consumer(cluster, "new", {"fetch.queue.backoff.ms": 10}) as consumer:
        consumer.assign([TopicPartition(topic, n, OFFSET_BEGINNING) for n in partitions])

        def read():
            found.update((one.key(), one.value()) for one in rdkafka.checked(consumer.consume(100_000, 0.5)))
            return found == expected

        wait_for(read, within=120)
    # The node that was away has the same.
    raw = connect(victim)
    assert {one.key: one.value for n in partitions for one in raw.kept(topic, n).values()} == expected


def test_retention_bytes_bounds_the_disk_beside_a_quiet_partition(new_cluster, connect, capsys):
    cluster = new_cluster(config=SMALL_LOG)
    raw, peaks, limit = connect(*cluster.nodes), Peaks(cluster), 10_000_000
    ok(raw.produce(topic := raw.create("events", 2, {"retention.bytes": limit}), batch(numbers(10)), 1))
    sent = batch([value(0)] * (KEYS // 10))
    for _ in range(ROUNDS):
        for _ in range(10):
            ok(raw.produce(topic, sent))
        peaks.measure()
    peaks.check(capsys)
    wait_for(lambda: raw.bounds(topic) == ((ROUNDS - 1) * KEYS, ROUNDS * KEYS))
    assert raw.values(topic, 1) == numbers(10)
