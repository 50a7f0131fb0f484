"""examples/backlog/move_redis.py, between Debian's Redis and a node."""

from typing import NamedTuple

import pytest
from debian_redis import Redis
from resp import Client, as_map
from support.movers import Mover, first_copies

# Together they are more than one push may have.
LARGE = [bytes([65 + n]) * 900_000 for n in range(5)]
ODD = [b"", bytes(range(256)), b"two\r\nlines", *LARGE]
BOTH_WAYS = pytest.mark.parametrize("way", ["here", "back"])
KILLS = pytest.mark.parametrize("kills", [0, pytest.param(3, marks=pytest.mark.slow)])


class Sides(NamedTuple):
    source: Client
    target: Client
    env: dict[str, str]

    def mover(self, *arguments):
        return Mover("move_redis.py", *arguments, env=self.env)


@pytest.fixture
def sides(cluster, node, database, url, tmp_path, way):
    with Redis(tmp_path) as redis, Client(redis) as theirs, Client(node, database=database) as ours:
        ends = [(theirs, f"redis://{redis.host}:{redis.redis_port}"), (ours, url)]
        (source, source_url), (target, target_url) = ends if way == "here" else reversed(ends)
        yield Sides(source, target, {"SOURCE": source_url, "TARGET": target_url})


def as_read(value):
    return value.decode(errors="surrogateescape")


def add(server, *numbers):
    """Returns the ids of the new entries."""
    commands = [f"XADD events * n {n} body event-{n}" for n in range(*numbers)]
    return [id for start in range(0, len(commands), 500) for id in server.multi(*commands[start : start + 500])]


def fields(entries):
    return [tuple(fields) for _, fields in entries]


def unread(server, group):
    found = []
    while answer := server(f"XREADGROUP GROUP {group} worker STREAMS events >"):
        found += fields(answer[0][1])
    return found


@KILLS
@pytest.mark.parametrize(("way", "push", "pop"), [("here", "LPUSH", "right"), ("back", "RPUSH", "left")])
def test_a_list_arrives_in_its_order(sides, way, push, pop, kills):
    source, target, _ = sides
    numbers = [b"%d" % n for n in range({"here": 40_000, "back": 9_000}[way] if kills else 120)]
    for element in ODD:
        source(f"{push} jobs", element)
    source(f"{push} jobs", *numbers)
    mover = sides.mover("jobs", "--pop", pop)
    for kill in range(kills):
        mover.kill_when(lambda kill=kill: target("LLEN jobs") > 500 * kill)
    mover.finish()

    moved = target("LRANGE jobs 0 -1")[:: 1 if pop == "left" else -1]
    assert first_copies(moved) == list(map(as_read, ODD + numbers))
    assert len(moved) <= len(ODD + numbers) + 100 * kills
    assert source("LLEN jobs") == source("LLEN jobs.moving") == 0


@pytest.mark.slow
@pytest.mark.parametrize("way", ["here"])
def test_a_list_outlasts_a_refusal_and_keeps_equal_elements(sides, cli, namespace):
    source, target, _ = sides
    elements = ["same"] * 150 + ["x" * 50_000, "same"]
    source("RPUSH jobs", *elements)
    assert "--pop" in sides.mover("jobs").fail()
    cli("namespace", "quota", namespace, "--max-bytes", 40_000)
    sides.mover("jobs", "--pop", "left").fail()
    assert target("LLEN jobs") == 100
    cli("namespace", "quota", namespace, "--max-bytes", "none")
    sides.mover("jobs", "--pop", "left").finish()
    assert target("LRANGE jobs 0 -1") == elements


@KILLS
@BOTH_WAYS
def test_a_stream_is_copied_and_its_groups_continue_at_their_first_unacknowledged_entry(sides, kills):
    source, target, _ = sides
    count = 20_000 if kills else 120
    ids = add(source, count)
    for value in ODD:
        source("XADD events * z", value, "a", "")
    sent = fields(source("XRANGE events - +"))
    for group, start in [("new", "0"), ("halfway", ids[count // 2 - 1]), ("busy", ids[9]), ("done", "$")]:
        source(f"XGROUP CREATE events {group} {start}")
    source("XREADGROUP GROUP busy worker COUNT 5 STREAMS events >")
    source("XACK events busy", ids[10], ids[13])
    mover = sides.mover("events")
    for kill in range(kills):
        mover.kill_when(lambda kill=kill: target("XLEN events") > 500 * kill)
    mover.finish()

    copied = fields(target("XRANGE events - +"))
    assert first_copies(copied) == sent == fields(source("XRANGE events - +"))
    assert len(copied) <= len(sent) + 100 * kills
    groups = [as_map(group)["name"] for group in target("XINFO GROUPS events")]
    found = {group: first_copies(unread(target, group)) for group in groups}
    assert found == {"new": sent, "halfway": sent[count // 2 :], "busy": sent[11:], "done": []}


@pytest.mark.slow
@BOTH_WAYS
def test_a_second_run_adds_the_new_entries_and_no_group_skips_any(sides):
    source, target, _ = sides
    mover = sides.mover("events")
    add(source, 10)
    add(target, 1)
    assert "other entries" in mover.fail()
    target("DEL events")
    source("XGROUP CREATE events billing $")
    mover.finish()

    add(target, 10, 15)
    add(source, 15, 20)
    source("XGROUP CREATE events late 0")
    assert "`late` needs" in mover.fail()
    target("XGROUP CREATE events late 0")
    mover.finish()
    assert [int(entry[1]) for entry in unread(target, "late")] == list(range(20))
    assert [int(entry[1]) for entry in unread(target, "billing")] == list(range(10, 20))

    target("DEL events")
    mover.finish()
    assert fields(target("XRANGE events - +")) == fields(source("XRANGE events - +"))
