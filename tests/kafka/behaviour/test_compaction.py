"""A compacted topic keeps the last record of each key at its offset, and consumers pass the gaps."""

import contextlib
import time

import kafka
import pytest
import rdkafka
import ticketrail
from batches import CODECS, TIME_MS, Record, batch
from confluent_kafka import TopicPartition
from kafka.record import MemoryRecords
from raw import COMPACTED, TOPIC_RESOURCE, Error, ok
from support import PATIENCE_S, wait_for

APPEND, SUBTRACT = 2, 3
OLD, NEW, TOMBSTONE = Record(b"old", b"ada"), Record(b"new", b"ada"), Record(None, b"ada")
OTHER = Record(b"only", b"bob")


def wait_for_a_compaction(raw, name):
    """Returns when the leader has compacted a newer topic. By then it would have compacted the older ones."""
    witness = raw.create(f"{name}-witness", 1, COMPACTED)
    ok(raw.produce(witness, batch([OLD, NEW])))
    wait_for(lambda: raw.kept(witness) == {1: NEW})


def test_the_last_records_keep_their_offsets_headers_times_and_codec(cluster, connect, raw, name):
    headers = (("a", b"1"), ("a", None), ("binary", b"\xff"))
    keys = [b"ada", b"once", b"bob", b"ada", b"bob", b"cy", b"cy", b"cy"]
    records = [Record(b"%d" % n, key, headers, TIME_MS + 7 * n) for n, key in enumerate(keys)]
    # All partitions have the same keys, and none replaces those of another.
    raw.create(name, len(CODECS), COMPACTED)
    for partition, codec in enumerate(CODECS):
        for part in (records[:5], records[5:6], records[6:]):
            ok(raw.produce(name, batch(part, codec), partition))
    last = {offset: records[offset] for offset in (1, 3, 4, 7)}
    for reader in map(connect, cluster.nodes):
        wait_for(lambda reader=reader: all(reader.kept(name, n) == last for n in range(len(CODECS))))
    for partition, (number, _) in enumerate(CODECS.values()):
        batches = MemoryRecords(bytes(raw.fetch(name, 0, partition).records))
        assert {one.compression_type for one in batches} == {number}
        assert raw.bounds(name, partition) == (0, 8)
    with rdkafka.consumer(cluster, name) as consumer:
        consumer.assign([TopicPartition(name, n) for n in range(len(CODECS))])
        for one in rdkafka.consume(consumer, len(last) * len(CODECS)):
            assert Record(one.value(), one.key(), tuple(one.headers()), one.timestamp()[1]) == last[one.offset()]


def test_a_batch_that_has_lost_records_can_lose_more(raw, name):
    records = [Record(b"first", b"%d" % n) for n in range(4)]
    ok(raw.produce(raw.create(name, 1, COMPACTED), batch(records, "lz4")))
    expected = dict(enumerate(records))
    for offset in (1, 3, 0):
        later = expected.pop(offset)._replace(value=b"second")
        expected[ok(raw.produce(name, batch([later]))).base_offset] = later
        wait_for(lambda: raw.kept(name) == expected)


def test_an_empty_key_is_a_key_and_an_empty_value_is_no_tombstone(raw, name):
    records = [Record(b"old", b""), Record(b"new", b""), Record(b"", b"bob"), OLD, TOMBSTONE]
    ok(raw.produce(raw.create(name, 1, COMPACTED | {"delete.retention.ms": 1}), batch(records)))
    wait_for(lambda: raw.kept(name) == {1: records[1], 2: records[2]})


def test_a_record_without_a_key_is_refused_with_its_batch(raw, client, name):
    raw.create(name, 1, COMPACTED)
    answer = raw.produce(name, batch([OTHER, Record(b"no key")], "gzip"))
    assert (answer.error_code, [one.batch_index for one in answer.record_errors]) == (Error.INVALID_RECORD, [1])
    with pytest.raises(ticketrail.Error) as refusal:
        client.publish(name, b"no key")
    assert (refusal.value.reason, raw.bounds(name)) == ("KEY_REQUIRED", (0, 0))


