"""Blocked calls end when they should, and each has one answer."""

import resource
import time

import pytest
from resp import refused, request
from support import wait_for

# What each call answers when `a` is pushed.
POPS = {
    "BLPOP other jobs {}": ["jobs", "a"],
    "BRPOP jobs jobs {}": ["jobs", "a"],
    "BLMPOP {} 2 other jobs LEFT COUNT 5": ["jobs", ["a"]],
    "BLMOVE jobs held LEFT RIGHT {}": "a",
    "BRPOPLPUSH jobs held {}": "a",
}
READ = "XREAD BLOCK {} STREAMS orders $"
READ_GROUP = "XREADGROUP GROUP billing ada COUNT 1 BLOCK {} STREAMS orders >"


@pytest.fixture
def group(r):
    r("XGROUP CREATE orders billing $ MKSTREAM")


@pytest.mark.parametrize("pop", POPS)
def test_a_push_ends_a_pop(r, block, pop):
    waiter = block(pop.format(0))
    assert r("RPUSH jobs a") == 1
    assert waiter.answer() == POPS[pop]
    assert waiter.pipeline("LLEN jobs", "LLEN held") == [0, int("held" in pop)]


@pytest.mark.usefixtures("group")
def test_an_entry_ends_all_reads_and_one_read_of_each_group(r, block):
    readers = [block(command.format(0)) for command in (READ, READ, READ_GROUP)]
    second_of_group = block(READ_GROUP.format(0))
    first = r("XADD orders * n 1")
    assert [dict(reader.answer()) for reader in readers] == [{"orders": [[first, ["n", "1"]]]}] * 3
    second = r("XADD orders * n 2")
    assert dict(second_of_group.answer()) == {"orders": [[second, ["n", "2"]]]}


@pytest.mark.usefixtures("group")
def test_a_call_ends_empty_after_its_time(r):
    for command in [*(pop.format(0.05) for pop in POPS), READ.format(50), READ_GROUP.format(50)]:
        began = time.monotonic()
        assert r(command) is None
        assert time.monotonic() - began > 0.045, command
    assert r.pipeline("RPUSH jobs a", "LLEN jobs") == [1, 1]


@pytest.mark.usefixtures("group")
@pytest.mark.parametrize(
    ("delete", "word"), [("DEL orders", "UNBLOCKED"), ("XGROUP DESTROY orders billing", "NOGROUP")]
)
def test_a_deletion_ends_the_reads_of_a_group(r, block, delete, word):
    waiters = [block(READ_GROUP.format(0)) for _ in range(2)]
    r(delete)
    for waiter in waiters:
        with refused(word):
            waiter.answer()


def test_a_read_without_a_group_outlasts_the_deletion_of_its_stream(r, block):
    r("XADD orders * n 1")
    waiter = block("XREAD BLOCK 0 STREAMS missing orders $ $")
    r("DEL orders")
    entry = r("XADD missing * n 2")
    assert dict(waiter.answer()) == {"missing": [[entry, ["n", "2"]]]}


def test_the_longest_waiter_is_served_first(r, block):
    waiters = [block(f"BLPOP {keys} 0") for keys in ("jobs", "other jobs", "jobs", "jobs other")]
    r("RPUSH jobs 0 1")
    r("RPUSH jobs 2")
    r("RPUSH jobs 3")
    assert [waiter.answer()[1] for waiter in waiters] == ["0", "1", "2", "3"]


def test_a_call_on_two_lists_takes_from_one(r, block):
    waiter = block("BLPOP high low 0")
    r.multi("RPUSH high a", "RPUSH low b")
    assert waiter.answer() == ["high", "a"]
    assert waiter("LRANGE low 0 -1") == ["b"]


def test_a_move_serves_the_waiter_of_its_destination(r, block):
    last, mover = block("BRPOP held 0"), block("BRPOPLPUSH jobs held 0")
    r("LPUSH jobs a")
    assert (mover.answer(), last.answer()) == ("a", ["held", "a"])


