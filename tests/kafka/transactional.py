"""Transactional producers that make each call only when the test says so."""

import collections
import contextlib
from collections.abc import Callable, Iterable
from typing import Any

from batches import Record, batch
from members import LONG_MS, Member
from raw import Client, Error, ok
from support import wait_for

# The bit in a batch's attributes.
TRANSACTIONAL = 0x10
# After these errors a client repeats its call.
PASSING = {
    Error.CONCURRENT_TRANSACTIONS,
    Error.COORDINATOR_LOAD_IN_PROGRESS,
    Error.COORDINATOR_NOT_AVAILABLE,
    Error.NOT_COORDINATOR,
}


class Transactional:
    """A producer with the transactional id `name`. A test may give it another connection, or another `connect`."""

    raw: Client

    def __init__(self, connect: Callable[[], Client], name: str, timeout_ms: int = LONG_MS) -> None:
        self.connect, self.name, self.timeout_ms = connect, name, timeout_ms
        self.id, self.epoch = -1, -1
        self._sequences: collections.Counter[tuple[str, int]] = collections.Counter()
        assert self.on_new_connection(self.init) == 0

    def on_new_connection(self, call: Callable[[], Error]) -> Error:
        """Makes the call as a client does that has lost its connection: again and again, until it has a result."""

        def attempt() -> list[Error]:
            self.raw = self.connect()
            with contextlib.suppress(ConnectionError):
                return [] if (error := call()) in PASSING else [error]
            return []

        return wait_for(attempt)[0]

    def init(self) -> Error:
        """The first call starts the producer. A later one asks for its next epoch."""
        answer = self.raw.call("InitProducerId", transaction_timeout_ms=self.timeout_ms, **self._identity())
        if answer.error_code == 0:
            self.id, self.epoch = answer.producer_id, answer.producer_epoch
            self._sequences.clear()
        return Error(answer.error_code)

    def add(self, topic: str, partition: int = 0) -> Error:
        fields = {**self._identity(), "topics": [{"name": topic, "partitions": [partition]}]}
        answer = self.raw.call("AddPartitionsToTxn", **{f"v3_and_below_{name}": it for name, it in fields.items()})
        return Error(answer.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code)

    def next_batch(self, topic: str, items: Iterable[Record | bytes], partition: int = 0) -> bytes:
        sequence = self._sequences[topic, partition]
        return batch(items, producer=self.id, epoch=self.epoch, sequence=sequence, attributes=TRANSACTIONAL)

    def produce(self, topic: str, *items: Record | bytes, partition: int = 0) -> Any:
        answer = self.raw.produce(
            topic, self.next_batch(topic, items, partition), partition, transactional_id=self.name
        )
        if answer.error_code == 0:
            self._sequences[topic, partition] += len(items)
        return answer

    def write(self, topic: str, *items: Record | bytes, partition: int = 0) -> int:
        """Adds the partition and produces a batch. Returns its offset."""
        assert self.add(topic, partition) == 0
        return int(ok(self.produce(topic, *items, partition=partition)).base_offset)

    def add_group(self, group: str) -> Error:
        return Error(self.raw.call("AddOffsetsToTxn", group_id=group, **self._identity()).error_code)

    def send_offset(self, group: str, topic: str, offset: int, member: Member | None = None) -> Error:
        """The offset is that of partition 0."""
        topics = [{"name": topic, "partitions": [{"partition_index": 0, "committed_offset": offset}]}]
        sender = {"member_id": member.id, "generation_id": member.generation} if member else {}
        answer = self.raw.call("TxnOffsetCommit", group_id=group, topics=topics, **sender, **self._identity())
        return Error(answer.topics[0].partitions[0].error_code)

    def move(self, group: str, topic: str, offset: int) -> None:
        """Adds the group and sends its offset."""
        assert (self.add_group(group), self.send_offset(group, topic, offset)) == (0, 0)

    def end(self, commits: bool) -> Error:
        return Error(self.raw.call("EndTxn", committed=commits, **self._identity()).error_code)

    def commit(self) -> Error:
        return self.end(True)

    def abort(self) -> Error:
        return self.end(False)

    def describe(self) -> Any:
        return self.raw.call("DescribeTransactions", transactional_ids=[self.name]).transaction_states[0]

    def _identity(self) -> dict[str, Any]:
        return {"transactional_id": self.name, "producer_id": self.id, "producer_epoch": self.epoch}
