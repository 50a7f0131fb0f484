"""What the clients of a FIFO queue saw, and the promises that it breaks. Times are seconds of one monotonic clock."""

import collections
import math
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple


class Message(NamedTuple):
    """A group's numbers count from 0. A number is sent only with, or after the confirm of, the one before it."""

    group: int
    number: int


@dataclass
class Hold:
    """The messages of one group in the answer to one receive."""

    group: int
    numbers: list[int]
    asked_at: float
    answered_at: float
    # The worker is sure to hold them until then: the earliest end of their visibility, or its own call that ends it.
    until: float


class Delete(NamedTuple):
    """One that was not refused."""

    message: Message
    asked_at: float
    confirmed_at: float = math.inf  # stays so if the outcome is unknown


@dataclass
class History:
    """Threads only add to it."""

    sent: set[Message] = field(default_factory=set)
    confirmed: set[Message] = field(default_factory=set)
    ids: set[tuple[Message, str]] = field(default_factory=set)  # each `MessageId` that a send or a receive showed
    holds: list[Hold] = field(default_factory=list)
    deletes: list[Delete] = field(default_factory=list)

    def violations(self) -> dict[str, list[Message]]:
        """Up to ten examples of each kind. The queue must be empty by now."""
        found = collections.defaultdict(list)
        for kind, message in [*self._of_messages(), *self._of_order(), *self._of_holders()]:
            found[kind].append(message)
        return {kind: examples[:10] for kind, examples in found.items()}

    def _of_messages(self) -> Iterator[tuple[str, Message]]:
        delivered = {Message(hold.group, number) for hold in self.holds for number in hold.numbers}
        deleted = {delete.message for delete in self.deletes}
        copies = collections.Counter(message for message, _ in self.ids)
        yield from (("lost", message) for message in (self.confirmed | delivered) - deleted)
        yield from (("phantom", message) for message in delivered - self.sent)
        yield from (("stored twice", message) for message, count in copies.items() if count > 1)

    def _of_order(self) -> Iterator[tuple[str, Message]]:
        may_be_gone_at: dict[Message, float] = collections.defaultdict(lambda: math.inf)
        is_gone_at = may_be_gone_at.copy()
        for message, asked_at, confirmed_at in self.deletes:
            may_be_gone_at[message] = min(may_be_gone_at[message], asked_at)
            is_gone_at[message] = min(is_gone_at[message], confirmed_at)
        for hold in self.holds:
            for place, number in enumerate(hold.numbers):
                message, before = Message(hold.group, number), hold.numbers[:place]
                passed = [Message(hold.group, earlier) for earlier in range(number) if earlier not in before]
                overtakes = any(may_be_gone_at[earlier] > hold.answered_at for earlier in passed)
                if overtakes or any(other >= number for other in before):
                    yield "out of order", message
                if is_gone_at[message] < hold.asked_at:
                    yield "delivered after its delete", message

    def _of_holders(self) -> Iterator[tuple[str, Message]]:
        held_until: dict[int, float] = collections.defaultdict(lambda: -math.inf)
        for hold in sorted(self.holds, key=lambda hold: hold.answered_at):
            # An answer that came after its visibility had ended shows no holder.
            if hold.answered_at < min(hold.until, held_until[hold.group]):
                yield "two holders", Message(hold.group, hold.numbers[0])
            held_until[hold.group] = max(held_until[hold.group], hold.until)