def test_a_key_is_the_same_in_both_worlds(raw, client, name):
    ok(raw.produce(raw.create(name, 1, COMPACTED), batch([OLD])))
    client.publish(name, b"replaces a record", group_key="ada")
    client.publish(name, b"is replaced", group_key="bob")
    ok(raw.produce(name, batch([OTHER])))
    wait_for(lambda: list(raw.kept(name)) == [1, 3])
    wait_for(lambda: [one.body for one in client.read_stream(name)] == [b"replaces a record", OTHER.value])


def test_a_tombstone_stays_for_its_time(raw, name):
    ok(raw.produce(raw.create(name, 1, COMPACTED), batch([OLD, TOMBSTONE, OTHER])))
    wait_for(lambda: raw.kept(name) == {1: TOMBSTONE, 2: OTHER})
    wait_for_a_compaction(raw, name)
    assert raw.kept(name) == {1: TOMBSTONE, 2: OTHER}
    ok(raw.alter(name, {"delete.retention.ms": 100}))
    wait_for(lambda: raw.kept(name) == {2: OTHER})


def test_no_record_is_removed_before_the_least_lag(raw, name):
    raw.create(name, 1, COMPACTED | {"min.compaction.lag.ms": 3000, "max.compaction.lag.ms": 3000})
    began = time.monotonic()
    ok(raw.produce(name, batch([OLD, NEW])))
    wait_for(lambda: raw.kept(name) == {1: NEW})
    # The cluster's clock may be a little behind.
    assert time.monotonic() - began > 2.5


def test_new_records_are_left_alone_until_the_greatest_lag(raw, name):
    ok(raw.produce(raw.create(name, 1, {"cleanup.policy": "compact"}), batch([OLD, NEW])))
    wait_for_a_compaction(raw, name)
    assert raw.kept(name) == {0: OLD, 1: NEW}
    ok(raw.alter(name, {"max.compaction.lag.ms": 100}))
    wait_for(lambda: raw.kept(name) == {1: NEW})


@pytest.mark.parametrize(
    "wrong", [{"cleanup.policy": "compact,shred"}, {"min.compaction.lag.ms": 101}, {"delete.retention.ms": -1}]
)
def test_wrong_settings_change_nothing(raw, name, wrong):
    before = raw.configs(raw.create(name, 1, COMPACTED))
    for answer in (raw.alter(name, wrong), raw.try_create(f"{name}-new", 1, COMPACTED | wrong)):
        assert answer.error_code == Error.INVALID_CONFIG
    assert raw.configs(name) == before


def test_retention_applies_only_if_the_policy_has_delete(raw, name):
    limits = {"retention.ms": 1000, "retention.bytes": 1}
    topics = [f"{name}-{n}" for n in range(3)]
    for topic, policy in zip(topics, ["compact", "compact,delete", "delete,compact"], strict=True):
        raw.create(topic, 1, COMPACTED | limits | {"cleanup.policy": policy})
        for record in (OTHER, NEW):
            ok(raw.produce(topic, batch([record])))
    only_compacted, *others = topics
    wait_for(lambda: all(raw.bounds(topic) == (2, 2) for topic in others))
    assert raw.kept(only_compacted) == {0: OTHER, 1: NEW}
    assert raw.configs(only_compacted).items() >= {("cleanup.policy", "compact"), ("retention.ms", "1000")}
    ok(raw.alter(only_compacted, {"cleanup.policy": "delete"}))
    wait_for(lambda: raw.bounds(only_compacted) == (2, 2))


def test_the_policy_of_a_filled_topic_changes(raw, name):
    def edit(operation):
        configs = [{"name": "cleanup.policy", "config_operation": operation, "value": "compact"}]
        resource = {"resource_type": TOPIC_RESOURCE, "resource_name": name, "configs": configs}
        ok(*raw.call("IncrementalAlterConfigs", resources=[resource]).responses)
        return sorted(raw.configs(name)["cleanup.policy"].split(","))

    ok(raw.produce(raw.create(name, 1, COMPACTED | {"cleanup.policy": "delete"}), batch([OLD, NEW])))
    assert edit(APPEND) == ["compact", "delete"]
    wait_for(lambda: raw.kept(name) == {1: NEW})
    assert edit(SUBTRACT) == ["delete"]
    ok(raw.produce(name, batch([OLD, Record(b"no key")])))
    wait_for_a_compaction(raw, name)
    assert raw.kept(name) == {1: NEW, 2: OLD, 3: Record(b"no key")}


