"""The producer and the member of `lines.py`, with kafka-python."""

import contextlib
import itertools
import sys
from collections.abc import Iterable
from typing import Any

import lines
from kafka import ConsumerRebalanceListener, KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition
from kafka.errors import KafkaError, KafkaTimeoutError
from lines import POLL_MS, say

BOOTSTRAP_MS = 3000


class Listener(ConsumerRebalanceListener):
    def on_partitions_assigned(self, assigned: Iterable[TopicPartition]) -> None:
        say("assigned", *(one.partition for one in assigned))

    def on_partitions_revoked(self, revoked: Iterable[TopicPartition]) -> None:
        say("assigned")


def produce(topic: str, settings: dict[str, Any]) -> None:
    producer = KafkaProducer(**settings)
    for line in sys.stdin.buffer:
        key, value = line.split()
        sent = producer.send(topic, value, key, partition=int(key))
        sent.add_callback(lambda record, at: say("confirmed", at.partition, at.offset, record), line.strip())
        sent.add_errback(lambda error: say("error", repr(error)))
    producer.flush()
    producer.close()


def connect(settings: dict[str, Any]) -> KafkaConsumer:
    """The library spends its whole `bootstrap_timeout_ms` on the first node that it draws, even if that is frozen."""
    options = {"enable_auto_commit": False, "auto_offset_reset": "none", "bootstrap_timeout_ms": BOOTSTRAP_MS}
    while True:
        with contextlib.suppress(KafkaTimeoutError):
            return KafkaConsumer(**settings, **options)


def consume(topic: str, settings: dict[str, Any]) -> None:
    consumer = connect(settings)
    consumer.subscribe([topic], listener=Listener())
    while (offsets := lines.ask_for_commit()) is not None:
        if offsets:
            try:
                consumer.commit({TopicPartition(topic, partition): OffsetAndMetadata(at) for partition, at in offsets})
                say("committed")
            except KafkaError as error:
                say("uncommitted", type(error).__name__)
        try:
            for record in itertools.chain(*consumer.poll(POLL_MS).values()):
                say("read", record.partition, record.offset, record.key, record.value)
        except KafkaError as error:
            if not error.retriable:
                say("error", repr(error))
        if (group := consumer.group_metadata()).generation_id > 0:
            say("joined", group.member_id, group.generation_id)
    consumer.close()


if __name__ == "__main__":
    role, topic, settings = lines.start()
    {"produce": produce, "consume": consume}[role](topic, lines.with_underscores(settings))
