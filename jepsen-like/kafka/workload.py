"""One library's topic, with its producer and its group, and the faults of the members."""

import collections
import contextlib
import itertools
import math
import random
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from batches import decode
from client_processes import Member, Producer, frozen
from libraries import Library
from raw import LATEST, PATIENCE_MS, Client, Error, ok
from support import Cluster, Node, wait_for
from support.threads import STALL_MAX_S
from topic_history import Commit, End, History, Placed, Position

PARTITIONS = 6
MEMBERS = 3
KEYS = 101
FATES = ("leaves", "is killed", "stays", "is frozen")
# What a node may answer during a fault.
PASSING = {
    Error.COORDINATOR_LOAD_IN_PROGRESS,
    Error.COORDINATOR_NOT_AVAILABLE,
    Error.LEADER_NOT_AVAILABLE,
    Error.NOT_COORDINATOR,
    Error(6),  # NOT_LEADER_OR_FOLLOWER, which kafka-python knows by an older name
    Error.REQUEST_TIMED_OUT,
}


class Workload:
    def __init__(self, cluster: Cluster, library: Library, owner: contextlib.ExitStack) -> None:
        """Starts the processes, which `owner` kills at its end."""
        self.name, self._cluster, self._library, self._owner = library.name, cluster, library, owner
        self.history = History(is_idempotent="enable.idempotence" in library.producer)
        self.evidence: collections.Counter[str] = collections.Counter()
        self.is_cancelled = False
        self._numbers = itertools.count()
        with Client(cluster.leader()) as raw:
            raw.create(self.name, PARTITIONS)
            # So the members need no `auto.offset.reset`, which would hide "out of range" and a missing position.
            for partition in range(PARTITIONS):
                ok(self._commit_start(raw, partition))
        self._producer = Producer(*self._command("produce", library.producer), self.history)
        owner.callback(self._producer.kill)
        self._members = [self._new_member() for _ in range(MEMBERS)]
        # Many programs that start at once would starve the nodes.
        self._until("the first assignments", lambda: all(member.reads for member in self._members))

    def send(self, count: int) -> None:
        first = len(self.history.sent)
        records = [f"key-{number % KEYS} {self.name}:{number}" for number in range(first, first + count)]
        self.history.sent.extend(records)
        self._producer.tell(records)

    def flow(self) -> None:
        """Waits until each partition has a record that is sent from now on, and each member has committed its share."""
        first = len(self.history.sent)

        def is_new(one: Placed) -> bool:
            return int(one.record.partition(":")[2]) >= first

        def has_share(member: Member) -> bool:
            return sum(map(is_new, member.committed.values())) == PARTITIONS // MEMBERS

        self._until("a new confirm", lambda: any(map(is_new, self.history.confirmed[-1:])))
        self._until("new commits of all members", lambda: all(map(has_share, self._members)))

    def disturb(self, fate: str, healthy: Node) -> None:
        """The oldest member meets its fate while it has records that it has not committed."""
        member = self._members[0]
        if fate == "is frozen":
            self._freeze(member, healthy)
            self._members = [*self._members[1:], member]
        elif fate != "stays":
            with member.held():
                member.stop() if fate == "leaves" else member.kill()
            self._members = [*self._members[1:], self._new_member()]
        self.flow()
        self.evidence[f"a member {fate}"] += 1

    def probe(self, raw: Client) -> None:
        """Asks about the last confirm or the positions. Unlike the libraries, it stays with a node that lags."""
        partition, offset, _ = self.history.confirmed[-1]
        match random.choice(["Fetch", "ListOffsets", "OffsetFetch"]):
            case "Fetch":
                if self._is_answer(raw, answer := raw.fetch(self.name, offset + 1, partition, each_max=1)):
                    self.history.ends.append(End(partition, answer.high_watermark, offset + 1))
            case "ListOffsets":
                if self._is_answer(raw, answer := raw.list_offset(self.name, LATEST, partition)):
                    self.history.ends.append(End(partition, answer.offset, offset + 1))
            case "OffsetFetch":
                self.ask_for_positions(raw)

    def ask_for_positions(self, raw: Client) -> dict[int, int]:
        asked_at, topics = time.monotonic(), [{"name": self.name, "partition_indexes": list(range(PARTITIONS))}]
        (group,) = raw.call("OffsetFetch", groups=[{"group_id": self.name, "topics": topics}]).groups
        parts = group.topics[0].partitions if self._is_answer(raw, group) else []
        told = {part.partition_index: part.committed_offset for part in parts if self._is_answer(raw, part)}
        self.history.positions.extend([Position(*one, asked_at, time.monotonic()) for one in told.items()])
        return told

    def finish(self) -> None:
        """Waits until all records are confirmed, and the group has committed the end of each partition."""
        self._producer.stop()
        self._until("all confirms", lambda: len(self.history.confirmed) == len(self.history.sent))
        with Client(self._cluster.leader()) as raw:
            ends = {partition: raw.bounds(self.name, partition)[1] for partition in range(PARTITIONS)}
            self._until("the last commits", lambda: self.ask_for_positions(raw) == ends)

    def read_back(self) -> None:
        """Reads the whole topic into the history, from the nodes in turn."""
        for partition, node in zip(range(PARTITIONS), itertools.cycle(self._cluster.nodes)):
            with Client(node) as raw:
                offset, end = raw.bounds(self.name, partition)
                while offset < end:
                    records = decode(ok(raw.fetch(self.name, offset, partition, max_wait_ms=PATIENCE_MS)).records)
                    for at, one in records.items():
                        self.history.stored.append(Placed(partition, at, f"{one.key.decode()} {one.value.decode()}"))
                    offset = max(records) + 1

    def _freeze(self, member: Member, healthy: Node) -> None:
        """It wakes when the others have committed in all partitions, and then commits what it read before."""
        others = self._members[1:]
        with member.held(), frozen(member.process):
            last = {partition: read[-1] for partition, read in member.reads.items() if read}

            def is_replaced() -> bool:
                taken = {partition: one for other in others for partition, one in other.committed.items()}
                return len(taken) == PARTITIONS and all(taken[partition] > one for partition, one in last.items())

            self._until(f"the removal of {member.name}", is_replaced)
            member.is_fenced = True
            if member.identity:
                # Its library may notice the removal first, and send nothing. This commit is sure to reach a node.
                member_id, generation = member.identity
                with Client(healthy) as raw:
                    sender = {"member_id": member_id, "generation_id_or_member_epoch": generation}
                    answer = self._commit_start(raw, min(last), **sender)
                self.evidence[f"a commit with a fenced id got {Error(answer.error_code).name}"] += 1
        self._until(f"the return of {member.name}", lambda: not member.is_fenced)
        self.evidence["a fenced member's commit failed"] += bool(member.refusals_when_fenced)
        member.refusals_when_fenced.clear()

    def _commit_start(self, raw: Client, partition: int, **fenced_sender: object) -> Any:
        self.history.commits.append(commit := Commit({partition: 0}, time.monotonic(), is_fenced=bool(fenced_sender)))
        answer = raw.commit(self.name, self.name, 0, partition, **fenced_sender)
        if not answer.error_code:
            commit.confirmed_at = time.monotonic()
        return answer

    def _is_answer(self, raw: Client, answer: Any) -> bool:
        if answer.error_code and answer.error_code not in PASSING:
            self.history.errors.append(f"node {raw.node.id}: {Error(answer.error_code).name} in {answer}")
        return not answer.error_code

    def _new_member(self) -> Member:
        member = Member(*self._command("consume", {"group.id": self.name, **self._library.member}), self.history)
        self._owner.callback(member.kill)
        return member

    def _command(self, role: str, settings: Mapping[str, object]) -> tuple[list[str], Path]:
        """The command of a new process, and the file for its log."""
        client_id = f"{self.name}-{role}-{next(self._numbers)}"
        settings = {"bootstrap.servers": self._cluster.kafka_address, "client.id": client_id, **settings}
        arguments = [role, self.name, *(f"{name}={value}" for name, value in settings.items())]
        return [*self._library.command, *arguments], self._cluster.folder / f"{client_id}.log"

    def _until(self, what: str, condition: Callable[[], bool]) -> None:
        deadline = time.monotonic() + STALL_MAX_S

        def has_come() -> bool:
            assert not self.is_cancelled
            for program in (self._producer, *self._members):
                program.check()
            assert not self.history.errors, self.history.errors[0]
            assert time.monotonic() < deadline, f"{self.name} has waited {STALL_MAX_S} s for {what}"
            return condition()

        wait_for(has_come, within=math.inf)
