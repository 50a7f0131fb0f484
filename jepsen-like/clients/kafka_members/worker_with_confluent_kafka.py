"""The worker of `lines.py`, with librdkafka."""

import sys
from typing import Any

import lines
from confluent_kafka import Consumer, KafkaException, Message, Producer, TopicPartition
from lines import POLL_MS, say
from with_confluent_kafka import COORDINATOR_AWAY, close, exit_if_stuck, report

INPUTS_MAX = 500


class Worker:
    def __init__(self, topic: str, settings: dict[str, Any]) -> None:
        self._topic, self._inputs, self._membership = topic, list[Message](), None
        self._producer = Producer(lines.settings_of("producer", settings))
        self._consumer = Consumer(
            {**lines.settings_of("consumer", settings), "enable.auto.commit": False, "auto.offset.reset": "error"}
        )

    def run(self) -> None:
        try:
            self._producer.init_transactions()
            say("ready")
            self._subscribe()
            while True:
                self._poll()
                if self._inputs:
                    self._transact()
        except (KafkaException, EOFError) as error:
            say("fatal", repr(error))
        close(self._consumer)

    def _subscribe(self) -> None:
        self._consumer.subscribe([self._topic], on_assign=self._on_assign, on_revoke=self._on_revoke)

    def _on_revoke(self, *_: object) -> None:
        # `close` calls this, too, and the consumer may then have no metadata to tell.
        self._inputs = []

    def _on_assign(self, *_: object) -> None:
        # Later, a member that has lost its session would tell no generation, and a broker lets anybody commit so.
        self._inputs, self._membership = [], self._consumer.consumer_group_metadata()

    def _poll(self) -> None:
        self._inputs, wait_s = [], POLL_MS / 1000
        while len(self._inputs) < INPUTS_MAX and (message := self._consumer.poll(wait_s)) is not None:
            wait_s = 0
            if not message.error():
                self._inputs.append(message)
            elif message.error().code() in COORDINATOR_AWAY:
                self._consumer.unsubscribe()
                self._subscribe()
                self._inputs = []
            else:
                report("read", message)

    def _transact(self) -> None:
        for message in self._inputs:
            report("read", message)
        say("polled")
        records = [line.split("|") for line in iter(answer, "")]
        self._producer.begin_transaction()
        try:
            self._write(records)
        except KafkaException as error:
            self._abort(repr(error))
            return
        say("written")
        if answer() == "commit":
            self._producer.commit_transaction()
            say("committed")
        else:
            self._abort("on purpose")

    def _write(self, records: list[list[str]]) -> None:
        for topic, partition, key, value in records:
            self._producer.produce(topic, value, key or None, int(partition))
        # An abort would else drop the records before a node has them.
        self._producer.flush()
        after = {message.partition(): message.offset() + 1 for message in self._inputs}
        offsets = [TopicPartition(self._topic, *at) for at in after.items()]
        # It can hang past its timeout if the coordinator's node has left the metadata: librdkafka's issues 5456, 5511.
        with exit_if_stuck("send_offsets_to_transaction", "fatal", "the offsets could not be sent"):
            self._producer.send_offsets_to_transaction(offsets, self._membership)

    def _abort(self, reason: str) -> None:
        self._producer.abort_transaction()
        say("aborted", reason)
        for at in {message.partition(): message.offset() for message in reversed(self._inputs)}.items():
            self._consumer.seek(TopicPartition(self._topic, *at))


def answer() -> str:
    if not (line := sys.stdin.readline()):
        raise EOFError
    return line.removesuffix("\n")


if __name__ == "__main__":
    _, topic, settings = lines.start()
    Worker(topic, settings).run()
