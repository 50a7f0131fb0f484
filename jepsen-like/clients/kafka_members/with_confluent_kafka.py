"""The producer and the member of `lines.py`, with librdkafka."""

import contextlib
import os
import signal
import sys
import threading
from collections.abc import Iterator
from typing import Any

import lines
from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition
from lines import POLL_MS, say

STUCK_AFTER_S = 20
# With these the library gives up asking for its positions, as it does at Kafka. It asks again only after a rebalance.
COORDINATOR_AWAY = {
    KafkaError._TIMED_OUT,
    KafkaError._TIMED_OUT_QUEUE,
    KafkaError._TRANSPORT,
    KafkaError._WAIT_COORD,
    KafkaError.COORDINATOR_LOAD_IN_PROGRESS,
    KafkaError.COORDINATOR_NOT_AVAILABLE,
    KafkaError.NOT_COORDINATOR,
}


def report(event: str, message: Message) -> None:
    if not message.error():
        say(event, message.partition(), message.offset(), message.key(), message.value())
    elif message.error().code() != KafkaError._MAX_POLL_EXCEEDED:  # A member is held for as long as an outage lasts.
        say("error", message.error())


@contextlib.contextmanager
def exit_if_stuck(call: str, *last_words: str) -> Iterator[None]:
    """Only the end of the process frees a call that hangs inside the library."""

    def end() -> None:
        print(f"`{call}` has not returned", file=sys.stderr, flush=True)
        if last_words:
            say(*last_words)
        os._exit(0)

    (watchdog := threading.Timer(STUCK_AFTER_S, end)).start()
    # No thread of Python runs if the call hangs with the GIL. The kernel then ends the process.
    signal.alarm(STUCK_AFTER_S + 5)
    try:
        yield
    finally:
        signal.alarm(0)
        watchdog.cancel()


def close(consumer: Consumer) -> None:
    # `close` can wait for ever in the rebalance callback, for an answer from the library's own thread.
    with exit_if_stuck("close"):
        consumer.close()


def produce(topic: str, settings: dict[str, Any]) -> None:
    producer = Producer(settings)
    for line in sys.stdin.buffer:
        key, value = line.split()
        producer.produce(topic, value, key, int(key), on_delivery=lambda _, message: report("confirmed", message))
        producer.poll(0)
    producer.flush()


def subscribe(consumer: Consumer, topic: str) -> None:
    consumer.subscribe(
        [topic],
        on_assign=lambda _, assigned: say("assigned", *(one.partition for one in assigned)),
        on_revoke=lambda *_: say("assigned"),
    )


def consume(topic: str, settings: dict[str, Any]) -> None:
    consumer = Consumer({**settings, "enable.auto.commit": False, "auto.offset.reset": "error"})
    subscribe(consumer, topic)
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
            if message.error() and message.error().code() in COORDINATOR_AWAY:
                consumer.unsubscribe()
                subscribe(consumer, topic)
            else:
                report("read", message)
            message = consumer.poll(0)
    close(consumer)


if __name__ == "__main__":
    role, topic, settings = lines.start()
    {"produce": produce, "consume": consume}[role](topic, settings)