def test_a_committed_offset_inside_a_gap_is_not_out_of_range(node, raw, client, name, group):
    raw.create(name, 1, COMPACTED)
    for records in ([OLD] * 3, [OLD, NEW, OTHER]):
        ok(raw.produce(name, batch(records)))
    ok(raw.commit(group, name, 1))
    wait_for(lambda: raw.kept(name) == {4: NEW, 5: OTHER})
    wait_for(lambda: client.get_group(name, group).lag == 2)
    with rdkafka.consumer(node, group, {"auto.offset.reset": "error"}) as consumer:
        consumer.subscribe([name])
        assert [one.offset() for one in rdkafka.consume(consumer, 2)] == [4, 5]
    wait_for(lambda: client.get_group(name, group).lag == 0)


def test_consumers_pass_a_gap_at_the_end(node, connect, raw, client, name, group):
    ok(raw.produce(raw.create(name, 1, COMPACTED | {"delete.retention.ms": 1}), batch([OTHER, OLD, TOMBSTONE])))
    wait_for(lambda: raw.kept(name) == {0: OTHER})
    assert raw.bounds(name) == (0, 3)
    # kafka-go fetches in version 10, and would hand a marker to its program.
    assert not ok(connect(node, versions={"Fetch": 10}).fetch(name, 1)).records
    assert rdkafka.kcat(node, "-t", name, "-C", "-o", "beginning", "-e", "-q").stdout == "only\n"
    options = {"bootstrap_servers": node.kafka_address, "auto_offset_reset": "earliest"}
    with contextlib.closing(kafka.KafkaConsumer(name, consumer_timeout_ms=PATIENCE_S * 1000, **options)) as consumer:
        assert next(consumer).value == OTHER.value
        wait_for(lambda: not consumer.poll(100) and consumer.position(kafka.TopicPartition(name, 0)) == 3)
    ok(raw.commit(group, name, 1))
    wait_for(lambda: client.get_group(name, group).lag == 0)
    assert ok(raw.produce(name, batch([NEW]))).base_offset == 3


def test_a_leasing_group_counts_the_records_that_it_has_missed(raw, client, name, group):
    client.create_group(raw.create(name, 1, COMPACTED), group, start="earliest")
    ok(raw.produce(name, batch([OLD, OTHER, OLD, NEW])))
    wait_for(lambda: client.get_group(name, group).stats.compacted == 2)
    assert client.get_group(name, group).lag == 2
    messages = client.receive(name, group=group, max_messages=10, wait=PATIENCE_S)
    assert [one.body for one in messages] == [OTHER.value, NEW.value]
    client.acknowledge(messages)
    wait_for(lambda: client.get_group(name, group).lag == 0)


def test_a_record_that_came_as_a_dead_letter_is_compacted(raw, client, name, group):
    letters = raw.create(f"{name}-letters", 1, COMPACTED)
    client.create_group(raw.create(name), group, start="earliest", dead_letter=letters)
    ok(raw.produce(name, batch([OLD])))
    client.receive(name, group=group, wait=PATIENCE_S)[0].reject()
    wait_for(lambda: raw.bounds(letters) == (0, 1))
    ok(raw.produce(letters, batch([NEW])))
    wait_for(lambda: raw.kept(letters) == {1: NEW})


def test_a_tombstone_of_our_own_clients_deletes_its_key_in_all_partitions(raw, client, name):
    raw.create(name, 3, COMPACTED | {"delete.retention.ms": 1})
    for partition in range(3):
        ok(raw.produce(name, batch([OLD, OTHER]), partition))
    client.publish(name, b"", group_key="ada", tombstone=True)
    wait_for(lambda: all(raw.kept(name, partition) == {1: OTHER} for partition in range(3)))


def test_only_a_committed_record_replaces_another(raw, transactional, name):
    ok(raw.produce(raw.create(name, 1, COMPACTED), batch([OLD])))
    producer = transactional()
    producer.write(name, NEW)
    wait_for_a_compaction(raw, name)
    assert (producer.abort(), raw.kept(name)) == (0, {0: OLD})
    producer.write(name, NEW)
    assert producer.commit() == 0
    wait_for(lambda: raw.kept(name) == {2: NEW})
