"""`MULTI` and `EXEC`."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from resp import Error, refused


def test_nothing_is_done_before_exec(r, connect):
    assert r.pipeline("MULTI", "RPUSH jobs a", "LLEN jobs") == ["OK", "QUEUED", "QUEUED"]
    assert connect()("LLEN jobs") == 0
    assert r("EXEC") == [1, 1]


def test_a_transaction_that_is_given_up_does_nothing(r, connect):
    leaver = connect()
    leaver.pipeline("MULTI", "RPUSH jobs a")
    leaver.leave()
    answers = r.pipeline("MULTI", "RPUSH jobs b", "DISCARD", "EXEC", "LLEN jobs")
    assert answers == ["OK", "QUEUED", "OK", Error("ERR"), 0]


def test_each_command_sees_those_before_it(r):
    commands = ["XGROUP CREATE s g $ MKSTREAM", "XADD s * n 1", "XREADGROUP GROUP g ada STREAMS s >", "DEL s"]
    created, entry, streams, deleted, *rest = r.multi(*commands, "RPUSH s a b", "LRANGE s 0 -1", "LPOP s", "PING")
    assert (created, dict(streams), deleted) == ("OK", {"s": [[entry, ["n", "1"]]]}, 1)
    assert rest == [2, ["a", "b"], "a", "PONG"]


def test_a_move_in_a_database_that_was_never_used_finds_nothing(r):
    assert r.multi("XDEL events 0-0", "DEL working", "BRPOPLPUSH jobs working 1") == [0, 0, None]


def test_a_command_that_fails_undoes_no_other(r):
    assert r.multi("RPUSH jobs a", "XADD jobs * n 1", "RPUSH jobs b") == [1, Error("WRONGTYPE"), 2]


def test_a_key_may_begin_with_the_prefix_of_the_broker(r):
    assert r.multi("RPUSH tr.jobs a", "XGROUP CREATE tr.orders tr.billing $ MKSTREAM") == [1, "OK"]


def test_nothing_blocks_inside(r):
    assert r.multi("BLPOP jobs 0", "BRPOPLPUSH jobs held 0", "XREAD BLOCK 0 STREAMS orders $") == [None] * 3


@pytest.mark.parametrize(
    "command",
    [
        "NONSENSE",
        "LPOP",
        *(pytest.param(one, marks=pytest.mark.differs) for one in ["SET a b", "LREM jobs 0 a", "SELECT 1", "FLUSHDB"]),
    ],
)
def test_what_cannot_stay_together_is_refused_before_anything_is_done(r, command):
    assert r.multi("RPUSH jobs a", command, "XADD orders * n 1") == Error("EXECABORT")
    assert r("EXISTS jobs orders") == 0


@pytest.mark.differs
@pytest.mark.parametrize("protocol", [2])
def test_too_long_a_transaction_is_refused_before_anything_is_done(r):
    r("MULTI")
    for _ in range(20):
        r.pipeline(*["RPUSH jobs a"] * 1000)
    with refused("EXECABORT"):
        r("EXEC")
    assert r("EXISTS jobs") == 0


@pytest.mark.differs
@pytest.mark.parametrize("protocol", [2])
def test_a_read_that_is_too_long_refuses_the_deletion_behind_it(r):
    for _ in range(11):
        r("RPUSH jobs", *["a"] * 10_000)
    assert r.multi("LRANGE jobs 0 -1", "DEL jobs") == Error("EXECABORT")
    assert r("LLEN jobs") == 110_000


def test_a_waiter_gets_nothing_that_the_transaction_takes_back(r, block):
    waiter = block("BLPOP jobs 0")
    assert r.multi("RPUSH jobs mine", "LPOP jobs") == [1, "mine"]
    r("RPUSH jobs yours")
    assert waiter.answer() == ["jobs", "yours"]


def test_nobody_sees_a_part(r, connect):
    def write(writer):
        for _ in range(15):
            writer.multi(*["RPUSH jobs a", "XADD orders * n 1"] * 10)

    with ThreadPoolExecutor() as threads:
        writers = [threads.submit(write, connect()) for _ in range(3)]
        while not all(writer.done() for writer in writers):
            jobs, orders = r.multi("LLEN jobs", "XLEN orders")
            assert jobs == orders
            assert r("LLEN jobs") % 10 == 0
    assert r.pipeline("LLEN jobs", "XLEN orders") == [450, 450]


def test_readers_that_take_batches_by_range_and_trim_get_each_element_once(r, connect):
    def drain(reader):
        return list(iter(lambda: reader.multi("LRANGE jobs 0 6", "LTRIM jobs 7 -1")[0], []))

    r("RPUSH jobs", *range(200))
    with ThreadPoolExecutor() as threads:
        readers = threads.map(drain, [connect() for _ in range(4)])
    assert sorted(int(job) for batches in readers for batch in batches for job in batch) == list(range(200))
