"""Short forms for librdkafka: confluent-kafka and kcat. Each takes the node or the cluster that it connects to."""

import contextlib
import os
import subprocess
from collections.abc import Iterable, Mapping
from typing import Any

from batches import Record
from confluent_kafka import Consumer, KafkaException, Message, Producer
from confluent_kafka.admin import AdminClient
from support import PATIENCE_S, Cluster, Node


def admin(server: Node | Cluster, settings: Mapping[str, Any] = {}) -> AdminClient:
    return AdminClient({"bootstrap.servers": server.kafka_address, **settings})


def producer(server: Node | Cluster, settings: Mapping[str, Any] = {}) -> Producer:
    return Producer({"bootstrap.servers": server.kafka_address, **settings})


def consumer(server: Node | Cluster, group: str, settings: Mapping[str, Any] = {}) -> contextlib.closing[Consumer]:
    """A consumer for a `with`. Without a position it starts at the beginning."""
    own = {"bootstrap.servers": server.kafka_address, "group.id": group, "auto.offset.reset": "earliest"}
    return contextlib.closing(Consumer({**own, **settings}))


def produce(producer: Producer, topic: str, records: Iterable[Record], partition: int = -1) -> list[Message]:
    """Returns when all records are confirmed, or raises the first error."""
    reports: list[Message] = []
    options = {"partition": partition, "on_delivery": lambda _, report: reports.append(report)}
    for value, key, headers, time_ms in records:
        producer.produce(topic, value, key, headers=list(headers), timestamp=time_ms, **options)
    assert producer.flush(PATIENCE_S) == 0
    return checked(reports)


def consume(consumer: Consumer, count: int) -> list[Message]:
    messages = checked(consumer.consume(count, PATIENCE_S))
    assert len(messages) == count, f"only {len(messages)} of {count} records came"
    return messages


def checked(messages: list[Message]) -> list[Message]:
    for message in messages:
        if message.error():
            raise KafkaException(message.error())
    return messages


def kcat(
    server: Node | Cluster, *arguments: str, input: str = "", check: bool = True
) -> subprocess.CompletedProcess[str]:
    # `-F` keeps it from reading the developer's own settings.
    command = ["kcat", "-F", os.devnull, "-b", server.kafka_address, *arguments]
    done = subprocess.run(command, input=input, capture_output=True, text=True, timeout=PATIENCE_S)
    assert done.returncode == 0 or not check, f"{command} failed:\n{done.stderr}"
    return done
