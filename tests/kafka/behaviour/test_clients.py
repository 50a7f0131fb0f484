"""Each client produces, consumes in a group and seeks, in its default settings."""

import asyncio
import contextlib
import itertools

import aiokafka
import confluent_kafka
import kafka
import pytest
import rdkafka
from batches import CODECS, TIME_MS, Record
from kafka.record import MemoryRecords
from raw import PATIENCE_MS
from rdkafka import kcat
from support import PATIENCE_S

# Each is long enough to be worth compressing alone.
RECORDS = [Record(b"%03d" % n * 200, b"key-%d" % (n % 7), (("a", b"1"), ("a", b"2")), TIME_MS + n) for n in range(60)]
ALL_CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]


def record_of(message):
    return Record(message.value, message.key, tuple(message.headers), message.timestamp)


class Librdkafka:
    """`produce` returns the records by the partition and offset that the client was told.

    `consume` reads all in a group, and commits. Then it seeks to a time in partition 0, and reads one more.
    """

    def produce(self, node, topic, codec, idempotent):
        producer = rdkafka.producer(node, {"compression.type": codec or "none", "enable.idempotence": idempotent})
        reports = rdkafka.produce(producer, topic, RECORDS)
        return {(one.partition(), one.offset()): RECORDS[int(one.value()[:3])] for one in reports}

    def consume(self, node, topic, group, time_ms):
        with rdkafka.consumer(node, group) as consumer:
            consumer.subscribe([topic])
            got = rdkafka.consume(consumer, len(RECORDS))
            consumer.commit(asynchronous=False)
            consumer.seek(*consumer.offsets_for_times([confluent_kafka.TopicPartition(topic, 0, time_ms)], PATIENCE_S))
            got += rdkafka.consume(consumer, 1)
        return [Record(one.value(), one.key(), tuple(one.headers()), one.timestamp()[1]) for one in got]


class KafkaPython:
    def produce(self, node, topic, codec, idempotent):
        options = {"bootstrap_servers": node.kafka_address, "compression_type": codec, "enable_idempotence": idempotent}
        with contextlib.closing(kafka.KafkaProducer(**options)) as producer:
            sent = [producer.send(topic, r.value, r.key, list(r.headers), timestamp_ms=r.time_ms) for r in RECORDS]
            reports = [future.get(PATIENCE_S) for future in sent]
        return {(one.partition, one.offset): record for one, record in zip(reports, RECORDS, strict=True)}

    def consume(self, node, topic, group, time_ms):
        options = {"bootstrap_servers": node.kafka_address, "group_id": group, "auto_offset_reset": "earliest"}
        with contextlib.closing(kafka.KafkaConsumer(topic, consumer_timeout_ms=PATIENCE_MS, **options)) as consumer:
            got, first = [next(consumer) for _ in RECORDS], kafka.TopicPartition(topic, 0)
            consumer.commit()
            consumer.seek(first, consumer.offsets_for_times({first: time_ms})[first].offset)
            return list(map(record_of, [*got, next(consumer)]))


class Aiokafka:
    async def produce(self, node, topic, codec, idempotent):
        options = {"bootstrap_servers": node.kafka_address, "compression_type": codec, "enable_idempotence": idempotent}
        async with aiokafka.AIOKafkaProducer(**options) as producer:
            sent = [await producer.send(topic, r.value, r.key, None, r.time_ms, list(r.headers)) for r in RECORDS]
            reports = await asyncio.gather(*sent)
        return {(one.partition, one.offset): record for one, record in zip(reports, RECORDS, strict=True)}

    async def consume(self, node, topic, group, time_ms):
        options = {"bootstrap_servers": node.kafka_address, "group_id": group, "auto_offset_reset": "earliest"}
        async with aiokafka.AIOKafkaConsumer(topic, **options) as consumer:
            got, first = [await consumer.getone() for _ in RECORDS], aiokafka.TopicPartition(topic, 0)
            await consumer.commit()
            consumer.seek(first, (await consumer.offsets_for_times({first: time_ms}))[first].offset)
            return list(map(record_of, [*got, await consumer.getone()]))


def finish(result):
    return asyncio.run(asyncio.wait_for(result, PATIENCE_S)) if asyncio.iscoroutine(result) else result


def stored_batches(raw, topic):
    return list(MemoryRecords(bytes(raw.fetch(topic).records)))


IN_THE_GATE = [(Librdkafka, "snappy", False), (KafkaPython, "lz4", True), (Aiokafka, "zstd", True)]
CASES = [
    pytest.param(*case, marks=[] if case in IN_THE_GATE else pytest.mark.slow)
    for case in itertools.product([Librdkafka, KafkaPython, Aiokafka], ALL_CODECS, [False, True])
]


@pytest.mark.parametrize(("library", "codec", "idempotent"), CASES)
def test_a_client_reads_what_it_wrote(node, raw, topic, group, library, codec, idempotent):
    confirmed = finish(library().produce(node, topic, None if codec == "none" else codec, idempotent))
    stored = [raw.records(topic, partition) for partition in range(3)]
    assert confirmed == {(p, offset): record for p in range(3) for offset, record in enumerate(stored[p])}
    forms = {(batch.compression_type, batch.producer_id >= 0) for batch in stored_batches(raw, topic)}
    assert forms == {(CODECS[codec][0], idempotent)}

    *got, again = finish(library().consume(node, topic, group, stored[0][-1].time_ms))
    assert sorted(got, key=lambda record: record.key) == sorted(RECORDS, key=lambda record: record.key)
    assert again == stored[0][-1]
    assert [max(0, raw.position(group, topic, p)) for p in range(3)] == list(map(len, stored))


@pytest.mark.slow
@pytest.mark.parametrize("idempotent", [False, True])
@pytest.mark.parametrize("codec", ALL_CODECS)
def test_kcat_reads_what_it_wrote(node, raw, name, group, codec, idempotent):
    lines = [f"{record.value.decode()}\n" for record in RECORDS]
    kcat(node, "-P", "-t", name, "-z", codec, "-X", f"enable.idempotence={idempotent}", input="".join(lines))
    assert {batch.compression_type for batch in stored_batches(raw, name)} == {CODECS[codec][0]}
    assert kcat(node, "-G", group, "-X", "auto.offset.reset=earliest", "-e", name).stdout == "".join(lines)
    assert raw.position(group, name) == len(lines)
    for start, first in [("17", 17), ("-2", -2), (f"s@{TIME_MS}", 0)]:
        assert kcat(node, "-C", "-t", name, "-o", start, "-c1").stdout == lines[first]


@pytest.mark.slow
@pytest.mark.parametrize("library", [Librdkafka, KafkaPython, Aiokafka])
def test_a_producer_creates_its_topic(node, raw, name, library):
    finish(library().produce(node, name, None, False))
    assert raw.records(name) == RECORDS
