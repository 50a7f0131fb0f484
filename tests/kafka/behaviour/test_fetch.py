"""The limits of a fetch, and how it waits."""

import time

import pytest
from batches import batch, decode, numbers
from raw import PATIENCE_MS, Error, ok
from support import wait_for

BATCH = batch([bytes(500)] * 2)
# Longer than the client waits for an answer.
FOR_EVER_MS = 2 * PATIENCE_MS
STARTS = {0: 0, 1: 0, 2: 0}


@pytest.fixture
def filled(raw, topic):
    """Each partition has four batches. Those of partition 0 are the oldest."""
    for partition in sorted([*STARTS] * 4):
        ok(raw.produce(topic, BATCH, partition))
    assert raw.bounds(topic, 2) == (0, 8)
    return topic


@pytest.fixture
def waiting(connect, node, topic):
    """Returns a connection that waits in a fetch of all partitions."""

    def waiting(**fields):
        wait_for(lambda: node.blocked_calls() == 0)
        reader = connect(node)
        reader.send_fetch(topic, STARTS, max_wait_ms=FOR_EVER_MS, **fields)
        wait_for(node.blocked_calls)
        return reader

    return waiting


def batch_counts(raw):
    return [len(ok(part).records) / len(BATCH) for part in raw.fetched()]


def test_only_the_first_batch_of_a_partition_or_of_the_answer_may_exceed_its_limit(raw, filled):
    size = len(BATCH)
    for limits, count in [
        ({}, 12),
        ({"each_max": 2 * size}, 6),
        ({"each_max": 2 * size - 1}, 3),
        ({"max_bytes": 5 * size + 9}, 5),
        ({"each_max": 1}, 3),
        ({"max_bytes": 1}, 1),
    ]:
        raw.send_fetch(filled, STARTS, **limits)
        assert sum(batch_counts(raw)) == count, limits


def test_a_backlog_starves_no_other_partition(raw, filled):
    for batches in (0.5, 1, 1.5, 2.5):
        served = set()
        # The node draws the partition that comes first.
        for _ in range(100):
            raw.send_fetch(filled, STARTS, max_bytes=int(batches * len(BATCH)))
            served |= {part.partition_index for part in raw.fetched() if part.records}
            if served == set(STARTS):
                break
        assert served == set(STARTS), batches


@pytest.mark.slow
def test_a_backlog_in_large_entries_does_not_keep_new_records_waiting(new_cluster, connect):
    raw = connect(*new_cluster().nodes)
    topic, small, large = raw.create("events", 3), batch([b"old"]), batch([bytes(400_000)])
    # Each small batch shares its entry of the log with a large one.
    for _ in range(500):
        raw.send_produce(topic, {0: small, 2: large})
        assert [part.error_code for part in raw.produced()] == [0, 0]
    ok(raw.produce(topic, BATCH, 1))
    raw.send_fetch(topic, {0: 0, 1: 0})
    backlog, live = raw.fetched()
    assert 0 < len(decode(backlog.records)) < 500 and live.records == BATCH


@pytest.mark.parametrize("isolation_level", [0, 1])
def test_a_fetch_begins_with_the_batch_that_has_the_offset(raw, filled, isolation_level):
    for offset in range(9):
        part = ok(raw.fetch(filled, offset, 1, isolation_level=isolation_level))
        assert list(decode(part.records)) == list(range(offset - offset % 2, 8))
        assert (part.log_start_offset, part.last_stable_offset, part.high_watermark) == (0, 8, 8)


def test_an_error_ends_the_wait_and_concerns_one_partition(raw, filled):
    raw.send_fetch(filled, {0: 8, 1: 9, 2: -1, 3: 0}, max_wait_ms=FOR_EVER_MS)
    errors = [part.error_code for part in raw.fetched()]
    assert errors == [0, Error.OFFSET_OUT_OF_RANGE, Error.OFFSET_OUT_OF_RANGE, Error.UNKNOWN_TOPIC_OR_PARTITION]


def test_a_fetch_waits_until_it_has_enough(raw, topic, waiting):
    reader = waiting(min_bytes=3 * len(BATCH))
    reader.send("ApiVersions", 0)
    for partition in (2, 1, 2):
        ok(raw.produce(topic, BATCH, partition))
    assert batch_counts(reader) == [0, 1, 2]
    ok(reader.receive())


def test_a_fetch_returns_too_little_when_its_time_is_over(raw, topic):
    ok(raw.produce(topic, BATCH))
    began = time.monotonic()
    assert raw.fetch(topic, min_bytes=1 << 20, max_wait_ms=100).records == BATCH
    assert time.monotonic() - began >= 0.1


def test_a_publish_ends_the_wait(client, topic, waiting):
    reader = waiting()
    client.publish(topic, *numbers(2))
    assert [record.value for part in reader.fetched() for record in decode(part.records).values()] == numbers(2)


def test_the_deletion_of_the_topic_ends_the_wait(raw, topic, waiting):
    reader = waiting()
    ok(raw.delete(topic))
    assert {part.error_code for part in reader.fetched()} == {Error.UNKNOWN_TOPIC_OR_PARTITION}


def test_the_wait_ends_with_its_connection(node, waiting):
    waiting().socket.close()
    wait_for(lambda: node.blocked_calls() == 0, within=10)


def test_no_fetch_session_is_opened(raw, topic):
    raw.send_fetch(topic, STARTS, session_epoch=0)
    assert ok(raw.receive()).session_id == 0
    assert raw.call("Fetch", session_id=7, session_epoch=1).error_code == Error.FETCH_SESSION_ID_NOT_FOUND
