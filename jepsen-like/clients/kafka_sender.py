"""An idempotent producer of librdkafka in this process, for a stream that another protocol consumes."""

import functools
import threading
from typing import Any

import history
import tester
from confluent_kafka import Producer
from history import Action
from kafka_libraries import bootstrap_servers, library
from tester import Client, now


class Sender:
    def __init__(self, topic: str) -> None:
        self._topic, self._client, self._sending = topic, Client(), threading.Lock()
        self._producer = Producer({**library("confluent-kafka").producer, **bootstrap_servers()})
        self._unconfirmed: dict[int, tuple[int, Action]] = {}

    def send(self, count: int) -> bool:
        """Sends new messages, and returns whether they were confirmed before the run was over."""
        with self._sending:
            for _ in range(count):
                item = tester.new_item(self._topic, sender=self._client.number)
                value = item["value"]
                self._unconfirmed[value] = now(), history.publish([item])
                self._producer.produce(self._topic, history.body(value), on_delivery=functools.partial(self._on, value))
            while self._producer.flush(0.1) and tester.is_running():
                pass
            return not self._unconfirmed

    def close(self) -> None:
        with self._sending:
            for start, action in self._unconfirmed.values():
                self._client.record(start, action, "info", "no confirm")

    def _on(self, value: int, error: Any, _: object) -> None:
        if error:
            self._client.unexpected(f"a send to `{self._topic}`: {error}")
        else:
            self._client.record(*self._unconfirmed.pop(value))
