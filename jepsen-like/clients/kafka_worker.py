"""The process of a worker with transactions. What it prints goes into the history: see `kafka_members/lines.py`."""

import itertools
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

import history
import tester
from kafka_group import PARTITIONS
from kafka_processes import Program, partition_name, record_at
from tester import now

ABORT_EVERY = 10
# A key is used only while the inputs' values are in one such range. So most last values must survive many compactions.
VALUES_PER_KEY = 500
_transactions = itertools.count(ABORT_EVERY - 1)


class Topics(NamedTuple):
    inputs: str
    outputs: str
    table: str


class Worker(Program):
    """Each poll becomes a transaction. Its records are chosen here, so that the history has them even after a kill."""

    def __init__(self, topics: Topics, command: Sequence[str], log: Path) -> None:
        self.is_ready = self.is_held = self._must_hold = self._is_fenced = False
        self._topics, self._began = topics, 0
        self._read: list[tuple[int, int, int]] = []  # partition, offset and value
        self._steps: list[dict[str, Any]] = []
        self._may_commit = False
        super().__init__(topics.inputs, command, log)

    def hold(self) -> bool:
        """Keeps its next transaction open. Returns whether that has its records and positions by now."""
        self._must_hold = True
        return self.is_held

    def commit_as_fenced(self) -> None:
        """Lets it try to commit what it holds, although another worker has taken its transactional id."""
        self._is_fenced = True
        self.tell(["commit"])

    def on_ready(self, _: str) -> None:
        self.is_ready = True

    def on_read(self, text: str) -> None:
        partition, offset, _, value = text.split(" ", 3)
        self._read.append((int(partition), int(offset), record_at(int(offset), value)["value"]))

    def on_polled(self, _: str) -> None:
        lines, self._began = [], now()
        for partition, offset, value in self._read:
            output, key = tester.unique(), value // VALUES_PER_KEY * PARTITIONS + partition
            place = {"queue": partition_name(self.topic, partition), "offset": offset}
            self._steps.append(place | {"input": value, "output": output, "key": key})
            # Without a key, since a group that leases would hand out one output of each key at a time.
            lines.append(f"{self._topics.outputs}|{output % PARTITIONS}||{history.body(output)}")
            lines.append(f"{self._topics.table}|{key % PARTITIONS}|{key}|{output}")
        self._read = []
        self.tell([*lines, ""])

    def on_written(self, _: str) -> None:
        if self._must_hold:
            self.is_held = True
        else:
            self._may_commit = next(_transactions) % ABORT_EVERY != 0
            self.tell(["commit" if self._may_commit else "abort"])

    def on_committed(self, _: str) -> None:
        if self._is_fenced:
            self.on_error("it has committed after another worker had taken its transactional id")
        self._record("ok", "")

    def on_aborted(self, reason: str) -> None:
        self._record("fail", reason)

    def on_fatal(self, reason: str) -> None:
        print(f"{self._log.stem} ends: {reason}", file=sys.stderr)
        self.is_ending = True
        self._record_end(reason)

    def on_end(self) -> None:
        super().on_end()
        self._record_end("the worker has ended")

    def _record_end(self, reason: str) -> None:
        self._record("info" if self._may_commit else "fail", reason)

    def _record(self, outcome: str, error: str) -> None:
        if self._steps:
            self.client.record(self._began, {"transform": self._steps}, outcome, error)
        self._steps, self._may_commit = [], False
