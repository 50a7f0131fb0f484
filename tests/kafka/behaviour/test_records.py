"""Records come back as they were sent, are found by offset and time, and leave by retention or on request."""

import random
import time

import pytest
from batches import CODECS, TIME_MS, Record, at, batch, decode, numbers
from raw import MAX_TIME, Error, ok
from support import wait_for

ODD = [
    Record(None, b"tombstone"),
    Record(b"", b""),
    Record(None, None),
    Record(bytes(range(256)), b"\xff\0"),
    Record(b"a long key", b"k" * 70_000),
    Record(b"repeated headers", None, (("a", b"1"), ("a", None), ("", b""), ("ä", b"\xff" * 70_000))),
    Record(b"many headers", None, tuple((f"h{n}", b"") for n in range(300))),
    Record(b"long ago", time_ms=0),
]


@pytest.mark.parametrize("codec", CODECS)
def test_each_node_returns_a_batch_byte_for_byte(cluster, connect, raw, client, topic, codec):
    sent = batch(ODD, codec)
    assert [ok(raw.produce(topic, sent, partition)).base_offset for partition in (1, 0, 1)] == [0, 0, len(ODD)]
    for reader in map(connect, cluster.nodes):
        assert reader.bounds(topic, 1) == (0, 2 * len(ODD))
        assert reader.fetch(topic, 0, 1).records == sent + at(len(ODD), sent)
    assert [message.body for message in client.read_stream(topic)] == [record.value or b"" for record in ODD] * 3


def test_a_batch_stays_compressed_on_the_disk(cluster, connect, topic):
    leader, dice = cluster.leader(), random.Random(1)
    sent = batch([dice.randbytes(20) * 50 for _ in range(2000)], "zstd")
    before = leader.metric("log_written_bytes_total")
    ok(connect(leader).produce(topic, sent))
    wait_for(lambda: leader.metric("log_written_bytes_total") - before >= len(sent))
    assert leader.metric("log_written_bytes_total") - before < 4 * len(sent) < 500_000


def test_a_batch_may_have_more_records_than_a_publish(raw, topic):
    sent = batch(numbers(12_000), "lz4")
    ok(raw.produce(topic, sent))
    assert (raw.bounds(topic), raw.fetch(topic, 11_999).records) == ((0, 12_000), sent)


def test_each_partition_of_a_request_has_its_own_answer(raw, topic):
    good = batch([b"a"])
    raw.send_produce(topic, {0: good, 3: good, -1: good, 1: good[:-1] + b"x", 2: good})
    answers = {part.index: (part.error_code, part.base_offset) for part in raw.produced()}
    unknown = (Error.UNKNOWN_TOPIC_OR_PARTITION, -1)
    assert answers == {0: (0, 0), 3: unknown, -1: unknown, 1: (Error.CORRUPT_MESSAGE, -1), 2: (0, 0)}


def test_pipelined_batches_keep_their_order_whatever_their_acks_and_sizes(raw, topic):
    values = [value * (20_000 if n % 20 == 0 else 1) for n, value in enumerate(numbers(150))]
    for n, value in enumerate(values):
        raw.send_produce(topic, {0: batch([value], "gzip" if n % 2 == 0 else "none")}, acks=(0, 1, -1)[n % 3])
    assert [ok(*raw.produced()).base_offset for _ in range(100)] == [n for n in range(150) if n % 3]
    assert raw.values(topic) == values


def test_records_without_acks_are_stored_although_their_producer_leaves_at_once(connect, node, raw, topic):
    with connect(node) as producer:
        for value in numbers(50):
            producer.send_produce(topic, {0: batch([value])}, acks=0)
    wait_for(lambda: raw.values(topic) == numbers(50))


def test_a_refusal_without_acks_closes_the_connection(raw, topic):
    assert raw.produce(topic, batch([b"a"]), acks=2).error_code == Error.INVALID_REQUIRED_ACKS
    raw.send_produce(topic, {3: batch([b"a"])}, acks=0)
    assert raw.is_closed()


