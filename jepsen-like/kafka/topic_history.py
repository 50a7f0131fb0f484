"""What the clients of one topic saw, and the promises that it breaks. Times are seconds of one monotonic clock.

The topic has one producer and one group. No member seeks, so a position never has a reason to go back.
"""

import collections
import itertools
import math
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

EXAMPLES_MAX = 5
Violations = Iterator[tuple[str, object]]


class Placed(NamedTuple):
    partition: int
    offset: int
    record: str  # its key and its value, which no other record has


@dataclass
class Commit:
    """One that is not confirmed may still have counted, since clients repeat their requests."""

    offsets: dict[int, int]  # by partition
    asked_at: float
    confirmed_at: float = math.inf
    is_fenced: bool = False  # the group was seen without this member before it asked


class Position(NamedTuple):
    """The group's position as a node told it, or the offset at which a member began to read."""

    partition: int
    offset: int
    asked_at: float
    answered_at: float


class End(NamedTuple):
    """A partition's end as a node told it, and the end of the records that were confirmed before the question."""

    partition: int
    told: int
    confirmed: int


@dataclass
class History:
    """Threads only add to it."""

    is_idempotent: bool = True
    sent: list[str] = field(default_factory=list)
    confirmed: list[Placed] = field(default_factory=list)
    reads: list[list[Placed]] = field(default_factory=list)  # each of one member, partition and assignment
    commits: list[Commit] = field(default_factory=list)
    positions: list[Position] = field(default_factory=list)
    ends: list[End] = field(default_factory=list)
    errors: list[str] = field(default_factory=list)  # those that no fault excuses, such as "out of range"
    stored: list[Placed] = field(default_factory=list)  # the whole topic after the run

    def violations(self) -> dict[str, list[object]]:
        """Examples of each kind. The group must have reached the end by now."""
        found = collections.defaultdict(list)
        for kind, example in itertools.chain(self._of_records(), self._of_order(), self._of_positions()):
            found[kind].append(example)
        found["stale end"] = [end for end in self.ends if end.told < end.confirmed]
        found["error"] = list(self.errors)
        return {kind: examples[:EXAMPLES_MAX] for kind, examples in found.items() if examples}

    def _of_records(self) -> Violations:
        sent, stored, read = set(self.sent), set(self.stored), set(itertools.chain(*self.reads))
        copies = collections.Counter(one.record for one in stored)
        for one in sorted({*self.confirmed, *read} - stored):
            yield "wrong offset" if one.record in copies else "lost", one
        places = collections.Counter((one.partition, one.offset) for one in {*self.confirmed, *read, *stored})
        yield from (("two records at one offset", place) for place, count in places.items() if count > 1)
        yield from (("phantom", one) for one in stored | read if one.record not in sent)
        yield from (("never read", one) for one in sorted(stored - read))
        if self.is_idempotent:
            yield from (("stored twice", record) for record, count in copies.items() if count > 1)

    def _of_order(self) -> Violations:
        numbers = {record: number for number, record in enumerate(self.sent)}
        for _, partition in itertools.groupby(sorted(self.stored), key=lambda one: one.partition):
            end, last = 0, -1
            for one in partition:
                number = numbers.get(one.record, last)
                if one.offset > end:
                    yield "gap", one
                # Any other producer may itself send a retry after later records.
                if number < last and self.is_idempotent:
                    yield "stored out of order", one
                end, last = one.offset + 1, number
        for read in self.reads:
            for before, one in itertools.pairwise(read):
                if one.offset != before.offset + 1:
                    yield "read out of order", one

    def _of_positions(self) -> Violations:
        by_partition = collections.defaultdict(list)
        for commit in self.commits:
            if commit.is_fenced and commit.confirmed_at < math.inf:
                yield "fenced commit confirmed", commit
            for partition, offset in commit.offsets.items():
                by_partition[partition].append((offset, commit))
        for seen in self.positions:
            commits = by_partition[seen.partition]
            causes = [one for offset, one in commits if offset == seen.offset and one.asked_at < seen.answered_at]
            if causes and all(one.is_fenced for one in causes):
                yield "position moved by a fenced member", seen
            elif any(offset > seen.offset and one.confirmed_at < seen.asked_at for offset, one in commits):
                yield "position lost", seen
            elif not causes:
                yield "position never committed", seen
