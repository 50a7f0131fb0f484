"""An idempotent producer stores nothing twice, and nothing out of order."""

import signal

import pytest
from batches import batch, numbers
from raw import Error, ok
from support import wait_for

GAP, FENCED, UNKNOWN = Error.OUT_OF_ORDER_SEQUENCE_NUMBER, Error.INVALID_PRODUCER_EPOCH, Error.UNKNOWN_PRODUCER_ID

# Each step is the epoch and the sequence of a batch of two records, and the offset or the error that it gets.
STORIES = {
    "a repetition gets its first offset": [(0, 0, 0), (0, 2, 2), (0, 0, 0), (0, 2, 2), (0, 4, 4)],
    "five batches are remembered": [*((0, n, n) for n in range(0, 12, 2)), (0, 2, 2), (0, 0, GAP)],
    "a gap is refused until it is filled": [(0, 0, 0), (0, 4, GAP), (0, 2, 2), (0, 4, 4)],
    "an overlap is refused": [(0, 0, 0), (0, 1, GAP)],
    "a new epoch begins at 0 and ends the old": [(0, 0, 0), (1, 2, GAP), (1, 0, 2), (0, 2, FENCED), (0, 0, FENCED)],
    "an unknown producer begins at 0": [(0, 2, UNKNOWN), (3, 0, 0)],
    "a batch that wraps around is no repetition": [(0, 0, 0), (0, 2**31 - 1, GAP), (0, 2, 2)],
}


@pytest.mark.parametrize("story", STORIES)
def test_sequences(raw, topic, story):
    producer, steps = raw.new_producer(), STORIES[story]
    for epoch, sequence, _ in steps:
        raw.send_produce(topic, {0: batch(numbers(2), producer=producer, epoch=epoch, sequence=sequence)})
    expected = [(outcome, -1) if isinstance(outcome, Error) else (0, outcome) for *_, outcome in steps]
    assert [(part.error_code, part.base_offset) for _ in steps for part in raw.produced()] == expected
    assert raw.bounds(topic) == (0, max(offset for _, offset in expected) + 2)


def test_each_producer_has_its_own_sequence_in_each_partition_on_all_nodes(cluster, connect, raw, topic):
    batches = [batch([b"a"], producer=raw.new_producer()) for _ in range(2)]
    for writer in map(connect, cluster.nodes):
        assert [ok(writer.produce(topic, one, p)).base_offset for p in (0, 1) for one in batches] == [0, 1, 0, 1]


def test_a_sequence_outlives_its_records_but_not_its_topic(raw, topic):
    sent = batch([b"a"], producer=raw.new_producer())
    ok(raw.produce(topic, sent))
    ok(raw.delete_records(topic, 1))
    assert (ok(raw.produce(topic, sent)).base_offset, raw.values(topic)) == (0, [])
    ok(raw.delete(topic))
    ok(raw.produce(raw.create(topic), sent))
    assert raw.values(topic) == [b"a"]


def test_a_producer_goes_on_in_a_topic_that_was_created_again(raw, topic):
    old = raw.new_producer()
    ok(raw.produce(topic, batch([b"a"], producer=old)))
    ok(raw.delete(topic))
    raw.create(topic)
    errors = [raw.produce(topic, batch([b"b"], producer=old, sequence=n)).error_code for n in (1, 3, 2)]
    assert errors == [0, GAP, 0]
    new = raw.new_producer()
    for where in (topic, raw.create(f"{topic}-first")):
        assert raw.produce(where, batch([b"c"], producer=new, sequence=1)).error_code == UNKNOWN


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_200_000_producers_of_one_record_lock_nobody_out(new_cluster, connect):
    cluster, in_flight = new_cluster(), range(250)
    raw = connect(*cluster.nodes)
    topic, steady = raw.create("events", 2), raw.new_producer()
    for turn in range(200_000 // len(in_flight)):
        for _ in in_flight:
            raw.send("InitProducerId", transactional_id=None)
        for producer in [ok(raw.receive()).producer_id for _ in in_flight]:
            raw.send_produce(topic, {0: batch([b"once"], producer=producer)})
        for _ in in_flight:
            ok(*raw.produced())
        assert ok(raw.produce(topic, batch([b"often"], producer=steady, sequence=turn), 1)).base_offset == turn
    assert raw.bounds(topic) == (0, 200_000)
    with cluster.client() as client:
        client.producer("ours").publish(topic, b"by gRPC")
    assert raw.node.resident_bytes() < 400 << 20


def test_batches_behind_one_that_exceeds_the_quota_are_told_whether_they_are_stored(new_cluster, connect):
    cluster = new_cluster()
    raw, large = connect(*cluster.nodes), batch([bytes(60_000)])
    cluster.cli("namespace", "quota", "default", "--max-bytes=100KiB")
    ok(raw.produce(topic := raw.create("events", 3), large))
    # An idempotent producer must not take the gap for a loss of its records.
    after_a_gap = batch([b"b"], producer=raw.new_producer(), sequence=1)
    raw.send_produce(topic, {0: large, 1: batch([b"a"]), 2: after_a_gap})
    full = (Error.NOT_ENOUGH_REPLICAS, -1)
    assert [(part.error_code, part.base_offset) for part in raw.produced()] == [full, (0, 0), full]
    assert [connect(*cluster.nodes).bounds(topic, partition) for partition in range(3)] == [(0, 1), (0, 1), (0, 0)]
    wait_for(lambda: "has reached its quota of 102400 bytes" in raw.node.log())


def test_a_forgotten_producer_keeps_its_order_at_a_full_quota(new_cluster, connect):
    cluster = new_cluster()
    raw = connect(*cluster.nodes)
    producer = raw.new_producer()
    ok(raw.delete(raw.create("events")))
    topic = raw.create("events")
    large, small = batch([bytes(60_000)], producer=producer, sequence=7), batch([b"a"], producer=producer, sequence=8)
    cluster.cli("namespace", "quota", "default", "--max-bytes=100KiB")
    ok(raw.produce(topic, batch([bytes(60_000)])))
    # The refusal of the first ends the connection, so the node must find both at once.
    raw.node.freeze()
    for one in (large, small):
        raw.send_produce(topic, {0: one})
    raw.node.process.send_signal(signal.SIGCONT)
    assert [raw.produced()[0].error_code for _ in range(2)] == [Error.NOT_ENOUGH_REPLICAS] * 2
    cluster.cli("namespace", "quota", "default", "--max-bytes=none")
    raw = connect(*cluster.nodes)
    assert [ok(raw.produce(topic, one)).base_offset for one in (large, small)] == [1, 2]
