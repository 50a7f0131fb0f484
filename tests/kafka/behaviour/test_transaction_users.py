"""Each of Kafka's clients runs transactions. Other protocols get only what is committed, and operators can abort."""

import asyncio
import contextlib
import itertools
import json

import aiokafka
import kafka
import rdkafka
from batches import Record, batch
from confluent_kafka import TopicPartition
from raw import Error, ok
from support import PATIENCE_S, wait_for
from support.programs import output

# A value, the offset that is sent with it, and whether their transaction is committed.
STEPS = [(b"first", 1, True), (b"aborted", 2, False), (b"second", 3, True), (b"aborted last", 4, False)]
COMMITTED = [b"first", b"second"]


def test_librdkafka(node, raw, name, group):
    producer = rdkafka.producer(node, {"transactional.id": raw.create(name)})
    producer.init_transactions(PATIENCE_S)
    with rdkafka.consumer(node, group, {"enable.auto.commit": False}) as consumer:
        for value, offset, commits in STEPS:
            producer.begin_transaction()
            rdkafka.produce(producer, name, [Record(value)])
            offsets = [TopicPartition(name, 0, offset)]
            producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), PATIENCE_S)
            (producer.commit_transaction if commits else producer.abort_transaction)(PATIENCE_S)
        consumer.assign([TopicPartition(name, 0, 0)])
        assert [one.value() for one in rdkafka.consume(consumer, 2)] == COMMITTED
    assert raw.position(group, name) == 3


def test_kafka_python(node, raw, name, group):
    server, place = {"bootstrap_servers": node.kafka_address}, kafka.TopicPartition(raw.create(name), 0)
    with contextlib.closing(kafka.KafkaProducer(transactional_id=name, **server)) as producer:
        producer.init_transactions()
        for value, offset, commits in STEPS:
            producer.begin_transaction()
            producer.send(name, value).get(PATIENCE_S)
            producer.send_offsets_to_transaction({place: kafka.OffsetAndMetadata(offset, "", -1)}, group)
            producer.commit_transaction() if commits else producer.abort_transaction()
    options = {"isolation_level": "read_committed", "auto_offset_reset": "earliest", **server}
    with contextlib.closing(kafka.KafkaConsumer(name, consumer_timeout_ms=PATIENCE_S * 1000, **options)) as consumer:
        assert [one.value for one in itertools.islice(consumer, 2)] == COMMITTED
        wait_for(lambda: not consumer.poll(100) and consumer.position(place) == len(STEPS))
    assert raw.position(group, name) == 3


def test_aiokafka(node, raw, name, group):
    server, place = {"bootstrap_servers": node.kafka_address}, aiokafka.TopicPartition(raw.create(name), 0)

    async def run():
        async with aiokafka.AIOKafkaProducer(transactional_id=name, **server) as producer:
            for value, offset, commits in STEPS:
                await producer.begin_transaction()
                await producer.send_and_wait(name, value)
                await producer.send_offsets_to_transaction({place: offset}, group)
                await (producer.commit_transaction() if commits else producer.abort_transaction())
        options = {"isolation_level": "read_committed", "auto_offset_reset": "earliest", **server}
        async with aiokafka.AIOKafkaConsumer(name, **options) as consumer:
            assert [(await consumer.getone()).value for _ in COMMITTED] == COMMITTED
            while await consumer.position(place) < len(STEPS):
                assert not await consumer.getmany(timeout_ms=100)

    asyncio.run(asyncio.wait_for(run(), PATIENCE_S))
    assert raw.position(group, name) == 3


def read_around_transactions(producer, topic, read):
    """`read` returns all values that its reader has got so far. The last record of the topic is aborted."""
    ok(producer.raw.produce(topic, batch([b"before"])))
    producer.write(topic, b"aborted", partition=1)
    ok(producer.raw.produce(topic, batch([b"behind"]), 2))
    assert wait_for(read) == [b"before"]
    assert producer.abort() == 0
    wait_for(lambda: read() == [b"before", b"behind"])
    producer.write(topic, b"committed")
    assert read() == [b"before", b"behind"]
    assert producer.commit() == 0
    producer.write(topic, b"aborted last")
    assert producer.abort() == 0
    wait_for(lambda: read() == [b"before", b"behind", b"committed"])


def test_a_reader_over_grpc(client, transactional, topic):
    read_around_transactions(transactional(), topic, lambda: [one.body for one in client.read_stream(topic)])


