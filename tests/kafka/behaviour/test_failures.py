"""What was confirmed outlives kills, restarts and restores. A node that lags or is alone says nothing false."""

import contextlib
import shutil
import signal
import time

import pytest
import rdkafka
from batches import TIME_MS, Record, batch, numbers
from members import Member, form
from raw import LATEST, Error, ok
from support import PATIENCE_S, wait_for

SMALL_LOG = (
    f"snapshots = {{ every_bytes = {1 << 20}, log_bytes_kept = {1 << 20} }}\nstorage.dead_bytes_max = {64 << 20}"
)
# After these errors a client tries again, and concludes nothing.
PASSING = {
    Error.LEADER_NOT_AVAILABLE,
    Error.NOT_LEADER_FOR_PARTITION,
    Error.REQUEST_TIMED_OUT,
    Error.COORDINATOR_LOAD_IN_PROGRESS,
    Error.COORDINATOR_NOT_AVAILABLE,
    Error.NOT_COORDINATOR,
}


@contextlib.contextmanager
def frozen(*nodes):
    with contextlib.ExitStack() as thaw:
        for node in nodes:
            node.freeze()
            thaw.callback(node.process.send_signal, signal.SIGCONT)
        yield


class Shop:
    """A topic with some of each kind of state."""

    def __init__(self, cluster, raw):
        self.topic = raw.create("events", 1, {"segment.ms": 60_000})
        cluster.cli("publish", self.topic, "first")
        ok(raw.enlarge(self.topic, 2))
        self.records = [Record(value, b"\xff", time_ms=TIME_MS + int(value)) for value in numbers(10)]
        self.batch = batch(self.records, "zstd", producer=raw.new_producer())
        ok(raw.produce(self.topic, self.batch, 1))
        ok(raw.delete_records(self.topic, 3, 1))
        (self.member,) = form(Member(raw, "billing", self.topic))
        assert self.member.commit(1) == 0

    def is_kept(self, raw):
        assert ok(raw.produce(self.topic, self.batch, 1)).base_offset == 0
        assert (raw.values(self.topic), raw.records(self.topic, 1)) == ([b"first"], self.records[3:])
        assert raw.list_offset(self.topic, TIME_MS + 5, 1).offset == 5
        assert (raw.position("billing", self.topic), raw.configs(self.topic)["segment.ms"]) == (1, "60000")

    def goes_on(self, raw):
        self.is_kept(raw)
        self.member.raw = raw
        assert (self.member.heartbeat(), ok(self.member.sync()).assignment) == (0, self.member.id.encode())


def write_and_delete(raw, megabytes):
    topic, large = raw.create("ballast"), batch([bytes(1_000_000)])
    for _ in range(megabytes):
        ok(raw.produce(topic, large))
    ok(raw.delete(topic))


def test_records_sequences_and_groups_outlive_the_leader(new_cluster, connect):
    cluster = new_cluster(3)
    shop = Shop(cluster, connect(leader := cluster.leader()))
    leader.kill()
    shop.goes_on(connect(cluster.follower()))


@pytest.mark.slow
@pytest.mark.parametrize("end", ["kill", "stop"])
def test_they_outlive_all_nodes(new_cluster, connect, end):
    cluster = new_cluster(3)
    shop = Shop(cluster, connect(cluster.follower()))
    for node in cluster.nodes:
        getattr(node, end)()
    cluster.start()
    for node in cluster.nodes:
        shop.goes_on(connect(node))


@pytest.mark.slow
def test_a_snapshot_has_them(new_cluster, connect):
    cluster = new_cluster(3, config=SMALL_LOG)
    (late := cluster.follower()).kill()
    shop = Shop(cluster, raw := connect(cluster.leader()))
    filled_at = raw.node.metric("raft_last_log_index")
    wait_for(lambda: write_and_delete(raw, 10) or raw.node.metric("raft_purged_index") > filled_at)
    late.start()
    shop.goes_on(connect(late))
    wait_for(lambda: late.metric("snapshots_installed_total"))


@pytest.mark.slow
def test_a_backup_has_them(new_cluster, connect):
    cluster = new_cluster()
    (node,) = cluster.nodes
    shop = Shop(cluster, connect(node))
    cluster.cli("backup", "--to=nightly")
    cluster.cli("backup", "verify", "nightly")
    node.kill()
    shutil.rmtree(node.data)
    cluster.cli("restore", "--from=nightly", *node.flags)
    node.start()
    shop.is_kept(connect(node))


@pytest.mark.slow
def test_the_compaction_of_the_log_keeps_batches_and_the_dead_letters_of_a_deleted_topic(new_cluster, connect):
    cluster = new_cluster(config=SMALL_LOG)
    (node,) = cluster.nodes
    shop = Shop(cluster, raw := connect(node))
    ok(raw.produce(raw.create("orders"), batch([Record(value, value) for value in numbers(10)], "gzip")))
    with cluster.client() as client:
        client.create_queue("dead")
        client.create_group("orders", "billing", start="earliest", dead_letter="dead")
        client.receive("orders", group="billing", max_messages=10, wait=10)[7].reject()
        wait_for(lambda: client.stats("dead").ready)
    ok(raw.delete("orders"))
    # One kept record in each segment leaves the log no other way to free space.
    for _ in range(40):
        ok(raw.produce(ok(raw.describe("pins", create=True)).name, batch(numbers(2), "lz4")))
        write_and_delete(raw, 5)
    wait_for(lambda: node.metric('compactions_total{result="done"}'))
    node.restart()
    shop.goes_on(raw := connect(node))
    assert raw.values("pins") == numbers(2) * 40
    with cluster.client() as client:
        assert [(letter.body, letter.group_key) for letter in client.receive("dead")] == [(b"7", "7")]