def test_the_commands_behind_a_blocked_call_wait_for_it(r, block):
    waiter = block("BLPOP jobs 0")
    waiter.send(request("RPUSH done a"))
    assert r("LLEN done") == 0
    r("RPUSH jobs a")
    assert (waiter.answer(), waiter.answer()) == (["jobs", "a"], 1)


@pytest.mark.usefixtures("group")
def test_a_client_that_has_left_takes_nothing(r, block):
    gone = [block("BLPOP jobs 0"), block("BRPOPLPUSH jobs held 0"), block(READ_GROUP.format(0))]
    stays = block("BLPOP jobs 0")
    assert [client.leave() for client in gone] == [b""] * 3
    r.pipeline("RPUSH jobs a b", "XADD orders * n 1")
    assert stays.answer() == ["jobs", "a"]
    assert r.pipeline("LRANGE jobs 0 -1", "XPENDING orders billing - + 9") == [["b"], []]


def test_a_push_at_another_node_ends_a_pop(cluster, connect, block):
    waiter = block("BLPOP jobs 0")
    connect(cluster.leader())("RPUSH jobs a")
    assert waiter.answer() == ["jobs", "a"]


def number_in_entry(answer):
    ((_, (_, number)),) = dict(answer)["orders"]
    return number


@pytest.mark.usefixtures("group")
@pytest.mark.parametrize(
    ("wait", "push", "number_in"),
    [
        ("BLPOP jobs 0", "RPUSH jobs", lambda answer: answer[1]),
        (READ_GROUP.format(0), "XADD orders * n", number_in_entry),
    ],
    ids=["list", "group"],
)
def test_waiters_that_wake_together_are_served_in_order(r, block, wait, push, number_in):
    waiters = [block(wait) for _ in range(16)]
    r.multi(*(f"{push} {number}" for number in range(16)))
    assert [int(number_in(waiter.answer())) for waiter in waiters] == list(range(16))


@pytest.fixture
def logged_commands(request):
    """Counts the commands that have gone into the cluster's log."""
    nodes = [] if request.config.getoption("--redis") else request.getfixturevalue("cluster").nodes
    return lambda: sum(node.metric("entry_commands_sum") for node in nodes)


@pytest.mark.usefixtures("group")
@pytest.mark.parametrize("protocol", [2])
@pytest.mark.parametrize("count", [100, pytest.param(1000, marks=pytest.mark.slow)])
@pytest.mark.parametrize(
    ("wait", "push", "number_in"),
    [
        ("BLPOP jobs 0", "RPUSH jobs", lambda answer: answer[1]),
        ("XREADGROUP GROUP billing {} COUNT 1 BLOCK 0 STREAMS orders >", "XADD orders * n", number_in_entry),
    ],
    ids=["list", "group"],
)
def test_many_waiters_get_one_each_for_a_few_commands(r, connect, logged_commands, count, wait, push, number_in):
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    waiters, before = [connect() for _ in range(count)], logged_commands()
    for number, waiter in enumerate(waiters):
        waiter.send(request(wait.format(number)))
    wait_for(lambda: r.node.blocked_calls() == count)
    for number in range(count):
        r(push, number)
    assert sorted(int(number_in(waiter.answer())) for waiter in waiters) == list(range(count))
    assert {waiter("PING") for waiter in waiters} == {"PONG"}
    assert logged_commands() - before <= 6 * count


@pytest.mark.differs
def test_an_acknowledgement_and_the_blocking_read_behind_it_share_an_entry(r, cluster):
    def shared_entries():
        series = ("entry_commands_count", 'entry_commands_bucket{le="1"}')
        return sum(node.metric(series[0]) - node.metric(series[1]) for node in cluster.nodes)

    r("XGROUP CREATE orders g 0 MKSTREAM")
    first, _ = r("XADD orders * n 1"), r("XADD orders * n 2")
    r("XREADGROUP GROUP g ada COUNT 1 STREAMS orders >")
    before = shared_entries()
    acknowledged, read = r.pipeline(f"XACK orders g {first}", "XREADGROUP GROUP g ada BLOCK 0 STREAMS orders >")
    assert acknowledged == 1 and read
    assert shared_entries() > before
