"""With an archive, the index of old messages leaves the memory. Clients still read them, also after a restore."""

import shutil

import buckets
import pytest
import rdkafka
import redis
import ticketrail
from batches import TIME_MS, Record
from confluent_kafka import OFFSET_BEGINNING, TopicPartition
from support import objects, wait_for

COUNT = 20_000
# Messages of different sizes do not share a run.
VALUES = [b"%d" % number + b"." * (number * 7 % 13) for number in range(COUNT)]
# The runs of `orders` and `events`, the pieces of their partitions, and the keys of `accounts`.
PAGES_MIN = 2 + 8 + 4


def publish_with_keys(own):
    keyed = [ticketrail.Properties(group_key=f"customer {number % 5}") for number in range(COUNT)]
    own.publish("accounts", *(ticketrail.Message(body=v, properties=p) for v, p in zip(VALUES, keyed, strict=True)))


def fill(cluster, node, client):
    cluster.cli("queue", "create", "orders", "--kind=stream", "--keep=forever", "--partitions=2")
    for name in ("events", "accounts"):
        cluster.cli("queue", "create", name, "--kind=stream", "--keep=forever")
    producer = rdkafka.producer(node, {"batch.num.messages": 1, "linger.ms": 0})
    records = [Record(value, time_ms=TIME_MS + number) for number, value in enumerate(VALUES)]
    for partition in (0, 1):
        rdkafka.produce(producer, "orders", records[partition::2], partition)
    # A pipeline of Redis would make few runs.
    rdkafka.produce(producer, "events", records)
    with cluster.client() as own:
        publish_with_keys(own)
    return [entry_id for entry_id, _ in client.xrange("events")]


def check_reads(cluster, node, client, ids):
    with rdkafka.consumer(node, "readers", {"enable.auto.commit": False}) as consumer:
        consumer.assign([TopicPartition("orders", 1, OFFSET_BEGINNING)])
        assert [record.value() for record in rdkafka.consume(consumer, COUNT // 2)] == VALUES[1::2]
        (found,) = consumer.offsets_for_times([TopicPartition("orders", 0, TIME_MS + 1_999)])
        assert found.offset == 1_000
    entries = client.xrange("events", ids[1_000], ids[8_999])
    assert [fields[b"body"] for _, fields in entries] == VALUES[1_000:9_000]
    with cluster.client() as own:
        assert [message.body for message in own.read_stream("accounts")] == VALUES


def connect(node):
    return redis.Redis(node.host, node.redis_port, socket_timeout=60)


@pytest.mark.direct("its clients must read at one node of three, and a relay chooses any")
def test_pages_serve_readers_groups_new_nodes_and_retention(new_cluster, tmp_path):
    cluster = new_cluster(3)
    node = cluster.follower()
    client = connect(node)
    ids = fill(cluster, node, client)
    assert node.metric("index_pages") == 0
    cluster.cli("archive", "enable", buckets.Folder(tmp_path).url)
    wait_for(lambda: node.metric("index_pages") >= PAGES_MIN)

    # A node that has diverged takes all from a peer, without the streams' messages.
    node.kill()
    (node.data / "snapshots/state-is-wrong").touch()
    node.start()
    assert node.metric("index_pages") >= PAGES_MIN
    assert node.metric("index_page_reads_total") == 0
    check_reads(cluster, node, client, ids)
    assert node.metric("index_page_reads_total") > 0

    # Groups get the messages in the order of their keys, and keep their leases through a restart.
    client.xgroup_create("events", "readers", "0")
    ((_, entries),) = client.xreadgroup("readers", "one", {"events": ">"}, count=3)
    cluster.cli("group", "create", "accounts", "billing", "--from=earliest")
    with cluster.client() as own:
        leased = own.receive("accounts", group="billing", max_messages=10)
        assert [message.body for message in leased] == VALUES[:5]
    node.restart()
    assert client.xreadgroup("readers", "one", {"events": "0"}) == [[b"events", entries]]

    assert client.xdel("events", ids[5_000]) == 1
    assert client.xtrim("events", minid=ids[6_000], approximate=False) == 5_999
    assert [fields[b"body"] for _, fields in client.xrange("events", count=2)] == VALUES[6_000:6_002]
    for name in ("orders", "events", "accounts"):
        cluster.cli("queue", "delete", name, "--force")
    wait_for(lambda: node.metric("index_pages") == 0)


def test_pages_are_in_restore_points_and_backups(new_cluster, tmp_path):
    cluster, store = new_cluster(), buckets.Folder(tmp_path)
    (node,) = cluster.nodes
    client = connect(node)
    ids = fill(cluster, node, client)
    cluster.cli("archive", "enable", store.url, "--restore-point-every=1s", "--keep-restore-points=1h")
    wait_for(lambda: node.metric("index_pages") >= PAGES_MIN)

    def points():
        return objects(cluster.cli, "archive", "status")[0]["restore_points"]

    # The next one may have begun before the pages were made.
    before = points()
    wait_for(lambda: points() >= before + 2)
    for source in (store.url, tmp_path / "backup"):
        if source != store.url:
            cluster.cli("backup", f"--to={source}")
        node.kill()
        shutil.rmtree(node.data)
        assert f"{3 * COUNT:,} messages" in cluster.cli("restore", f"--from={source}", *node.flags).stdout
        node.start()
        cluster.attach_front()
        assert node.metric("index_pages") >= PAGES_MIN
        check_reads(cluster, node, client, ids)


def test_a_start_from_a_snapshot_file_finds_the_pages_that_have_died_since(new_cluster, tmp_path):
    cluster = new_cluster(config="[snapshots]\nevery_bytes = 1048576\nlog_bytes_kept = 1048576\n")
    (node,) = cluster.nodes
    cluster.cli("queue", "create", "accounts", "--kind=stream", "--keep=forever")
    cluster.cli("queue", "create", "filler")
    with cluster.client() as own:
        publish_with_keys(own)
        cluster.cli("archive", "enable", buckets.Folder(tmp_path).url)
        wait_for(lambda: node.metric("index_pages") == 4)

        def is_first_segment_purged():
            own.publish("filler", bytes(1_000_000))
            return node.view().disk.live_body_bytes

        wait_for(is_first_segment_purged)
    wait_for(lambda: node.metric("checkpoint_index") == node.view().applied_index)
    for name in ("accounts", "filler"):
        cluster.cli("queue", "delete", name, "--force")
    wait_for(lambda: node.metric("index_pages") == 0)
    freed_at = node.view().applied_index
    wait_for(lambda: node.metric("checkpoint_index") >= freed_at)
    node.stop()
    shutil.rmtree(node.data / "checkpoint")
    node.start()
    assert node.metric("index_page_reads_total") == 4