def test_a_group_over_grpc(client, transactional, topic, group):
    client.create_group(topic, group, start="earliest")
    values = []

    def read():
        for message in client.receive(topic, group=group, max_messages=10, wait=0):
            values.append(message.body)
            message.ack()
        return values

    read_around_transactions(transactional(), topic, read)
    wait_for(lambda: client.get_group(topic, group).lag == 0)
    assert client.get_group(topic, group).stats.compacted == 0


def test_a_kafka_group_has_no_lag_before_an_aborted_end(raw, client, transactional, topic, group):
    producer = transactional()
    ok(raw.produce(topic, batch([b"read"])))
    ok(raw.commit(group, topic, 1))
    producer.write(topic, b"aborted")
    ok(raw.produce(topic, batch([b"unread"])))
    producer.write(topic, b"aborted")
    assert producer.abort() == 0
    wait_for(lambda: client.get_group(topic, group).lag == 1)
    ok(raw.commit(group, topic, 3))
    wait_for(lambda: client.get_group(topic, group).lag == 0)


def test_a_reader_over_amqp(node, transactional, topic):
    values = []
    with node.connect() as connection:
        channel = connection.channel()
        channel.basic_qos(prefetch_count=10)
        channel.basic_consume(topic, lambda *got: values.append(got[-1]), arguments={"x-stream-offset": "first"})
        read_around_transactions(transactional(), topic, lambda: connection.process_data_events(0.1) or values)


def test_the_last_message_over_amqp_is_the_last_committed_one(node, transactional, topic):
    producer, values = transactional(), []
    for value, commits in [(b"older", True), (b"last", True), (b"aborted", False)]:
        producer.write(topic, value)
        assert producer.end(commits) == 0
    with node.connect() as connection:
        channel = connection.channel()
        channel.basic_qos(prefetch_count=10)
        channel.basic_consume(topic, lambda *got: values.append(got[-1]), arguments={"x-stream-offset": "last"})
        assert wait_for(lambda: connection.process_data_events(0.1) or values) == [b"last"]


def test_records_that_are_deleted_behind_an_open_transaction_reach_no_reader(raw, client, transactional, name, group):
    client.create_group(raw.create(name, 2), group, start="earliest")
    # The deletion waits for the transaction, which ends at its timeout.
    transactional(timeout_ms=1_000).write(name, b"aborted")
    for value in (b"deleted", b"kept"):
        ok(raw.produce(name, batch([value]), 1))
    assert ok(raw.delete_records(name, 1, 1)).low_watermark == 1
    assert [one.body for one in client.receive(name, group=group, max_messages=10, wait=PATIENCE_S)] == [b"kept"]


def test_readers_over_redis(new_cluster, connect, transactional):
    (node,) = new_cluster(redis=True).nodes
    topic, values = connect(node).create("events", 3), []

    def redis(command):
        return output("redis-cli", "-h", node.host, "-p", str(node.redis_port), *command.split()).splitlines()

    def read():
        # An entry is three lines: its id, the field's name, and the value.
        values.extend(redis("XREADGROUP GROUP billing ada NOACK STREAMS events >")[3::3])
        assert redis("XRANGE events - +")[2::3] == values
        return [value.encode() for value in values]

    redis("XGROUP CREATE events billing 0")
    read_around_transactions(transactional(node=node), topic, read)
    about = redis("XINFO GROUPS events")
    assert (about[about.index("lag") + 1], redis("XLEN events")) == ("0", ["3"])


def test_an_operator_sees_and_aborts_a_transaction_that_holds_readers_back(cluster, node, raw, transactional, topic):
    def listed():
        rows = json.loads(cluster.cli("transaction", "list", "--output=json").stdout)
        return [row["streams"] for row in rows if row["transactional_id"] == producer.name and topic in row["streams"]]

    def held_back():
        lines = node.metrics().splitlines()
        ours = (
            line for line in lines if line.startswith("ticketrail_stream_held_back_messages") and f'"{topic}"' in line
        )
        return sum(float(line.rpartition(" ")[2]) for line in ours)

    producer = transactional(f"{topic}-stuck")
    producer.write(topic, b"stuck")
    ok(raw.produce(topic, batch([b"behind it"])))
    assert wait_for(listed) == [[topic]]
    assert producer.name in cluster.cli("transaction", "list").stdout
    wait_for(lambda: held_back() == 2)

    assert "misspelt" in cluster.cli("transaction", "abort", "misspelt", check=False).stderr
    cluster.cli("transaction", "abort", producer.name)
    assert wait_for(lambda: raw.committed(topic)) == [b"behind it"]
    assert producer.commit() in (Error.PRODUCER_FENCED, Error.INVALID_PRODUCER_EPOCH)
    wait_for(lambda: not listed() and held_back() == 0)
