"""The producer and the member of `lines.py`, with librdkafka."""

import sys
from typing import Any

import lines
from confluent_kafka import Consumer, KafkaException, Message, Producer, TopicPartition
from lines import POLL_MS, say


def report(event: str, message: Message) -> None:
    if message.error():
        say("error", message.error())
    else:
        say(event, message.partition(), message.offset(), message.key(), message.value())


def produce(topic: str, settings: dict[str, Any]) -> None:
    producer = Producer(settings)
    for line in sys.stdin.buffer:
        key, value = line.split()
        producer.produce(topic, value, key, on_delivery=lambda _, message: report("confirmed", message))
        producer.poll(0)
    producer.flush()


def consume(topic: str, settings: dict[str, Any]) -> None:
    consumer = Consumer({**settings, "enable.auto.commit": False, "auto.offset.reset": "error"})
    consumer.subscribe(
        [topic],
        on_assign=lambda _, assigned: say("assigned", *(one.partition for one in assigned)),
        on_revoke=lambda *_: say("assigned"),
    )
    while (offsets := lines.ask_for_commit()) is not None:
        if offsets:
            try:
                for one in consumer.commit(offsets=[TopicPartition(topic, *at) for at in offsets], asynchronous=False):
                    if one.error:
                        raise KafkaException(one.error)
                say("committed")
            except KafkaException as error:
                say("uncommitted", error.args[0].name())
        message = consumer.poll(POLL_MS / 1000)
        while message is not None:
            report("read", message)
            message = consumer.poll(0)
    consumer.close()


if __name__ == "__main__":
    role, topic, settings = lines.start()
    {"produce": produce, "consume": consume}[role](topic, settings)
