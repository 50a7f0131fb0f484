"""Workers that turn each input into an output and a row of a compacted table, in transactions. They die and freeze."""

import contextlib
import itertools
import random
import signal
import sys
import threading
from collections.abc import Callable, Sequence

import tester
from kafka_group import EXCUSED, PARTITIONS, RunIsOver, connect, create, ends, positions, process, until
from kafka_libraries import Library, library
from kafka_processes import Producer, partition_name
from kafka_reader import observe
from kafka_worker import Topics, Worker
from raw import Error
from tester import Client, Node, now

WORKERS = 3
COMPACTED = {"cleanup.policy": "compact", "max.compaction.lag.ms": 100}
# The time between two fates, in which the workers catch up.
CALM_US = 10_000_000
# A run that asks for a number of inputs gets them in about this time, within the bounds of the rate.
SENDING_S = 300
RATE_MIN, RATE_MAX = 50, 500


class Pipeline:
    def __init__(self, topics: Topics, libraries: Sequence[Library], inputs: int, owner: contextlib.ExitStack) -> None:
        """`owner` kills the processes at its end. The group has the name of the inputs' topic."""
        self._topics, self._libraries, self._owner = topics, libraries, owner
        self._rate = min(max(inputs // SENDING_S, RATE_MIN), RATE_MAX)
        self._is_sending = True
        self._ends: dict[str, list[int]] = {}
        for partition in range(PARTITIONS):
            queue = partition_name(topics.inputs, partition)
            Client().record(now(), {"declare": {"queue": queue, "rules": {"pipeline": True}}})
        tester.once(self._create, EXCUSED)
        sender = library("confluent-kafka")
        self._producer = Producer(topics.inputs, *process(sender, "produce", topics.inputs, sender.producer), True)
        owner.callback(self._producer.kill)
        self._workers = [self._new_worker(slot) for slot in range(WORKERS)]

    def run(self) -> None:
        """The workers meet each fate at least once, even if the drain has begun."""
        works = [self._send, self._probe]
        sending = threading.Thread(target=tester.run, args=[works, lambda: self._is_sending, EXCUSED], daemon=True)
        following = threading.Thread(target=self._observe, args=["following", self._topics.outputs], daemon=True)
        sending.start()
        following.start()
        with contextlib.suppress(RunIsOver):
            try:
                self._disturb()
            finally:
                self._is_sending = False
                sending.join()
            self._drain()
        following.join()

    def _create(self, client: Client, node: Node) -> None:
        with connect(node) as connection:
            answer = connection.try_create(self._topics.table, PARTITIONS, COMPACTED)
        # With the nemesis `upgrade`, the cluster refuses compaction and transactions until its last node is upgraded.
        if answer.error_code not in (0, Error.TOPIC_ALREADY_EXISTS):
            print(f"`{self._topics.table}` is not created yet: {answer.error_message}", file=sys.stderr)
            raise ConnectionAbortedError
        create(self._topics.inputs, client, node)

    def _send(self, *_: object) -> None:
        tester.pace(0.1)
        for partition in random.choices(range(PARTITIONS), k=self._rate // 10):
            self._producer.send(partition)

    def _probe(self, client: Client, node: Node) -> None:
        with connect(node) as connection:
            for _ in range(10):
                tester.pace(0.1)
                positions(self._topics.inputs, client, connection)

    def _disturb(self) -> None:
        """One worker after the other meets its fate, with an open transaction."""
        fates = [self._freeze, self._kill]
        for number, fate in enumerate(itertools.cycle(fates)):
            self._rest()
            if number >= len(fates) and not tester.is_loading():
                return
            fate(number % WORKERS)

    def _rest(self) -> None:
        end = now() + CALM_US
        self._until(lambda: now() >= end or not tester.is_loading())

    def _kill(self, slot: int) -> None:
        self._held(slot).kill()

    def _freeze(self, slot: int) -> None:
        """It wakes when its successor has taken its transactional id, and then tries to commit."""
        frozen = self._held(slot)
        frozen.process.send_signal(signal.SIGSTOP)
        self._workers[slot] = self._new_worker(slot)
        self._until(lambda: self._workers[slot].is_ready)
        frozen.process.send_signal(signal.SIGCONT)
        frozen.commit_as_fenced()
        frozen.stop()
        self._until(frozen.has_ended)

    def _held(self, slot: int) -> Worker:
        self._until(lambda: self._workers[slot].hold())
        return self._workers[slot]

    def _until(self, condition: Callable[[], object]) -> None:
        """Meanwhile it restarts each worker that has ended."""

        def is_met() -> object:
            self._restart_ended()
            return condition()

        until(is_met)

    def _restart_ended(self) -> None:
        self._workers = [self._new_worker(slot) if one.has_ended() else one for slot, one in enumerate(self._workers)]

    def _drain(self) -> None:
        """Waits until all inputs are confirmed and their positions committed. Then new readers read everything."""
        self._producer.stop()
        self._until(self._producer.has_ended)
        tester.once(self._await_last_commits, EXCUSED)
        for worker in self._workers:
            worker.kill()
        tester.once(self._read_ends, EXCUSED)
        self._observe("fresh", self._topics.outputs)
        self._observe("table", self._topics.table)

    def _await_last_commits(self, client: Client, node: Node) -> None:
        with connect(node) as connection:
            last = ends(self._topics.inputs, connection)
            while positions(self._topics.inputs, client, connection) != last and tester.is_running():
                self._restart_ended()
                tester.pace(0.2)

    def _read_ends(self, _: Client, node: Node) -> None:
        with connect(node) as connection:
            self._ends = {topic: ends(topic, connection) for topic in (self._topics.outputs, self._topics.table)}

    def _observe(self, reader: str, topic: str) -> None:
        observe(reader, topic, lambda: self._ends.get(topic), is_table=topic == self._topics.table)

    def _new_worker(self, slot: int) -> Worker:
        chosen, name = self._libraries[slot % len(self._libraries)], self._topics.inputs
        settings = {"consumer.group.id": name, "producer.transactional.id": f"{name}-{slot}"}
        settings |= {f"consumer.{setting}": str(value) for setting, value in chosen.member.items()}
        settings |= {f"producer.{setting}": str(value) for setting, value in chosen.producer.items()}
        worker = Worker(self._topics, *process(chosen, "transform", name, settings))
        self._owner.callback(worker.kill)
        return worker
