"""Kafka's clients share streams with gRPC, the command line, and the clients of RabbitMQ and Redis."""

import collections
import contextlib
import itertools
import random
import re

import kafka
import pytest
import rdkafka
import ticketrail
from batches import CODECS, TIME_MS, Record, batch, decode, numbers
from kafka.record import MemoryRecords
from raw import Error, ok
from rdkafka import kcat
from support import PATIENCE_S, objects, wait_for
from support.programs import output


def receive(client, topic, group, count=1000):
    return wait_for(lambda: client.receive(topic, group=group, max_messages=count, wait=1))


def test_kcat_and_the_command_line_share_a_topic(cluster, node, name):
    kcat(node, "-t", name, "-P", "-K:", input="customer-12:charged\n")
    cluster.cli("group", "create", name, "billing", "--from", "earliest")
    assert cluster.cli("consume", name, "--group", "billing", "--count", 1, "--ack", "--raw").stdout == "charged"
    cluster.cli("publish", name, "shipped", "--group-key", "customer-12")
    read = kcat(node, "-t", name, "-C", "-o", "beginning", "-e", "-q", "-f", r"%o %k %s\n")
    assert read.stdout == "0 customer-12 charged\n1 customer-12 shipped\n"


def test_a_record_is_a_message(raw, client, topic):
    headers = (("a", b"first"), ("a", b"last"), ("binary", b"\xff"))
    records = [Record(b"a", b"text", headers), Record(None, b"\xff"), Record(b"", b"k" * 129), Record(b"b")]
    ok(raw.produce(topic, batch(records, "zstd")))
    messages = list(client.read_stream(topic))
    assert [(one.body, one.group_key, one.extra.key, one.extra.tombstone) for one in messages] == [
        (b"a", "text", b"", False),
        (b"", "", b"\xff", True),
        (b"", "", b"k" * 129, False),
        (b"b", "", b"", False),
    ]
    assert (messages[0].headers, messages[0].extra.record_time_ms) == ({"a": "last", "binary": b"\xff"}, TIME_MS)


def test_a_message_is_a_record(raw, client, name):
    client.create_stream(name, keep_forever=True)
    client.publish(name, b"a", group_key="ada", headers={"colour": "red", "count": 2}, content_type="text/plain")
    client.publish(name, b"")
    full, empty = raw.records(name)
    times = [round(message.published_at.timestamp() * 1000) for message in client.read_stream(name)]
    assert (full.value, full.key, full.time_ms, empty) == (b"a", b"ada", times[0], Record(b"", time_ms=times[1]))
    assert dict(full.headers) == {"colour": b"red", "count": b"2", "content-type": b"text/plain"}
    assert [raw.list_offset(name, ms).offset for ms in (times[0], times[1] + 1)] == [0, -1]


