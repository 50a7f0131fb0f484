"""A topic with one producer and one group, whose members leave, die and freeze. Raw requests watch each node."""

import contextlib
import functools
import itertools
import random
import signal
import ssl
import threading
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import raw
import tester
from batches import decode
from kafka_libraries import Library, bootstrap_servers
from kafka_processes import Member, Producer, commit, partition_name, read, record_at
from kafka_sender import Sender
from raw import LATEST, Error
from tester import Client, Node, now

PARTITIONS = 6
MEMBERS = 3
# What a node may answer during a fault.
PASSING = {
    Error.COORDINATOR_LOAD_IN_PROGRESS,
    Error.COORDINATOR_NOT_AVAILABLE,
    Error.LEADER_NOT_AVAILABLE,
    Error.NOT_CONTROLLER,
    Error.NOT_COORDINATOR,
    Error(6),  # NOT_LEADER_OR_FOLLOWER, which kafka-python knows by an older name
    Error.REQUEST_TIMED_OUT,
}
EXCUSED = (OSError,)
TLS = ssl.create_default_context(cafile=tester.CA)


class RunIsOver(Exception):
    """The tester has given up the drain, and says so in the history."""


def until(condition: Callable[[], object]) -> None:
    while not condition():
        if not tester.is_running():
            raise RunIsOver
        time.sleep(0.05)


def connect(node: Node) -> Any:
    connection = raw.Client(node, tls=TLS)
    connection.socket.settimeout(tester.TIMEOUT_S)
    return connection


def checked(answer: Any) -> Any:
    if answer.error_code in PASSING:
        raise ConnectionAbortedError(Error(answer.error_code).name)
    return raw.ok(answer)


def create(topic: str, client: Client, node: Node) -> None:
    """Creates a topic, and a group of the same name."""
    with connect(node) as connection:
        if (answer := connection.try_create(topic, PARTITIONS)).error_code != Error.TOPIC_ALREADY_EXISTS:
            checked(answer)
        # So the members need no `auto.offset.reset`, which would hide "out of range" and a missing position.
        for partition in range(PARTITIONS):
            with client.call(commit(partition_name(topic, partition), 0, is_fenced=False)):
                checked(connection.commit(topic, topic, 0, partition))


def positions(topic: str, client: Client, connection: Any) -> list[int]:
    start, topics = now(), [{"name": topic, "partition_indexes": list(range(PARTITIONS))}]
    (group,) = connection.call("OffsetFetch", groups=[{"group_id": topic, "topics": topics}]).groups
    offsets = [checked(part).committed_offset for part in checked(group).topics[0].partitions]
    for partition, offset in zip(range(PARTITIONS), offsets, strict=True):
        queue = partition_name(topic, partition)
        assert offset >= 0, f"the position of {queue} is missing"
        client.record(start, {"position": {"queue": queue, "offset": offset}})
    return offsets


def ends(topic: str, connection: Any) -> list[int]:
    return [checked(connection.list_offset(topic, LATEST, partition)).offset for partition in range(PARTITIONS)]


def process(library: Library, role: str, topic: str, settings: Mapping[str, object]) -> tuple[list[str], Path]:
    """The command of a new process, and the file for its log."""
    client_id = f"{topic}-{role}-{tester.unique()}"
    settings = {**bootstrap_servers(), "client.id": client_id, **settings}
    arguments = [role, topic, *(f"{name}={value}" for name, value in settings.items())]
    (logs := tester.FOLDER / "kafka").mkdir(exist_ok=True)
    return [*library.command, *arguments], logs / f"{client_id}.log"