@pytest.mark.parametrize("victim", ["leader", pytest.param("follower", marks=pytest.mark.slow)])
def test_an_idempotent_producer_stores_each_record_once_across_a_kill(new_cluster, connect, victim):
    cluster = new_cluster(3)
    raw, doomed = connect(cluster.leader()), getattr(cluster, victim)()
    topic = next(
        name for n in range(99) if raw.describe(name := raw.create(f"t{n}")).partitions[0].leader_id == doomed.id
    )
    producer, reports = rdkafka.producer(cluster, {"enable.idempotence": True, "batch.num.messages": 1}), []

    def confirmed(error, report):
        reports.append(error or report.offset())
        if len(reports) == 100:
            doomed.kill()

    for value in numbers(1000):
        producer.produce(topic, value, on_delivery=confirmed)
    assert producer.flush(2 * PATIENCE_S) == 0
    assert reports == list(range(1000))
    assert connect(cluster.follower()).values(topic) == numbers(1000)


def test_a_node_that_was_held_back_denies_nothing_that_is_confirmed(cluster, connect, node, raw, topic, group):
    writer, new = connect(cluster.leader()), f"{topic}-new"
    fetch, fetch_new, produce, larger, offsets, position, metadata, heartbeat = (connect(node) for _ in range(8))
    small = raw.create(f"{topic}-small", 1, {"max.message.bytes": 1})
    with frozen(node):
        # The node reads the requests long before it has caught up with this.
        write_and_delete(writer, 8)
        for where in (topic, writer.create(new)):
            ok(writer.produce(where, batch(numbers(5))))
        (member,) = form(Member(writer, group, topic))
        assert member.commit(3) == 0
        ok(writer.alter(small, {"max.message.bytes": 1000}))

        fetch.send_fetch(topic, {0: 3})
        fetch_new.send_fetch(new, {0: 0})
        produce.send_produce(new, {0: batch([b"a"])})
        larger.send_produce(small, {0: batch([b"a"])})
        offsets.send("ListOffsets", replica_id=-1, topics=[{"name": topic, "partitions": [{"timestamp": LATEST}]}])
        position.send("OffsetFetch", 1, group_id=group, topics=[{"name": topic, "partition_indexes": [0]}])
        metadata.send("Metadata", topics=[{"name": new}], allow_auto_topic_creation=False)
        heartbeat.send("Heartbeat", group_id=group, member_id=member.id, generation_id=member.generation)
    # After a long freeze, on a busy machine, the node sends its clients away until it has heard of the others.
    for receive, expected in [
        (fetch.fetched, {"high_watermark": 5}),
        (fetch_new.fetched, {}),
        (produce.produced, {"base_offset": 5}),
        (larger.produced, {"base_offset": 0}),
        (lambda: offsets.receive().topics[0].partitions, {"offset": 5}),
        (lambda: position.receive().topics[0].partitions, {"committed_offset": 3}),
        (lambda: metadata.receive().topics, {}),
        (lambda: [heartbeat.receive()], {}),
    ]:
        with contextlib.suppress(ConnectionError):
            (answer,) = receive()
            if answer.error_code not in PASSING:
                ok(answer)
                assert {field: getattr(answer, field) for field in expected} == expected
                continue
        wait_for(lambda: "cannot reach a majority" in node.log())
    wait_for(node.serves)


@pytest.mark.parametrize("offset", [5, -2])
def test_a_commit_without_a_member_that_was_held_up_moves_nothing_back(
    cluster, connect, node, raw, topic, group, offset
):
    # Of so many, the thawed node reads some only after it has applied the later commit.
    held, other = [connect(node) for _ in range(300)], connect(cluster.leader())
    with frozen(node):
        partitions = [{"committed_offset": offset}]
        for client in held:
            client.send("OffsetCommit", group_id=group, topics=[{"name": topic, "partitions": partitions}])
        # The length of the wait is what makes a commit held up.
        time.sleep(0.2)
        ok(other.commit(group, topic, 9))
    for client in held:
        with contextlib.suppress(ConnectionError):
            assert client.receive().topics[0].partitions[0].error_code == Error.NOT_COORDINATOR
    wait_for(node.serves)
    assert raw.position(group, topic) == 9
    # A tool may go back, however old its connection is.
    ok(raw.commit(group, topic, 2))


@pytest.mark.slow
def test_a_node_without_a_majority_confirms_and_denies_nothing(new_cluster, connect):
    cluster = new_cluster(3)
    leader = cluster.leader()
    topic = connect(leader).create("events")
    calls = {
        connect(leader): call
        for call in [
            lambda raw: raw.produce(topic, batch([b"a"]), acks=1),
            lambda raw: raw.commit("billing", topic, 1),
            lambda raw: raw.fetch(topic, 7),
            lambda raw: raw.list_offset(topic, LATEST),
            lambda raw: raw.describe("unknown"),
            lambda raw: raw.call("OffsetFetch", 7, group_id="billing", topics=None),
        ]
    }
    with frozen(*(node for node in cluster.nodes if node is not leader)):
        for raw, call in calls.items():
            raw.socket.settimeout(2 * PATIENCE_S)
            with contextlib.suppress(ConnectionError):
                assert Error(call(raw).error_code) in PASSING
