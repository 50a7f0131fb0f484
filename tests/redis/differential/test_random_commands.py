"""The same random commands go to us and to Debian's Redis. The answers must be the same, down to their types.

Redis is told to give each entry the id that we gave it, so ids are compared, too. TICKETRAIL_TEST_SEED repeats a run.
What we refuse at a full quota is not sent to Redis, so it must have changed nothing here.
"""

import os
import random

import pytest
from debian_redis import Redis
from random_commands import TEMPLATES, Dice
from resp import Client, Error, Frame, as_map, request

SEED = os.environ.get("TICKETRAIL_TEST_SEED") or str(random.randrange(1 << 32))
STEPS_PER_ROUND = 150
READS = {"LLEN", "LRANGE", "LINDEX", "LPOS", "XLEN", "XRANGE", "XREVRANGE", "XREAD", "XPENDING", "XINFO"}
READS |= {"TYPE", "EXISTS", "TTL"}
PUSHES = {"LPUSH", "RPUSH", "LPUSHX", "RPUSHX", "XADD"}
# Fields of `XINFO`. Only `idle` is a time; the others tell how Redis stores a stream.
MAY_DIFFER = {"idle", "radix-tree-keys", "radix-tree-nodes", "max-deleted-entry-id", "entries-read", "lag"}
# Our groups pass over deleted entries, so this may name one that was never delivered.
MAY_DIFFER |= {"last-delivered-id"}


def comparable(command, frame):
    """The answer without what may differ."""
    name, (kind, value) = command.split()[0], frame
    if name == "TTL" and kind == ":" and value > 0:
        return Frame(kind, round(value, -4))
    if not isinstance(value, list):
        return frame
    items = [comparable(command, item) for item in value]
    if name == "XINFO":
        for place, item in enumerate(items[::2]):
            if item.kind == "$" and item.value in MAY_DIFFER:
                items[2 * place + 1] = Frame("_", None)
    if name == "XPENDING" and [item.kind for item in items] == ["$", "$", ":", ":"]:
        items[2] = Frame(":", f"{items[2].value // 3_600_000} h")
    return Frame(kind, items)


def exchange(client, commands):
    """An answer for each command. In a transaction that ran, those are the parts of the answer to `EXEC`."""
    client.send(b"".join(map(request, commands)))
    frames = [client.frame() for _ in commands]
    if commands[0] == "MULTI" and frames[-1].kind == "*":
        frames = [frames[0], *frames[-1].value, Frame("+", "ran")]
    return [comparable(command, frame) for command, frame in zip(commands, frames, strict=True)]


def for_redis(command, our_answer):
    """The command that has the same effect there."""
    if command.startswith("XADD") and our_answer.kind == "$" and our_answer.value:
        return command.replace("*", our_answer.value)
    return command


