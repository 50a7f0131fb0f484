"""examples/backlog/move_kafka.py. Neither Debian nor conda-forge has Kafka, so librdkafka's mock cluster stands in."""

from types import SimpleNamespace

import pytest
import rdkafka
from batches import TIME_MS, Record
from confluent_kafka import Producer, TopicPartition
from raw import ok
from support import PATIENCE_S
from support.movers import Mover, first_copies

# The mock gives each topic four.
PARTITIONS = range(4)
ODD = [
    Record(None, b"tombstone"),
    Record(b"", b""),
    Record(None, None),
    Record(bytes(range(256)), b"\xff\0"),
    Record(b"two\nlines", b"k", (("a", b"1"), ("a", None), ("ä", b"\xff\0"), ("empty", b""))),
]


@pytest.fixture
def kafka(name):
    """A mock cluster on loopback with an empty topic. It lives as long as the client that has started it."""
    owner = Producer({"test.mock.num.brokers": 1})
    found = owner.list_topics(name, PATIENCE_S)
    assert len(found.topics[name].partitions) == len(PARTITIONS)
    (broker,) = found.brokers.values()
    assert broker.host == "127.0.0.1"
    yield SimpleNamespace(kafka_address=f"{broker.host}:{broker.port}")


@pytest.fixture
def mover(tmp_path, name):
    def mover(source, target, *groups):
        files = tmp_path / "source.properties", tmp_path / "target.properties"
        for file, server in zip(files, (source, target), strict=True):
            file.write_text(f"# A comment.\n\nbootstrap.servers = {server.kafka_address}\n")
        return Mover("move_kafka.py", *files, name, *groups)

    return mover


def fill(server, topic, count, first=0):
    """Each record has its own time. The last partition stays empty."""
    producer = rdkafka.producer(server)
    for partition in PARTITIONS[:-1]:
        records = ODD + [Record(b"%d" % n, b"key-%d" % (n % 7)) for n in range(count - len(ODD))]
        times = range(TIME_MS + first + partition, TIME_MS * 2, len(PARTITIONS))
        timed = [record._replace(time_ms=time) for record, time in zip(records, times, strict=False)]
        rdkafka.produce(producer, topic, timed, partition)


def reader_of(server, group="reader"):
    return rdkafka.consumer(server, group, {"enable.auto.commit": False, "fetch.wait.max.ms": 20})


def bounds(reader, topic, partition):
    return reader.get_watermark_offsets(TopicPartition(topic, partition), PATIENCE_S)


def unread(server, topic, group="reader"):
    """For each partition, the records from the group's committed offset on, or all if it has none."""
    found = []
    with reader_of(server, group) as reader:
        for place in reader.committed([TopicPartition(topic, partition) for partition in PARTITIONS], PATIENCE_S):
            first, end = bounds(reader, topic, place.partition)
            first = max(first, place.offset)
            reader.assign([TopicPartition(topic, place.partition, first)])
            records = rdkafka.consume(reader, end - first) if first < end else []
            found.append([Record(it.value(), it.key(), tuple(it.headers() or ()), it.timestamp()[1]) for it in records])
    return found


def commit(server, topic, group, lags):
    """Leaves the group this far behind the end of each partition."""
    with reader_of(server, group) as reader:
        offsets = [TopicPartition(topic, n, bounds(reader, topic, n)[1] - lag) for n, lag in lags.items()]
        assert not any(answer.error for answer in reader.commit(offsets=offsets, asynchronous=False))


@pytest.mark.parametrize("is_back", [False, pytest.param(True, marks=pytest.mark.slow)], ids=["here", "back"])
@pytest.mark.parametrize("kills", [0, pytest.param(3, marks=pytest.mark.slow)])
def test_records_keep_all_but_their_offsets_and_groups_continue(kafka, node, raw, mover, name, group, is_back, kills):
    raw.create(name, len(PARTITIONS))
    source, target = (node, kafka) if is_back else (kafka, node)
    count = 30_000 if kills else 20
    # The first partition loses its first records, so that its offsets change. The mock keeps 5 MiB of each.
    old = [Record(bytes(9 if is_back else 900_000), time_ms=n + 1) for n in range(7)]
    rdkafka.produce(rdkafka.producer(source), name, old, 0)
    if is_back:
        ok(raw.delete_records(name, 3))
    fill(source, name, count)
    groups = {group: {0: count // 2, 1: 0, 2: count, 3: 0}, f"{group}-fast": {0: 1}}
    for one, lags in groups.items():
        commit(source, name, one, lags)
    sent = unread(source, name)
    assert count <= len(sent[0]) < count + len(old)

    with reader_of(target) as reader:
        for partition in range(kills):
            mover(source, target, *groups).kill_when(lambda n=partition: bounds(reader, name, n)[1] > 1_000)
    mover(source, target, *groups).finish()

    copied = unread(target, name)
    assert list(map(first_copies, copied)) == sent == unread(source, name)
    assert sum(map(len, copied)) <= sum(map(len, sent)) + 1_000 * kills
    for one in groups:
        assert list(map(first_copies, unread(target, name, one))) == unread(source, name, one)


@pytest.mark.slow
def test_a_second_run_adds_the_new_records_and_moves_no_group(kafka, node, raw, mover, name, group):
    raw.create(name, len(PARTITIONS))
    fill(kafka, name, 20)
    commit(kafka, name, group, {0: 10})
    commit(kafka, name, "forgotten", {0: 10})
    mover(kafka, node, group).finish()
    ok(raw.commit(group, name, 15))
    fill(kafka, name, 20, first=1_000)
    assert "`forgotten` needs" in mover(kafka, node, group, "forgotten").fail()
    mover(kafka, node, group).finish()
    assert unread(node, name) == unread(kafka, name)
    assert raw.position(group, name) == 15


@pytest.mark.slow
def test_a_target_that_does_not_fit_stops_the_copy_and_nothing_is_skipped(kafka, node, raw, mover, name):
    fill(kafka, name, 20)
    rdkafka.produce(rdkafka.producer(kafka), name, [Record(bytes(50_000)), Record(b"behind a large one")], 1)
    assert "with 4 partitions" in mover(kafka, node).fail()

    raw.create(name, len(PARTITIONS))
    rdkafka.produce(rdkafka.producer(node), name, [Record(b"a stranger")], 3)
    assert "other records" in mover(kafka, node).fail()

    ok(raw.delete(name))
    raw.create(name, len(PARTITIONS), {"max.message.bytes": 10_000})
    assert "no committed offset" in mover(kafka, node, "misspelt").fail()
    assert "size too large" in mover(kafka, node).fail()
    ok(raw.alter(name, {"max.message.bytes": 1_000_000}))
    mover(kafka, node).finish()
    assert list(map(first_copies, unread(node, name))) == unread(kafka, name)
