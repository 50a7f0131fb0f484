"""A consumer of librdkafka in this process, which reads the committed records of a whole topic."""

import contextlib
from collections.abc import Callable, Sequence

import history
import tester
from confluent_kafka import Consumer, KafkaError, Message, TopicPartition
from history import Delivery
from kafka_group import PARTITIONS
from kafka_libraries import RDKAFKA, READ_COMMITTED, bootstrap_servers
from kafka_processes import record_at
from tester import Client, now

SETTINGS = {
    "enable.auto.commit": False,
    "enable.partition.eof": True,
    # Neither compaction nor an abort moves the start of a partition.
    "auto.offset.reset": "error",
}


def observe(reader: str, topic: str, ends: Callable[[], Sequence[int] | None], is_table: bool = False) -> None:
    """Reads until the run is over, or each partition is at its end. `ends` knows those once the workers are gone."""
    client, reached, is_complete = Client(), [0] * PARTITIONS, False
    settings = {**RDKAFKA, **bootstrap_servers(), **READ_COMMITTED, **SETTINGS, "group.id": reader}
    with contextlib.closing(Consumer(settings)) as consumer:
        consumer.assign([TopicPartition(topic, partition, 0) for partition in range(PARTITIONS)])
        while tester.is_running() and not is_complete:
            start, records = now(), []
            for message in consumer.consume(1000, 0.2):
                if (error := message.error()) is None:
                    records.append(row(message) if is_table else output(message))
                elif error.code() == KafkaError._PARTITION_EOF:
                    reached[message.partition() or 0] = message.offset() or 0
                else:
                    client.unexpected(f"{reader}: {error}")
            if (last := ends()) is not None:
                is_complete = all(at >= end for at, end in zip(reached, last, strict=True))
            if records or is_complete:
                seen = {"reader": reader, "table": is_table, "records": records, "complete": is_complete}
                client.record(start, {"observe": seen})


def output(message: Message) -> Delivery:
    return {"value": history.value_of(text(message.value())), "offset": message.offset()}


def row(message: Message) -> Delivery:
    key = text(message.key())
    return record_at(message.offset() or 0, text(message.value())) | {"key": int(key) if key.isdecimal() else None}


def text(field: bytes | None) -> str:
    return (field or b"").decode(errors="replace")
