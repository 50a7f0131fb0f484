"""Members of groups that make each call only when the test says so."""

import struct
from collections.abc import Mapping, Sequence
from typing import Any

from raw import Client, Error, ok
from support import wait_for

LONG_MS = 120_000


class Member:
    """A consumer of `topic`. `fields` replace those of its JoinGroup. A test may give it another connection."""

    def __init__(
        self,
        raw: Client,
        group: str,
        topic: str,
        instance: str | None = None,
        assignors: Sequence[str] = ("range",),
        **fields: Any,
    ) -> None:
        self.raw, self.group, self.topic, self.instance = raw, group, topic, instance
        self.id, self.generation = "", -1
        self.subscription = struct.pack(f">hih{len(topic)}si", 0, 1, len(topic), topic.encode(), -1)
        self._join = {
            "session_timeout_ms": LONG_MS,
            "rebalance_timeout_ms": LONG_MS,
            "protocol_type": "consumer",
            "protocols": [{"name": name, "metadata": self.subscription} for name in assignors],
        } | fields

    def send_join(self) -> None:
        self.raw.send("JoinGroup", group_id=self.group, **self._identity(), **self._join)

    def joined(self) -> Any:
        answer = self.raw.receive()
        if answer.error_code in (0, Error.MEMBER_ID_REQUIRED):
            self.id, self.generation = answer.member_id, answer.generation_id
        return answer

    def join(self) -> Any:
        self.send_join()
        answer = self.joined()
        return self.join() if answer.error_code == Error.MEMBER_ID_REQUIRED else answer

    def begin_join(self) -> None:
        """Sends the first join of a new member, after it has fetched its id."""
        self.send_join()
        if not self.instance:
            assert self.joined().error_code == Error.MEMBER_ID_REQUIRED
            self.send_join()

    def send_sync(self, assignments: Mapping[str, bytes] = {}) -> None:
        rows = [{"member_id": member, "assignment": assignment} for member, assignment in assignments.items()]
        self.raw.send("SyncGroup", assignments=rows, **self._in_generation())

    def sync(self, assignments: Mapping[str, bytes] = {}) -> Any:
        self.send_sync(assignments)
        return self.raw.receive()

    def heartbeat(self) -> Error:
        return Error(self.raw.call("Heartbeat", **self._in_generation()).error_code)

    def wait_for_rebalance(self) -> None:
        assert wait_for(self.heartbeat) == Error.REBALANCE_IN_PROGRESS

    def commit(self, offset: int) -> Error:
        fields = {"generation_id_or_member_epoch": self.generation, **self._identity()}
        return Error(self.raw.commit(self.group, self.topic, offset, **fields).error_code)

    def leave(self) -> Any:
        answer = self.raw.call("LeaveGroup", group_id=self.group, member_id=self.id, members=[self._identity()])
        return answer.members[0] if answer.members else answer

    def _identity(self) -> dict[str, Any]:
        return {"member_id": self.id, "group_instance_id": self.instance}

    def _in_generation(self) -> dict[str, Any]:
        return {"group_id": self.group, "generation_id": self.generation, **self._identity()}


def form(leader: Member, *others: Member) -> Sequence[Member]:
    """Makes a stable group of new members. The assignment of each is its id."""
    members = (leader, *others)
    ok(leader.join())
    if others:
        for member in others:
            member.begin_join()
        wait_for(lambda: len(leader.raw.describe_group(leader.group).members) == len(members))
        assert ok(leader.join()).leader == leader.id
    for member in others:
        ok(member.joined())
        member.send_sync()
    leader.send_sync({member.id: member.id.encode() for member in members})
    for member in members:
        assert ok(member.raw.receive()).assignment == member.id.encode()
    return members