@pytest.mark.parametrize("keys", [50, pytest.param(20_000, marks=pytest.mark.slow)])
def test_our_group_gets_all_partitions_in_order_for_each_key_also_after_a_seek(raw, client, topic, group, keys):
    dice = random.Random(keys)
    names = [(b"%d", b"\xff%d", b"%200d")[n % 3] % n for n in range(keys)]
    # Half of the records have the key of a near one, and half have any.
    records = [Record(b"%d" % n, dice.choice([names[n // 3], dice.choice(names)])) for n in range(3 * keys)]
    for first in range(0, len(records), size := keys // 10):
        ok(raw.produce(topic, batch(records[first : first + size], "lz4"), dice.randrange(3)))
    client.create_group(topic, group, start="earliest")
    for start in (0, keys + 1):
        if start:
            client.seek_group(topic, group, start)
        waiting = collections.defaultdict(collections.deque)
        for record in records[start:]:
            waiting[record.key].append(record.value)
        while any(waiting.values()):
            held = receive(client, topic, group) + client.receive(topic, group=group, max_messages=1000, wait=0)
            by_key = {one.extra.key or one.group_key.encode(): one.body for one in held}
            assert len(by_key) == len(held) and by_key == {key: waiting[key].popleft() for key in by_key}
            client.acknowledge(held)
        assert client.get_group(topic, group).lag == 0


def test_a_key_is_the_same_in_both_worlds(raw, client, topic, group):
    client.create_group(topic, group, start="earliest")
    ok(raw.produce(topic, batch([Record(b"0", b"ada")])))
    client.publish(topic, b"1", group_key="ada")
    ok(raw.produce(topic, batch([Record(b"2", b"ada")]), 2))
    for value in numbers(3):
        (message,) = receive(client, topic, group)
        assert message.body == value
        message.ack()


@pytest.mark.parametrize("publish", ["publish", "publish_to_exchange"])
def test_publishes_are_spread_and_each_key_stays_in_one_partition(raw, client, topic, publish):
    client.create_exchange(topic, "fanout")
    client.bind(topic, topic)
    messages = [ticketrail.Message(body=b"%d" % n, properties={"group_key": f"key-{n % 30}"}) for n in range(90)]
    for bodies in (messages[:70], messages[70:], *([value] for value in numbers(90, 110))):
        getattr(client, publish)(topic, *bodies)
    partitions = [raw.records(topic, partition) for partition in range(3)]
    assert sorted((record.value for record in sum(partitions, [])), key=int) == numbers(110)
    assert sum(records[-1].key is None for records in partitions) > 1
    for records in partitions:
        keyed = [record for record in records if record.key]
        keys = {record.key.decode() for record in keyed}
        assert keys
        assert [record.value for record in keyed] == [one.body for one in messages if one.properties.group_key in keys]


def test_a_delayed_message_gets_its_offset_when_it_is_due(raw, client, name):
    client.publish(raw.create(name), b"never", delay=3600)
    ok(raw.produce(name, batch([b"now"])))
    client.publish(name, b"soon", delay=0.05)
    wait_for(lambda: raw.values(name) == [b"now", b"soon"])


def test_an_enlarged_stream_keeps_its_messages_and_offsets_in_partition_0(raw, client, name):
    client.create_stream(name, max_messages=8)
    client.publish(name, *numbers(10))
    wait_for(lambda: raw.bounds(name) == (2, 10))
    client.update_stream(name, max_messages=100)
    ok(raw.enlarge(name, 2))
    assert [ok(raw.produce(name, batch([b"10"]), partition)).base_offset for partition in (1, 0)] == [0, 10]
    assert (raw.values(name), raw.values(name, 1)) == (numbers(2, 11), [b"10"])


def test_a_search_looks_into_compressed_batches(cluster, raw, topic):
    for codec in CODECS:
        ok(raw.produce(topic, batch([b"order 47", b"order 4712", Record(b"", headers=(("a", b"order 4712"),))], codec)))
    found = objects(cluster.cli, "message", "search", "Order 4712", "--queue", topic)
    assert [int(one["offset"]) for one in found] == [n for n in range(3 * len(CODECS)) if n % 3]


def test_dead_letters_are_corrected_and_redriven_to_their_group_alone(cluster, raw, client, topic, group):
    records = [Record(b"good"), Record(b"typo", b"\xff"), Record(b"early", b"ada", (("colour", b"red"),))]
    ok(raw.produce(topic, batch(records, "gzip"), 1))
    client.create_queue(dead := f"{topic}.dead")
    client.create_group(topic, group, start="earliest", dead_letter=dead)
    good, *bad = receive(client, topic, group)
    good.ack()
    for message in bad:
        message.reject()
    wait_for(lambda: client.stats(dead).ready == 2)
    typo, early = client.read_dead_letters(dead)
    assert (typo.body, early.body) == (b"typo", b"early")

    cluster.cli("dead", "edit", dead, typo.id, "--body", "corrected")
    assert [(one.body, one.extra.key) for one in receive(client, topic, group)] == [(b"corrected", b"\xff")]
    client.redrive(dead)
    (again,) = receive(client, topic, group)
    assert (again.body, again.group_key, again.headers["colour"]) == (b"early", "ada", "red")
    assert [raw.records(topic, partition) for partition in range(3)] == [[], records, []]


def test_a_record_that_is_redriven_to_another_topic_comes_without_the_rest_of_its_batch(raw, client, topic, group):
    records = [Record(b"before"), Record(None, b"\xff"), Record(b"after")]
    ok(raw.produce(topic, batch(records, "zstd")))
    client.create_queue(dead := f"{topic}.dead")
    client.create_group(topic, group, start="earliest", dead_letter=dead)
    receive(client, topic, group)[1].reject()
    wait_for(lambda: client.stats(dead).ready)
    ok(raw.delete(topic))
    client.redrive(dead, to=(other := raw.create(f"{topic}-other")))
    assert [(one.value, one.key) for one in wait_for(lambda: raw.records(other))] == [(None, b"\xff")]


def test_a_group_has_either_leases_or_positions(raw, client, topic, group):
    client.create_group(topic, "leases", start="earliest")
    assert raw.commit("leases", topic, 0).error_code == Error.INCONSISTENT_GROUP_PROTOCOL
    ok(raw.commit(group, topic, 0))
    for call in [
        lambda: client.receive(topic, group=group),
        lambda: client.create_group(topic, group, start="earliest"),
        lambda: client.update_group(topic, group, lease=5),
    ]:
        with pytest.raises(ticketrail.Error) as refusal:
            call()
        assert refusal.value.reason == "WRONG_GROUP_TYPE"


def test_pika_reads_a_topic_from_the_middle_of_a_batch(node, raw, topic):
    for partition in (2, 1):
        ok(raw.produce(topic, batch([Record(value, None, (("a", b"b"),)) for value in numbers(2)], "lz4"), partition))
    with node.connect() as connection:
        channel = connection.channel()
        channel.basic_qos(prefetch_count=10)
        deliveries = channel.consume(topic, arguments={"x-stream-offset": 1}, inactivity_timeout=PATIENCE_S)
        got = [(one.headers["a"], body) for _, one, body in itertools.islice(deliveries, 3)]
    assert got == [("b", b"1"), ("b", b"0"), ("b", b"1")]


@pytest.mark.slow
def test_redis_cli_reads_and_writes_a_topic(new_cluster, connect):
    (node,) = new_cluster(redis=True).nodes

    def redis(command):
        return output("redis-cli", "-h", node.host, "-p", str(node.redis_port), *command.split()).split()

    raw = connect(node)
    ok(raw.produce(raw.create("events"), batch([Record(b"a", b"ada"), Record(b"b", b"bob")], "gzip")))
    redis("XADD events * body c")
    assert raw.values("events") == [b"a", b"b", b"c"]
    assert redis("XRANGE events - +")[2::3] == ["a", "b", "c"]
    redis("XGROUP CREATE events billing 0")
    assert redis("XREADGROUP GROUP billing ada STREAMS events >")[3::3] == ["a", "b", "c"]


@pytest.mark.slow
def test_consumers_pass_the_messages_that_a_redis_client_has_deleted(new_cluster, connect):
    (node,) = new_cluster(redis=True).nodes

    def redis(*command):
        return output("redis-cli", "-h", node.host, "-p", str(node.redis_port), *command).strip()

    def add_and_delete():
        assert redis("XDEL", topic, redis("XADD", topic, "*", "body", "gone")) == "1"

    topic = connect(node).create("events")
    redis("XADD", topic, "*", "body", "a")
    add_and_delete()
    with rdkafka.consumer(node, "billing") as consumer:
        consumer.subscribe([topic])
        assert [message.value() for message in rdkafka.consume(consumer, 1)] == [b"a"]
        consumer.pause(assigned := consumer.assignment())
        add_and_delete()
        consumer.resume(assigned)
        wait_for(lambda: not rdkafka.checked(consumer.consume(1, 0.1)) and consumer.position(assigned)[0].offset == 3)
    assert kcat(node, "-t", topic, "-C", "-o", "beginning", "-e", "-q").stdout == "a\n"
    options = {"bootstrap_servers": node.kafka_address, "auto_offset_reset": "earliest"}
    with contextlib.closing(kafka.KafkaConsumer(topic, **options)) as consumer:
        assert next(consumer).value == b"a"
        wait_for(lambda: not consumer.poll(100) and consumer.position(kafka.TopicPartition(topic, 0)) == 3)


def redis_cli(node, *command):
    return output("redis-cli", "-h", node.host, "-p", str(node.redis_port), *command)


def entry_ids(node, topic):
    return re.findall(r"^\d+-\d+$", redis_cli(node, "XRANGE", topic, "-", "+"), re.MULTILINE)


def test_a_deleted_record_leaves_no_marker_that_a_client_could_take_for_a_record(new_cluster, connect):
    (node,) = new_cluster(redis=True).nodes
    # kafka-go fetches in version 10.
    raw, old = connect(node), connect(node, versions={"Fetch": 10})
    topic = raw.create("events")
    for value in numbers(5):
        ok(raw.produce(topic, batch([value])))
    redis_cli(node, "XDEL", topic, *(entry_ids(node, topic)[n] for n in (1, 2, 4)))

    def offsets(reader, offset, **fields):
        """Of the batches, with a marker's as a negative number."""
        batches = MemoryRecords(bytes(ok(reader.fetch(topic, offset, **fields)).records))
        return [-one.base_offset if one.is_control_batch else one.base_offset for one in batches]

    assert [offsets(raw, offset) for offset in (0, 1, 4)] == [[0, 3, -4], [3, -4], [-4]]
    assert [offsets(old, offset) for offset in (0, 1, 4)] == [[0, 3], [3], []]
    assert [offsets(raw, offset, max_bytes=1) for offset in (0, 1)] == [[0], [3]]


def test_the_rest_of_a_batch_stays_as_it_was_sent_when_a_record_is_deleted(new_cluster, connect):
    (node,) = new_cluster(redis=True).nodes
    raw, headers = connect(node), (("a", b"1"), ("a", None))
    records = [Record(value, b"\xff", headers, TIME_MS + int(value)) for value in numbers(3)]
    ok(raw.produce(topic := raw.create("events"), batch(records, "zstd")))
    redis_cli(node, "XDEL", topic, entry_ids(node, topic)[1])
    assert raw.kept(topic) == {0: records[0], 2: records[2]}
    assert {one.compression_type for one in MemoryRecords(bytes(raw.fetch(topic).records))} == {CODECS["zstd"][0]}


def test_deleted_records_are_gone_for_all_readers(new_cluster, connect):
    cluster = new_cluster(redis=True)
    raw = connect(*cluster.nodes)
    topic, records = raw.create("events", 2), [Record(value, time_ms=TIME_MS) for value in numbers(12_000)]
    ok(raw.produce(topic, batch([b"oldest"])))
    ok(raw.produce(topic, batch(records), 1))
    ok(raw.delete_records(topic, 11_999, 1))
    assert len(entry_ids(raw.node, topic)) == 2
    with cluster.client() as client:
        assert [message.body for message in client.read_stream(topic)] == [b"oldest", b"11999"]
    assert decode(raw.fetch(topic, 11_999, 1).records)[11_999] == records[-1]


def test_no_header_of_a_copied_record_acts_as_a_command(raw, client, name):
    headers = {"x-deduplication-id": "once", "x-delay": 9999}
    client.publish(raw.create(name), b"job", deduplication_id="once", headers=headers)
    (copy,) = raw.records(name)
    for _ in range(2):
        ok(raw.produce(name, batch([copy])))
    assert raw.records(name) == [copy] * 3
