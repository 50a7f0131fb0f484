"""At a full quota, a cap or a short disk, a program waits or gets an error."""

import pytest
import rdkafka
from batches import batch
from confluent_kafka import KafkaError, KafkaException
from members import Member, form
from raw import Error, ok
from support import PATIENCE_S, wait_for

SHORT_DISK = "limits.disk_free_bytes_min = 1_000_000_000_000_000\n"


def test_a_group_that_could_never_commit_cannot_join(new_cluster, connect):
    cluster = new_cluster()
    raw = connect(*cluster.nodes)
    ok(raw.produce(topic := raw.create("events"), batch([b"a"])))
    cluster.cli("namespace", "quota", "default", "--max-queues=2")
    first, late = (form(Member(connect(raw.node), name, topic))[0] for name in ("first", "late"))
    assert (first.commit(1), late.commit(1)) == (0, Error.POLICY_VIOLATION)
    assert (late.heartbeat(), late.join().error_code) == (Error.UNKNOWN_MEMBER_ID, Error.POLICY_VIOLATION)
    ok(first.join())
    with rdkafka.consumer(cluster, "new") as consumer, pytest.raises(KafkaException) as refusal:
        consumer.subscribe([topic])
        rdkafka.consume(consumer, 1)
    assert refusal.value.args[0].code() == KafkaError.POLICY_VIOLATION


def commit_much_metadata(raw, group, topic):
    """Commits 4 KiB in each of 1,000 partitions, and returns the error code."""
    parts = [{"partition_index": n, "committed_offset": 1, "committed_metadata": "m" * 4096} for n in range(1000)]
    answer = raw.call("OffsetCommit", group_id=group, topics=[{"name": topic, "partitions": parts}])
    return answer.topics[0].partitions[0].error_code


def test_an_answer_with_positions_leaves_the_groups_beyond_its_size_for_the_next_request(new_cluster, connect):
    raw = connect(*new_cluster().nodes)
    topic, groups = raw.create("wide", 1000), list("abcde")
    assert [commit_much_metadata(raw, group, topic) for group in groups] == [0] * 5

    def fetch(groups):
        answer = raw.call("OffsetFetch", 8, groups=[{"group_id": group, "topics": None} for group in groups])
        return [(one.error_code, sum(len(topic.partitions) for topic in one.topics)) for one in answer.groups]

    assert fetch(groups) == [(0, 1000)] * 4 + [(Error.COORDINATOR_LOAD_IN_PROGRESS, 0)]
    assert fetch(groups[4:]) == [(0, 1000)]


def test_positions_that_fill_their_cap_stop_only_those_that_grow_in_their_topic(new_cluster, connect):
    raw = connect(*new_cluster().nodes)
    wide, other = raw.create("wide", 1000), raw.create("other", 1000)
    (late,) = form(Member(connect(raw.node), "late", wide))
    for partition in (0, 1):
        ok(raw.commit("small", wide, 1, partition))
    codes = [commit_much_metadata(raw, f"group-{n}", wide) for n in range(22)]
    assert codes == [0] * 21 + [Error.INVALID_COMMIT_OFFSET_SIZE]
    assert commit_much_metadata(raw, "billing", other) == 0
    ok(raw.commit("group-0", wide, 2, text="m" * 4096))

    texts = enumerate(["", "more", ""])
    parts = [{"partition_index": n, "committed_offset": 2, "committed_metadata": text} for n, text in texts]
    answer = raw.call("OffsetCommit", group_id="small", topics=[{"name": wide, "partitions": parts}])
    assert [part.error_code for part in answer.topics[0].partitions] == [0] + [Error.INVALID_COMMIT_OFFSET_SIZE] * 2
    assert [part.committed_offset for part in raw.positions("small", wide, range(3))] == [2, 1, -1]

    assert (late.commit(1), late.heartbeat()) == (Error.INVALID_COMMIT_OFFSET_SIZE, Error.UNKNOWN_MEMBER_ID)
    assert late.join().error_code == Error.GROUP_MAX_SIZE_REACHED
    for group, topic in [("group-0", wide), ("new", other)]:
        ok(Member(connect(raw.node), group, topic).join())


@pytest.mark.slow
@pytest.mark.parametrize("idempotent", [True, False])
def test_each_record_is_read_or_its_producer_got_an_error(new_cluster, connect, idempotent):
    cluster = new_cluster()
    (node,) = cluster.nodes
    topic, roomy = connect(node).create("events", 3), node.config
    quick = {"reconnect.backoff.max.ms": 200}
    producer = rdkafka.producer(cluster, quick | {"enable.idempotence": idempotent, "message.timeout.ms": 8_000})
    outcomes, read = {}, set()

    def report(error, message):
        outcomes[message.key()] = error

    def send(phase, count=100):
        """Returns the keys."""
        keys = [f"{phase}-{n}".encode() for n in range(count)]
        for key in keys:
            producer.produce(topic, bytes(1000), key, on_delivery=report)
        return keys

    def settle(keys):
        """Returns how many got an error, once all others are read."""

        def is_done():
            producer.poll(0)
            read.update(one.key() for one in consumer.consume(1000, 0.1) if not one.error())
            return all(key in outcomes and (outcomes[key] or key in read) for key in keys)

        wait_for(is_done, within=2 * PATIENCE_S)
        return sum(outcomes[key] is not None for key in keys)

    with rdkafka.consumer(cluster, "billing", quick | {"auto.commit.interval.ms": 100}) as consumer:
        consumer.subscribe([topic])
        cluster.cli("namespace", "quota", "default", "--max-bytes=200KiB")
        assert settle(send("before")) == 0
        assert settle(send("full", 300)) > 0
        waiting = send("freed")
        cluster.cli("namespace", "quota", "default", "--max-bytes=100MiB")
        settle(waiting)

        waiting, node.config = send("stopping"), SHORT_DISK + roomy
        node.stop()
        node.launch()
        assert settle(send("short")) == 100
        settle(waiting)

        waiting, node.config = send("killed"), roomy
        node.kill()
        node.start()
        settle(waiting)
        assert settle(send("after")) == 0