class Topic:
    def __init__(self, name: str, library: Library, results: Sender | None, owner: contextlib.ExitStack) -> None:
        """`owner` kills the processes at its end. The group has the topic's name."""
        self._name, self._library, self._results, self._owner = name, library, results, owner
        self._queues = [partition_name(name, partition) for partition in range(PARTITIONS)]
        self._is_sending = True
        is_idempotent = "enable.idempotence" in library.producer
        rules = {"partition": True, "duplicates": not is_idempotent, "expects": ["fencing"]}
        for queue in self._queues:
            Client().record(now(), {"declare": {"queue": queue, "rules": rules}})
        tester.once(functools.partial(create, name), EXCUSED)
        self._producer = Producer(name, *process(library, "produce", name, library.producer), is_idempotent)
        owner.callback(self._producer.kill)
        self._members = [self._new_member() for _ in range(MEMBERS)]

    def run(self) -> None:
        """The members meet each fate at least once, even if the drain has begun."""
        works = [self._send, *(functools.partial(self._probe, slot) for slot in range(len(tester.nodes())))]
        threads = threading.Thread(target=tester.run, args=[works, lambda: self._is_sending, EXCUSED], daemon=True)
        threads.start()
        with contextlib.suppress(RunIsOver):
            try:
                fates = [self._freeze, self._kill, self._stop]
                for number, fate in enumerate(itertools.cycle(fates)):
                    if number >= len(fates) and not tester.is_loading():
                        break
                    self._disturb(fate)
            finally:
                self._is_sending = False
                threads.join()
            self._drain()

    def _send(self, *_: object) -> None:
        tester.pace(0.1)
        for partition in random.choices(range(PARTITIONS), k=5):
            self._producer.send(partition)

    def _probe(self, slot: int, *_: object) -> None:
        """Asks about the last confirm or the positions. Unlike the libraries, it stays with a node that lags."""
        members = tester.nodes()
        node = members[slot % len(members)]
        client = Client(node)
        with connect(node) as connection:
            while self._is_sending:
                tester.pace(0.1)
                start, last = now(), self._producer.last_confirmed
                if last is None or random.random() < 0.4:
                    positions(self._name, client, connection)
                    continue
                partition, offset = last
                if random.random() < 0.5:
                    end = checked(connection.fetch(self._name, offset + 1, partition, each_max=1)).high_watermark
                else:
                    end = checked(connection.list_offset(self._name, LATEST, partition)).offset
                client.record(start, {"end": {"queue": self._queues[partition], "offset": end}})

    def _disturb(self, fate: Callable[[Member], Member]) -> None:
        """The oldest member meets its fate while it has records that it has not committed."""
        until(lambda: all(len(member.committed) == PARTITIONS // MEMBERS for member in self._members))
        member, nodes = self._members[0], set(tester.nodes())
        with member.held():
            until(lambda: member.is_held)
            successor = fate(member)
        self._members = [*self._members[1:], successor]
        # If several nodes were replaced while it was frozen, it may know no address of the cluster any more.
        until(lambda: not successor.is_fenced or len(nodes - set(tester.nodes())) > 1)
        if successor.is_fenced:
            self._members[-1] = self._kill(successor)

    def _kill(self, member: Member) -> Member:
        member.kill()
        return self._new_member()

    def _stop(self, member: Member) -> Member:
        member.stop()
        until(member.has_ended)
        return self._new_member()

    def _freeze(self, member: Member) -> Member:
        """It wakes when the others have committed in all partitions, and then commits what it read before."""

        def is_replaced() -> bool:
            taken = {partition: at for other in self._members[1:] for partition, at in other.committed.items()}
            return len(taken) == PARTITIONS and all(taken[partition] > at for partition, at in member.reached.items())

        member.process.send_signal(signal.SIGSTOP)
        until(is_replaced)
        member.is_fenced = True
        # Its library may notice the removal first, and send nothing. This commit is sure to reach a node.
        if member.identity:
            tester.once(functools.partial(self._commit_as, *member.identity), EXCUSED)
        member.process.send_signal(signal.SIGCONT)
        return member

    def _commit_as(self, member_id: str, generation: int, client: Client, node: Node) -> None:
        with connect(node) as connection:
            start, sender = now(), {"member_id": member_id, "generation_id_or_member_epoch": generation}
            code = connection.commit(self._name, self._name, 0, **sender).error_code
            outcome = ("fail", Error(code).name) if code else ("ok", "")
            client.record(start, commit(self._queues[0], 0, is_fenced=True), *outcome)

    def _drain(self) -> None:
        """Waits until all records are confirmed and committed. Then it reads them back."""
        self._producer.stop()
        until(self._producer.has_ended)
        tester.once(self._await_last_commits, EXCUSED)
        for member in self._members:
            member.kill()
        for partition in range(PARTITIONS):
            tester.once(functools.partial(self._read_back, partition), EXCUSED)

    def _await_last_commits(self, client: Client, node: Node) -> None:
        with connect(node) as connection:
            last = ends(self._name, connection)
            while positions(self._name, client, connection) != last and tester.is_running():
                time.sleep(0.2)

    def _read_back(self, partition: int, client: Client, node: Node) -> None:
        began, queue, offset = now(), self._queues[partition], 0
        with connect(node) as connection:
            end = checked(connection.list_offset(self._name, LATEST, partition)).offset
            while offset < end:
                start = now()
                records = decode(checked(connection.fetch(self._name, offset, partition, max_wait_ms=1000)).records)
                found = [record_at(at, one.value.decode(errors="replace")) for at, one in records.items()]
                client.record(start, read(queue, offset, found))
                offset = max(records) + 1
        client.record(began, {"drained": {"queue": queue, "before": None, "trimmed": 0}})

    def _new_member(self) -> Member:
        settings = {"group.id": self._name, **self._library.member}
        member = Member(self._name, *process(self._library, "consume", self._name, settings), self._results)
        self._owner.callback(member.kill)
        return member
