"""The processes of producers and members. What they print goes into the history: see `kafka_members/lines.py`."""

import contextlib
import signal
import subprocess
import threading
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

import history
import tester
from history import Action, Delivery, Item
from kafka_sender import Sender
from tester import Client, now

WORK_S = 0.4  # between a member's poll and its commit


def partition_name(topic: str, partition: int) -> str:
    """The history treats each partition as a stream of its own."""
    return f"{topic}-{partition}"


def read(queue: str, start: int, messages: Sequence[Delivery]) -> Action:
    return {"read": {"queue": queue, "from": start, "first": 0, "end": 0, "messages": messages}}


def record_at(offset: int, value: str) -> Delivery:
    return {"value": int(value) if value.isdecimal() else history.CORRUPT, "id": offset + 1, "offset": offset}


def commit(queue: str, offset: int, is_fenced: bool) -> Action:
    return {"commit": {"queue": queue, "offset": offset, "fenced": is_fenced}}


class Program:
    """A thread calls the method `on_EVENT` for each line of the program."""

    def __init__(self, topic: str, command: Sequence[str], log: Path) -> None:
        self.topic, self.client, self.is_ending, self._log = topic, Client(), False, log
        with log.open("a") as errors:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors)
        assert self.process.stdin and self.process.stdout
        self._input, self._output = self.process.stdin, self.process.stdout
        self._listener = threading.Thread(target=self._listen, daemon=True)
        self._listener.start()

    def tell(self, lines: Sequence[str]) -> None:
        with contextlib.suppress(BrokenPipeError, ValueError):  # The listener reports an end that nobody asked for.
            self._input.write("".join(f"{line}\n" for line in lines).encode())
            self._input.flush()

    def stop(self) -> None:
        """Lets it close its client."""
        self.is_ending = True
        self._input.close()

    def kill(self) -> None:
        self.is_ending = True
        self.process.kill()
        self._listener.join()
        self.process.wait()

    def has_ended(self) -> bool:
        return not self._listener.is_alive()

    def on_error(self, reason: str) -> None:
        self.client.unexpected(f"{self._log.stem}: {reason}")

    def on_end(self) -> None:
        if not self.is_ending or self.process.wait() not in (0, -signal.SIGKILL, -signal.SIGALRM):
            self.on_error(f"it has failed, see {self._log}")

    def _listen(self) -> None:
        try:
            for line in self._output:
                if line.endswith(b"\n"):  # A kill may tear the last one.
                    event, _, rest = line.decode(errors="replace").strip().partition(" ")
                    getattr(self, f"on_{event}")(rest)
        finally:
            self.on_end()


class Producer(Program):
    def __init__(self, topic: str, command: Sequence[str], log: Path, is_idempotent: bool) -> None:
        self.last_confirmed: tuple[int, int] | None = None  # its partition and offset
        self._is_idempotent = is_idempotent
        self._unconfirmed: dict[str, tuple[int, Item]] = {}
        super().__init__(topic, command, log)

    def send(self, partition: int) -> None:
        # Any other producer may itself send a retry after later records.
        sender = self.client.number if self._is_idempotent else None
        item = tester.new_item(partition_name(self.topic, partition), sender=sender)
        self._unconfirmed[str(item["value"])] = now(), item
        self.tell([f"{partition} {item['value']}"])

    def on_confirmed(self, text: str) -> None:
        partition, offset, _, value = text.split()
        start, item = self._unconfirmed.pop(value)
        self.client.record(start, history.publish([item | {"id": int(offset) + 1}]))
        self.last_confirmed = int(partition), int(offset)

    def on_end(self) -> None:
        super().on_end()
        for start, item in list(self._unconfirmed.values()):
            self.client.record(start, history.publish([item]), "info", "no confirm")


class Member(Program):
    """After each poll it sends a result for each record, if it has a sender, and then commits all that it has read."""

    def __init__(self, topic: str, command: Sequence[str], log: Path, results: Sender | None) -> None:
        self.identity: tuple[str, int] | None = None  # its id and generation
        self.is_fenced = self.is_held = self._must_wait = False
        # In each partition that it has now: the offset after its last read, and its last confirmed commit.
        self.reached: dict[int, int] = {}
        self.committed: dict[int, int] = {}
        self._results, self._unfinished = results, 0
        self._polled_at = self._assigned_after = self._committed_after = now()
        self._committing: dict[int, int] = {}
        self._is_commit_fenced = False
        super().__init__(topic, command, log)

    @contextlib.contextmanager
    def held(self) -> Iterator[None]:
        """Keeps it from committing. `is_held` says when it has records to commit."""
        self._must_wait = True
        try:
            yield
        finally:
            self._must_wait = False

    def on_joined(self, text: str) -> None:
        member_id, generation = text.split()
        self.identity = member_id, int(generation)

    def on_assigned(self, partitions: str) -> None:
        self.reached, self.committed, self._assigned_after = {}, {}, self._polled_at
        if partitions:
            self.is_fenced = False

    def on_read(self, text: str) -> None:
        number, place, _, value = text.split(" ", 3)
        partition, offset = int(number), int(place)
        queue = partition_name(self.topic, partition)
        if partition not in self.reached:
            self.client.record(self._assigned_after, {"position": {"queue": queue, "offset": offset}})
        expected = self.reached.get(partition, offset)
        self.client.record(self._assigned_after, read(queue, expected, [record_at(offset, value)]))
        self.reached = self.reached | {partition: offset + 1}
        self._unfinished += 1

    def on_polled(self, _: str) -> None:
        self._polled_at = now()
        offsets = {partition: at for partition, at in self.reached.items() if at != self.committed.get(partition)}
        if offsets:
            time.sleep(WORK_S)
            if self._results and not self._results.send(self._unfinished):
                offsets = {}
            self._unfinished = 0
            while self._must_wait and not self.is_ending:
                self.is_held = True
                time.sleep(0.02)
            self.is_held = False
        if not self.is_ending:
            self._committing, self._committed_after, self._is_commit_fenced = offsets, now(), self.is_fenced
            self.tell([" ".join(f"{partition}:{offset}" for partition, offset in offsets.items())])

    def on_committed(self, _: str) -> None:
        self.committed = self.committed | self._committing
        self._record_commit("ok", "")

    def on_uncommitted(self, reason: str) -> None:
        self._record_commit("info", reason)

    def on_end(self) -> None:
        super().on_end()
        self._record_commit("info", "the member has ended")

    def _record_commit(self, outcome: str, error: str) -> None:
        for partition, offset in self._committing.items():
            action = commit(partition_name(self.topic, partition), offset, self._is_commit_fenced)
            self.client.record(self._committed_after, action, outcome, error)
        self._committing = {}