@pytest.mark.parametrize("start", [0, 2, 8])
def test_a_seek_by_time_finds_the_first_kept_record_that_is_not_older(raw, topic, start):
    batches = [[10, 50, 20], [5, 6, 7], [40, 90, 60], [30], [70, 80, 80]]
    for times in batches:
        ok(raw.produce(topic, batch([Record(b"", time_ms=TIME_MS + ms) for ms in times], "gzip")))
    ok(raw.delete_records(topic, start))
    kept = [(offset, TIME_MS + ms) for offset, ms in enumerate(sum(batches, []))][start:]
    for wanted in range(TIME_MS, TIME_MS + 100, 5):
        found = ok(raw.list_offset(topic, wanted))
        assert (found.offset, found.timestamp) == next((one for one in kept if one[1] >= wanted), (-1, -1))
    newest = ok(raw.list_offset(topic, MAX_TIME))
    assert (newest.offset, newest.timestamp) == max(kept, key=lambda one: one[1])
    assert [ok(raw.list_offset(topic, wanted, partition=1)).offset for wanted in (0, MAX_TIME)] == [-1, -1]


def test_a_topic_may_give_records_the_time_of_their_arrival(raw, name):
    raw.create(name, 1, {"message.timestamp.type": "LogAppendTime"})
    told_ms = ok(raw.produce(name, batch(numbers(2), "zstd"))).log_append_time_ms
    assert told_ms == pytest.approx(time.time() * 1000, abs=60_000)
    ok(raw.alter(name, {"message.timestamp.type": "CreateTime"}))
    assert ok(raw.produce(name, batch(numbers(1)))).log_append_time_ms == -1
    assert [record.time_ms for record in raw.records(name)] == [told_ms, told_ms, TIME_MS]
    assert [raw.list_offset(name, ms).offset for ms in (told_ms, told_ms + 1)] == [0, -1]


def test_delete_records_moves_the_start_of_one_partition_into_a_batch(raw, client, topic):
    for partition in (0, 1):
        ok(raw.produce(topic, batch(numbers(10), "lz4"), partition))
    assert [ok(raw.delete_records(topic, before, 1)).low_watermark for before in (4, 2)] == [4, 4]
    assert (raw.values(topic, 0), raw.values(topic, 1)) == (numbers(10), numbers(4, 10))
    assert raw.fetch(topic, 3, 1).error_code == raw.delete_records(topic, 11).error_code == Error.OFFSET_OUT_OF_RANGE
    assert ok(raw.fetch(topic, 4, 1)).log_start_offset == 4

    assert ok(raw.delete_records(topic, -1)).low_watermark == 10
    wait_for(lambda: [message.offset for message in client.read_stream(topic)] == list(range(14, 20)))
    assert ok(raw.produce(topic, batch([b"next"]))).base_offset == 10
    assert decode(raw.fetch(topic, 10).records) == {10: Record(b"next")}


def test_retention_cuts_into_a_batch(raw, client, topic):
    client.update_stream(topic, max_messages=13)
    for partition in range(3):
        ok(raw.produce(topic, batch(numbers(10), "snappy"), partition))
    wait_for(lambda: [raw.bounds(topic, p) for p in range(3)] == [(10, 10), (7, 10), (0, 10)])
    assert raw.values(topic, 1) == numbers(7, 10)
    assert raw.fetch(topic, 6, 1).error_code == Error.OFFSET_OUT_OF_RANGE


@pytest.mark.slow
@pytest.mark.parametrize(("setting", "value", "start"), [("retention.ms", 1000, 8), ("retention.bytes", 1 << 20, 6)])
def test_retention_follows_the_settings_of_the_topic(raw, name, setting, value, start):
    raw.create(name, 2, {setting: value})
    for _ in range(8):
        ok(raw.produce(name, batch([bytes(600_000)])))
    wait_for(lambda: raw.bounds(name) == (start, 8))


def test_a_purge_empties_all_partitions_and_keeps_their_offsets(raw, client, topic):
    for partition in (0, 1):
        ok(raw.produce(topic, batch(numbers(3)), partition))
    client.purge(topic)
    assert [raw.bounds(topic, p) for p in range(3)] == [(3, 3), (3, 3), (0, 0)]
