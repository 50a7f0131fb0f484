"""`retention.bytes` applies to each partition, and to whole batches."""

from batches import batch, decode, numbers
from raw import PATIENCE_MS, Error, ok
from support import wait_for


def test_a_busy_partition_takes_nothing_from_a_quiet_one(raw, client, name, group):
    client.create_group(raw.create(name, 2, {"retention.bytes": 1_000_000}), group, start="earliest")
    ok(raw.produce(name, batch(numbers(10)), 1))
    for _ in range(10):
        ok(raw.produce(name, batch([bytes(150_000)] * 2)))
    # Three batches would be less than the limit.
    wait_for(lambda: raw.bounds(name) == (12, 20))
    assert raw.fetch(name, 11).error_code == Error.OFFSET_OUT_OF_RANGE
    assert (len(raw.values(name)), raw.values(name, 1)) == (8, numbers(10))
    wait_for(lambda: client.get_group(name, group).stats.cut == 12)
    assert client.get_group(name, group).lag == 18


def test_the_newest_batch_is_never_cut(connect, node, raw, name):
    reader, values = connect(node), [bytes(1000)] * 500
    reader.send_fetch(raw.create(name, 1, {"retention.bytes": 100_000}), {0: 0}, max_wait_ms=PATIENCE_MS)
    ok(raw.produce(name, batch(values)))
    assert len(decode(reader.fetched()[0].records)) == 500
    ok(raw.produce(name, batch(values)))
    wait_for(lambda: raw.bounds(name) == (500, 1000))
    assert raw.values(name) == values


def test_no_record_of_an_open_transaction_is_cut(raw, transactional, name):
    producer = transactional()
    ok(raw.produce(raw.create(name, 1, {"retention.bytes": 1}), batch([b"older"])))
    ok(raw.produce(name, batch([b"before"])))
    for value in numbers(3):
        producer.write(name, value)
    ok(raw.produce(name, batch([b"behind"])))
    # Uncommitted records push nothing out, since they may be aborted.
    wait_for(lambda: raw.bounds(name) == (1, 6))
    assert producer.commit() == 0
    wait_for(lambda: raw.bounds(name) == (5, 6))