class Round:
    """Begins without keys, so that few commands explain a difference."""

    def __init__(self, ours, redis, seed, has_quota=False):
        self.ours, self.redis, self.seed, self.has_quota = ours, redis, seed, has_quota
        self.dice = Dice(seed, transactions=0.4 if has_quota else 0.1)
        self.history, self.refused = [], []

    def play(self):
        keys = self.dice.keys
        self.compare([f"DEL {' '.join(keys)}"])
        for _ in range(STEPS_PER_ROUND):
            for key, exists in zip(keys, self.redis.pipeline(*(f"EXISTS {key}" for key in keys)), strict=True):
                if not exists:
                    self.dice.forget(key)
            self.compare(self.dice.step())
        self.compare_contents()

    def compare_contents(self):
        reads = ["LRANGE {} 0 -1", "XRANGE {} - +", "XPENDING {} billing - + 999"]
        self.compare([read.format(key) for key in self.dice.keys for read in reads])

    def compare(self, commands):
        __tracebackhide__ = True
        ours = exchange(self.ours, commands)
        if self.has_quota and ours[-1].kind == "-" and "OOM " in ours[-1].value:
            assert any(command.split()[0] in PUSHES for command in commands), commands
            self.refused.append(commands)
            self.compare_contents()
            return
        theirs = exchange(self.redis, list(map(for_redis, commands, ours)))
        for command, answer, expected in zip(commands, ours, theirs, strict=True):
            # Of two mistakes we tell the one in the arguments, and Redis sometimes the one about the key.
            is_twice_wrong = answer.plain() == Error("ERR") and expected.plain() in (
                Error("NOGROUP"),
                Error("WRONGTYPE"),
            )
            if answer != expected and not is_twice_wrong:
                pytest.fail(self.story(command, answer, expected), pytrace=False)
            self.history.append((command, answer.plain()))
            name, *words = command.split()
            if name == "XADD" and answer.kind == "$" and answer.value:
                self.dice.ids[words[0]].append(answer.value)
            if words[:1] == ["SETID"] and answer.kind == "+":
                self.end_replayed_entries(*words[1:3])

    def end_replayed_entries(self, stream, group):
        """Only in Redis does a replayed entry stay pending until it is read. With `--redis`, both sides are Redis."""
        groups = map(as_map, self.redis("XINFO", "GROUPS", stream))
        (position,) = (row["last-delivered-id"] for row in groups if row["name"] == group)
        for entry, *_ in self.redis("XPENDING", stream, group, f"({position}", "+", 999):
            for client in (self.ours, self.redis):
                client("XACK", stream, group, entry)

    def story(self, command, answer, expected):
        """The writes on the keys of the command since their deletion, and both answers."""
        keys = {*command.split()} & {*self.dice.keys}
        lines = [f"TICKETRAIL_TEST_SEED={SEED}, round {self.seed}"]
        for earlier, result in self.history:
            name, *words = earlier.split()
            if name == "DEL" and keys <= {*words}:
                lines[1:] = [earlier]
            elif name == "EXEC" and lines[-1] == "MULTI":
                lines.pop()
            elif name in ("MULTI", "EXEC"):
                lines.append(name)
            elif name not in READS and keys.intersection(words) and not isinstance(result, Error):
                lines.append(f"{earlier}   -> {result}")
        shown = (
            (answer, expected) if repr(answer.plain()) == repr(expected.plain()) else (answer.plain(), expected.plain())
        )
        return "\n".join([*lines, command, f"  we:    {shown[0]!r}", f"  Redis: {shown[1]!r}"])


@pytest.fixture
def redis(tmp_path, protocol):
    with Redis(tmp_path) as server, Client(server, protocol) as client:
        yield client


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("rounds", [pytest.param(4, id="short"), pytest.param(100, id="long", marks=pytest.mark.slow)])
def test_we_answer_as_redis_does(r, redis, protocol, rounds):
    print(f"TICKETRAIL_TEST_SEED={SEED}")
    served = set()
    for number in range(rounds):
        played = Round(r, redis, f"{SEED}/{protocol}/{number}")
        played.play()
        served |= {command.split()[0] for command, answer in played.history if not isinstance(answer, Error)}
    names = {template.split()[0] for template in TEMPLATES if "{" not in template.split()[0]}
    assert len(names & served) >= len(names) * (1 if rounds >= 100 else 0.7), f"void: never served {names - served}"


@pytest.mark.differs
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("protocol", [2])
@pytest.mark.parametrize("rounds", [pytest.param(2, id="short"), pytest.param(50, id="long", marks=pytest.mark.slow)])
def test_at_a_full_quota_we_answer_as_redis_does_or_change_nothing(r, redis, cli, namespace, rounds):
    print(f"TICKETRAIL_TEST_SEED={SEED}")
    cli("namespace", "quota", namespace, "--max-bytes=200")
    refused = []
    for number in range(rounds):
        played = Round(r, redis, f"{SEED}/quota/{number}", has_quota=True)
        played.play()
        refused += played.refused
    assert any("MULTI" in commands for commands in refused), "void: no transaction met the quota"


def test_a_difference_is_told_with_the_writes_that_led_to_it(r, redis):
    played = Round(r, redis, SEED)
    played.compare(["RPUSH list-a a", "RPUSH list-b b", "LLEN list-a"])
    redis("RPUSH list-a extra")
    with pytest.raises(pytest.fail.Exception) as caught:
        played.compare(["RPOP list-a"])
    assert str(caught.value).splitlines()[1:] == [
        "RPUSH list-a a   -> 1",
        "RPOP list-a",
        "  we:    'a'",
        "  Redis: 'extra'",
    ]
