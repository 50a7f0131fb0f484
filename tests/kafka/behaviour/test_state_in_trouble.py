"""Compacted topics and transactions through kills, a restore, a full quota and a short disk."""

import shutil

import pytest
from batches import Record, batch
from raw import COMPACTED, Error, ok
from support import wait_for

SHORT_DISK = "limits.disk_free_bytes_min = 1_000_000_000_000_000\n"
# A node then starts from a snapshot, and not only from its log.
FREQUENT_SNAPSHOTS = f"snapshots = {{ every_bytes = {1 << 20}, log_bytes_kept = {1 << 20} }}"
RECORDS = [Record(b"%d" % n, key, (("a", None),)) for n, key in enumerate([b"ada", b"bob", b"ada", b"cy", b"ada"])]
LAST = {offset: RECORDS[offset] for offset in (1, 3, 4)}


def fill(raw, producer):
    """Leaves a compacted batch, and an aborted, a committed and an open transaction."""
    ok(raw.produce(raw.create("table", 1, COMPACTED), batch(RECORDS, "zstd")))
    raw.create("events")
    for value, commits in [(b"aborted", False), (b"committed", True)]:
        producer.write("events", value)
        producer.move("billing", "table", 1)
        assert producer.end(commits) == 0
    producer.write("events", b"open")
    producer.move("billing", "table", 5)
    wait_for(lambda: raw.kept("table") == LAST)


def assert_compaction_goes_on(raw):
    assert raw.kept("table") == LAST
    ok(raw.produce("table", batch([later := Record(b"later", b"cy")])))
    wait_for(lambda: raw.kept("table") == {1: LAST[1], 4: LAST[4], 5: later})


@pytest.mark.parametrize("filler_mib", [0, pytest.param(20, marks=pytest.mark.slow)])
def test_gaps_and_an_open_transaction_outlive_a_kill(new_cluster, connect, transactional, filler_mib):
    (node,) = new_cluster(config=FREQUENT_SNAPSHOTS).nodes
    fill(raw := connect(node), producer := transactional(node=node))
    raw.create("filler")
    for _ in range(filler_mib):
        ok(raw.produce("filler", batch([bytes(1_000_000)])))
    node.kill()
    node.start()
    raw = connect(node)
    assert (raw.committed("events"), raw.position("billing", "table")) == ([b"committed"], 1)
    assert producer.on_new_connection(producer.commit) == 0
    assert (raw.committed("events"), raw.position("billing", "table")) == ([b"committed", b"open"], 5)
    assert_compaction_goes_on(raw)


def test_a_new_leader_commits_and_compacts(new_cluster, connect, transactional):
    cluster = new_cluster(nodes=3)
    leader = cluster.leader()
    fill(connect(leader), producer := transactional(node=leader))
    leader.kill()
    producer.connect = lambda: connect(cluster.leader())
    assert producer.on_new_connection(producer.commit) == 0
    raw = producer.raw
    assert (raw.committed("events"), raw.position("billing", "table")) == ([b"committed", b"open"], 5)
    assert_compaction_goes_on(raw)


def test_a_restore_keeps_gaps_aborts_open_transactions_and_forgets_ids(new_cluster, connect, transactional):
    cluster = new_cluster()
    (node,) = cluster.nodes
    fill(connect(node), producer := transactional(node=node))
    cluster.cli("backup", "--to=nightly")
    cluster.cli("backup", "verify", "nightly")
    node.kill()
    shutil.rmtree(node.data)
    cluster.cli("restore", "--from=nightly", *node.flags)
    node.start()
    raw = connect(node)
    assert producer.on_new_connection(producer.commit) == Error.INVALID_PRODUCER_ID_MAPPING
    successor = transactional(node=node)
    assert (successor.epoch, successor.write("events", b"new"), successor.commit()) == (0, 3, 0)
    wait_for(lambda: raw.committed("events") == [b"committed", b"new"])
    assert raw.position("billing", "table") == 1
    assert_compaction_goes_on(raw)


def test_a_full_quota_takes_tombstones_commits_and_aborts(new_cluster, connect, transactional):
    cluster = new_cluster()
    (node,) = cluster.nodes
    raw, keys = connect(node), [b"%d" % n for n in range(10)]

    def fits(*records):
        # A refusal closes the connection.
        error = connect(node).produce("table", batch(records)).error_code
        assert error in (0, Error.NOT_ENOUGH_REPLICAS)
        return not error

    raw.create("table", 1, COMPACTED)
    assert fits(*(Record(bytes(10_000), key) for key in keys))
    first, second = transactional("first", node=node), transactional("second", node=node)
    first.write(raw.create("events"), b"committed")
    second.write("events", b"aborted")
    cluster.cli("namespace", "quota", "default", "--max-bytes=100000")
    assert not fits(Record(bytes(100), b"new"))
    assert not fits(Record(None, keys[0]), Record(bytes(100), b"new"))

    first.move("billing", "events", 1)
    assert (first.commit(), second.abort()) == (0, 0)
    assert (raw.committed("events"), raw.position("billing", "events")) == ([b"committed"], 1)
    # These tombstones replace nothing, so only the end of their allowance stops them.
    taken = [fits(Record(None, b"%20000d" % n)) for n in range(3)]
    assert taken == [True, True, False]
    assert fits(*(Record(None, key) for key in keys[1:]))
    wait_for(lambda: fits(Record(bytes(10_000), b"new")))


def test_a_short_disk_stops_no_commit_abort_or_compaction(new_cluster, connect, transactional):
    (node,) = new_cluster().nodes
    table = connect(node).create("table", 1, COMPACTED)
    first, second = transactional("first", node=node), transactional("second", node=node)
    first.write(table, *RECORDS)
    second.write(table, Record(b"aborted", b"bob"))
    node.config = SHORT_DISK + node.config
    node.restart()
    wait_for(lambda: node.metric('publishes_blocked{bound="disk"}'))
    assert first.on_new_connection(first.commit) == second.on_new_connection(second.abort) == 0
    wait_for(lambda: second.raw.kept(table) == LAST)
