"""A limit that Redis does not have refuses a whole transaction, and workers can still empty a full namespace."""

import pytest
from resp import Error, refused

pytestmark = [pytest.mark.differs, pytest.mark.parametrize("protocol", [2])]

JOBS = [f"{number}" * 200 for number in range(6)]


@pytest.fixture
def quota(cli, namespace):
    return lambda flag: cli("namespace", "quota", namespace, flag)


def deliver(r):
    """Returns the ids of jobs that are pending in the stream `in`."""
    r.pipeline("XGROUP CREATE in g 0 MKSTREAM", *(f"XADD in * job {job}" for job in JOBS))
    return [entry for entry, _ in dict(r("XREADGROUP GROUP g ada STREAMS in >"))["in"]]


def test_at_a_full_quota_no_job_is_finished_without_its_result(r, quota):
    ids = deliver(r)
    r("LPUSH working", *JOBS)
    quota("--max-bytes=1KiB")
    for transaction in [
        ["XADD out * result 1", f"XACK in g {ids[0]}"],
        [f"LREM working 1 {JOBS[0]}", f"RPUSH out {JOBS[0] * 2}"],
        ["RPUSH out 1", "LREM working 1 missing", f"XACK in g {ids[0]}"],
        ["RPUSH out 1", "RPOPLPUSH working other"],
    ]:
        answer = r.multi(*transaction)
        assert answer == Error("EXECABORT") and "OOM" in answer.text, transaction
    assert (r("XPENDING in g")[0], r("LLEN working"), r("EXISTS out other")) == (6, 6, 0)


@pytest.mark.parametrize("finish", ["LREM working 1 {}", "RPOP working", "LTRIM working 0 -2"])
def test_a_worker_on_a_list_finishes_its_backlog_at_a_full_quota(r, quota, finish):
    r("LPUSH working", *JOBS)
    quota("--max-bytes=100")
    for done, job in enumerate(JOBS, 1):
        assert r.multi(f"RPUSH out {job[:100]}", finish.format(job))[0] == done
    assert r("EXISTS working") == 0


@pytest.mark.parametrize("order", [list, reversed])
def test_a_worker_on_a_stream_finishes_its_backlog_at_a_full_quota(r, client, quota, order):
    ids = deliver(r)
    quota(f"--max-bytes={client.stats('in').bytes}")
    for entry in order(ids):
        assert r.multi(f"XADD out * result {'x' * 50}", f"XACK in g {entry}", f"XDEL in {entry}")[1:] == [1, 1]
    assert r.pipeline("XLEN in", "XLEN out") == [0, 6]


def test_a_capped_stream_takes_entries_at_a_full_quota(r, quota):
    deliver(r)
    quota("--max-bytes=1KiB")
    with refused("OOM"):
        r("XADD in MAXLEN 6 * job", JOBS[0] * 2)
    assert r("XLEN in") == 6
    entry = r("XADD in MAXLEN 1 * job small")
    assert r("XRANGE in - +") == [[entry, ["job", "small"]]]


def test_a_full_queue_refuses_all_unless_the_transaction_makes_room(r, client):
    client.create_queue("small", max_messages=1)
    r.pipeline("RPUSH small a", "RPUSH working b c")
    assert r.multi("LREM working 1 b", "RPUSH small b") == Error("EXECABORT")
    assert r.multi("LPOP working", "LMOVE working small LEFT RIGHT") == Error("EXECABORT")
    assert r.multi("RPUSH small b", "LPOP small", "LREM working 1 b") == [2, "a", 1]


@pytest.mark.parametrize("command", ["RPUSH new a", "XADD new * n 1", "XGROUP CREATE in other 0"])
def test_one_queue_too_many_refuses_all(r, quota, command):
    r.pipeline("RPUSH working a", "XADD in * n 1")
    quota("--max-queues=2")
    assert r.multi("LREM working 1 a", command) == Error("EXECABORT")
    assert r("LLEN working") == 1
