"""Clients read what only the archive has, and skip nothing while it is away. Those with SeaweedFS need `weed`."""

import random
import shutil
from concurrent.futures import ThreadPoolExecutor

import buckets
import grpc
import pytest
import rdkafka
import redis
import ticketrail
from batches import Record
from confluent_kafka import OFFSET_BEGINNING, TopicPartition
from redis.backoff import NoBackoff
from redis.retry import Retry
from support import objects, wait_for
from ticketrail.v1.consumer_service_pb2_grpc import ConsumerServiceStub

VALUES = [random.Random(number).randbytes(20_000) for number in range(100)]
FOR_OPERATORS = pytest.mark.direct("it has no client, and reads what `archive` prints for one shard")


@pytest.fixture(params=["folder", pytest.param("seaweed", marks=pytest.mark.seaweed)])
def store(request, tmp_path):
    return buckets.Folder(tmp_path) if request.param == "folder" else request.getfixturevalue("seaweed")


def restore_from_archive(cluster, store):
    """Afterwards, the node has no message of a stream on its disk or in its memory."""
    (node,) = cluster.nodes
    cluster.cli("archive", "enable", store.url)
    wait_for(lambda: objects(cluster.cli, "archive", "status")[0]["restore_points"])
    node.kill()
    shutil.rmtree(node.data)
    cluster.cli("restore", f"--from={store.url}", *node.flags, env=store.env)


def is_refusal(reply):
    """Clients repeat a whole pipeline after `LOADING`, and some after `TRYAGAIN`."""
    return type(reply) is redis.ResponseError and str(reply).startswith("IOERR these messages are in the archive")


def test_kafka_and_redis_read_the_archive_and_skip_nothing_while_it_is_away(new_cluster, store):
    cluster = new_cluster(env=store.env)
    (node,) = cluster.nodes
    client = redis.Redis(node.host, node.redis_port, retry=Retry(NoBackoff(), 0), socket_timeout=60)
    cluster.cli("queue", "create", "orders", "--kind=stream", "--keep=forever")
    cluster.cli("queue", "create", "prices", "--kind=stream", "--keep=forever")
    producer = rdkafka.producer(node, {"transactional.id": "shop", "compression.type": "lz4"})
    producer.init_transactions()
    for values, end in ((VALUES[:5], producer.abort_transaction), (VALUES, producer.commit_transaction)):
        producer.begin_transaction()
        rdkafka.produce(producer, "orders", [Record(value) for value in values])
        end()
    prices = [Record(value, key=b"%d" % (number % 10)) for number, value in enumerate(VALUES)]
    rdkafka.produce(rdkafka.producer(node), "prices", prices)
    for value in VALUES:
        client.xadd("events", {"value": value})
    client.xgroup_create("events", "readers", "0")
    client.close()
    del producer, end
    restore_from_archive(cluster, store)

    with rdkafka.consumer(node, "readers", {"enable.auto.commit": False, "auto.offset.reset": "error"}) as consumer:
        with store.away():
            node.start()
            cluster.attach_front()
            consumer.assign([TopicPartition("orders", 0, OFFSET_BEGINNING)])
            pipeline = client.pipeline(transaction=False).rpush("jobs", "one")
            pipeline.xreadgroup("readers", "one", {"events": ">"}, count=10, noack=True)
            pushed, refused = pipeline.execute(raise_on_error=False)
            assert pushed == 1
            assert is_refusal(refused)
            assert rdkafka.checked(consumer.consume(1, 1)) == []
        assert [record.value() for record in rdkafka.consume(consumer, len(VALUES))] == VALUES
        ((_, entries),) = client.xreadgroup("readers", "one", {"events": ">"}, noack=True)
        assert [fields[b"value"] for _, fields in entries] == VALUES

        # Compaction reads the archive, too, and the pack that has lost most of its messages is rewritten.
        cluster.cli("archive", "enable", "--delete-after=1s")
        wait_for(lambda: node.view().archive.bytes_to_copy == 0)
        cluster.cli("queue", "update", "prices", "--compact", "--max-compaction-lag=1s", "--yes")
        client.delete("events")
        wait_for(lambda: node.view().archive.pack_bytes < 1.5 * sum(map(len, VALUES)), within=90)
        node.restart()
        consumer.assign([TopicPartition("prices", 0, OFFSET_BEGINNING)])
        assert [record.value() for record in rdkafka.consume(consumer, 10)] == VALUES[-10:]


@pytest.fixture
def archived(new_cluster, tmp_path):
    """A stopped node that has the stream `events` only in its archive. Its group `readers` is at the end."""
    store, cluster = buckets.Folder(tmp_path), new_cluster()
    (node,) = cluster.nodes
    client = redis.Redis(node.host, node.redis_port, retry=Retry(NoBackoff(), 0), socket_timeout=10)
    for value in VALUES:
        client.xadd("events", {"value": value})
    client.xgroup_create("events", "readers", "$")
    client.close()
    restore_from_archive(cluster, store)
    return cluster, store, client


@pytest.mark.parametrize("noack", [False, True])
def test_a_group_keeps_what_a_read_meets_only_in_its_entry(archived, noack):
    cluster, store, client = archived
    with store.away():
        cluster.nodes[0].start()
        cluster.attach_front()
        transaction = client.pipeline().xgroup_setid("events", "readers", "0")
        transaction.xreadgroup("readers", "one", {"events": ">"}, count=10, noack=noack)
        assert is_refusal(transaction.execute(raise_on_error=False)[1])
        assert client.xpending("events", "readers")["pending"] == 0
    ((_, entries),) = client.xreadgroup("readers", "one", {"events": ">"}, noack=noack)
    assert [fields[b"value"] for _, fields in entries] == VALUES
    pending = client.xpending_range("events", "readers", "-", "+", 1_000)
    assert [entry["times_delivered"] for entry in pending] == ([] if noack else [1] * len(VALUES))


def test_a_range_that_cannot_be_read_costs_no_other_command_its_messages(archived):
    cluster, store, client = archived
    with store.away():
        cluster.nodes[0].start()
        cluster.attach_front()
        pipeline = client.pipeline(transaction=False).rpush("jobs", "one").xrange("events").lpop("jobs")
        pushed, refused, popped = pipeline.execute(raise_on_error=False)
        assert (pushed, popped) == (1, b"one")
        assert is_refusal(refused)
        with pytest.raises(redis.ResponseError, match="discarded because of: IOERR"):
            client.pipeline().xrange("events").xtrim("events", 0).execute()
    assert [fields[b"value"] for _, fields in client.xrange("events")] == VALUES


def test_a_pop_leaves_a_dead_letter_that_it_cannot_read(archived):
    cluster, store, client = archived
    (node,) = cluster.nodes
    node.start()
    cluster.attach_front()
    cluster.cli("queue", "create", "dead")
    client.rpush("dead", "local")
    cluster.cli("group", "create", "events", "failing", "--from=earliest", "--dead-letter=dead")
    with cluster.client() as native:
        for message in native.receive("events", group="failing", max_messages=3):
            message.reject()
    wait_for(lambda: client.llen("dead") == 4)
    letters = client.lrange("dead", 1, -1)
    client.close()
    with store.away():
        node.restart()
        # Only the entry shows which element the pop meets.
        assert is_refusal(client.pipeline().ltrim("dead", 1, -1).lpop("dead").execute(raise_on_error=False)[1])
        pushed, refused = client.pipeline(transaction=False).rpush("jobs", "x").lpop("dead").execute(False)
        assert pushed == 1
        assert is_refusal(refused)
    # The pop cannot know what the move brings, and is tried again.
    pipeline = client.pipeline(transaction=False).lmove("dead", "moved").lpop("moved")
    assert pipeline.execute() == [letters[0]] * 2
    assert client.lpop("dead", 5) == letters[1:]


def test_readers_that_compete_for_more_than_a_reply_holds_get_each_entry_once(new_cluster, tmp_path):
    cluster, values = new_cluster(), [b"%07d" % number * (100_000 >> number % 4) for number in range(120)]
    (node,) = cluster.nodes
    client = redis.Redis(node.host, node.redis_port, retry=Retry(NoBackoff(), 0), socket_timeout=60)
    for value in values:
        client.xadd("events", {"value": value})
    client.xgroup_create("events", "readers", "0")
    client.close()
    restore_from_archive(cluster, buckets.Folder(tmp_path))
    node.start()
    cluster.attach_front()

    def read(name):
        replies = iter(lambda: client.xreadgroup("readers", name, {"events": ">"}, noack=True), [])
        return [fields[b"value"] for ((_, entries),) in replies for _, fields in entries]

    with ThreadPoolExecutor() as threads:
        assert sorted(value for own in threads.map(read, "abc") for value in own) == values
    assert client.xpending("events", "readers")["pending"] == 0
    assert [fields[b"value"] for _, fields in client.xrange("events")] == values
    with pytest.raises(redis.ResponseError, match="read them in pages"):
        client.pipeline().xrange("events").delete("events").execute()
    assert client.xlen("events") == len(values)


def test_a_repeated_receive_fails_as_the_first_did(archived):
    cluster, store, client = archived
    (node,) = cluster.nodes
    request = ticketrail.ReceiveRequest(queue="events", group="readers", receive_attempt_id="the same")
    with store.away(), grpc.insecure_channel(node.endpoint) as channel:
        node.start()
        cluster.attach_front()
        client.xgroup_setid("events", "readers", "0")
        for _ in range(2):
            with pytest.raises(grpc.RpcError, match="in the archive"):
                ConsumerServiceStub(channel).Receive(request, timeout=10)


def test_a_reader_is_told_of_a_damaged_pack(archived):
    cluster, store, client = archived
    for pack in store.path.glob("*/packs/*"):
        pack.write_bytes(pack.read_bytes()[:-100] + bytes(100))
    cluster.nodes[0].start()
    cluster.attach_front()
    with pytest.raises(redis.ResponseError, match="missing or damaged.*archive verify"):
        client.xrange("events", count=1)


def enabled(cluster, store):
    """Returns the cluster's folder, once a restore point has its one message."""
    cluster.cli("queue", "create", "events", "--kind=stream", "--keep=forever")
    cluster.cli("publish", "events", "one")
    cluster.cli("archive", "enable", store.url)
    wait_for(lambda: objects(cluster.cli, "archive", "status")[0]["restore_points"])
    (folder,) = store.path.iterdir()
    return folder


@FOR_OPERATORS
def test_damage_shows_in_the_status_until_a_verify_is_clean(new_cluster, tmp_path):
    cluster = new_cluster(3)
    (point,) = (enabled(cluster, buckets.Folder(tmp_path)) / "points").iterdir()
    intact = point.read_bytes()
    point.write_bytes(intact[:-1])
    # The first runs on a follower, the second on the leader.
    for flags in ([], ["--repair"]):
        assert cluster.cli("archive", "verify", *flags, check=False).returncode == 3
        assert "verify fails since" in cluster.cli("archive", "status", check=False).stdout
        assert "the archive's verify fails since" in cluster.cli("cluster", "status").stdout
    (status,) = objects(cluster.cli, "cluster", "status")
    assert {failure["work"] for node in status["nodes"] for failure in node["archive_failures"]} == {"verify"}
    point.write_bytes(intact)
    cluster.cli("archive", "verify")
    cluster.cli("archive", "status")
    assert "the archive's" not in cluster.cli("cluster", "status").stdout


@FOR_OPERATORS
def test_a_repair_writes_nothing_to_the_mount_point_of_an_unmounted_share(new_cluster, tmp_path):
    cluster, store = new_cluster(), buckets.Folder(tmp_path)
    folder = enabled(cluster, store)
    folder.rename(tmp_path / "unmounted")
    assert "mount the share" in cluster.cli("archive", "verify", "--repair", check=False).stderr
    assert list(store.path.iterdir()) == []
    folder.mkdir()
    cluster.cli("archive", "verify", "--repair", check=False)
    assert (folder / "owner").exists()


@FOR_OPERATORS
def test_nothing_waits_once_all_is_uploaded(new_cluster, tmp_path):
    cluster = new_cluster()
    enabled(cluster, buckets.Folder(tmp_path))
    assert cluster.nodes[0].view().archive.waiting_bytes == 0
    cluster.cli("publish", "events", "two")
    assert cluster.nodes[0].view().archive.waiting_bytes > 0


@FOR_OPERATORS
def test_the_folder_of_a_cluster_is_private(new_cluster, tmp_path):
    store = buckets.Folder(tmp_path)
    store.path.chmod(0o755)
    assert enabled(new_cluster(), store).stat().st_mode & 0o777 == 0o700


@FOR_OPERATORS
def test_mistakes_with_a_folder_are_named_with_their_remedy(new_cluster, tmp_path):
    cluster, other, store = new_cluster(), new_cluster(), buckets.Folder(tmp_path)
    folder = enabled(cluster, store)
    (point,) = (folder / "points").iterdir()
    point.write_bytes(b"")
    restore = ["restore", "--node-id=1", f"--data-dir={tmp_path}/new", "--listen=127.0.0.1:1"]
    restore += ["--peer-listen=127.0.0.1:2"]
    mistakes = [
        (other, ["archive", "enable"], "has no archive yet"),
        (other, ["archive", "enable", store.path], "put file:// before"),
        (other, ["archive", "enable", f"file://{point}"], "is a file"),
        (other, ["archive", "enable", store.url], "delete that folder"),
        (cluster, ["archive", "enable", "--keep-restore-points=1000d"], "`--keep-restore-points` must"),
        (cluster, ["archive", "enable", "--restore-point-every=8d"], "`--restore-point-every` must"),
        (cluster, ["archive", "enable", "--delete-after=400d"], "`--delete-after` must"),
        (cluster, ["archive", "verify", "--repair"], "from a copy of the bucket\n"),
        (cluster, ["backup", "verify", store.url], "archive verify"),
        (cluster, ["backup", "verify", store.path], "archive verify"),
        (cluster, [*restore, f"--from={store.path}"], f"--from {store.url}`"),
        (cluster, [*restore, f"--from={folder}", "--detach"], f"--from {store.url}`"),
        (cluster, [*restore, f"--from={store.url}", "--detach"], "an older restore point with --at"),
        (cluster, [*restore, f"--from={store.url}/missing"], "does not exist: check the URL"),
    ]
    said = [(where.cli(*arguments, check=False).stderr, words) for where, arguments, words in mistakes]
    assert [(text, words) for text, words in said if words not in text] == []


@pytest.mark.seaweed
@FOR_OPERATORS
def test_a_store_that_cannot_be_used_is_named_with_its_remedy(new_cluster, seaweed):
    wrong = [
        (seaweed.env_of("writer", "a-wrong-secret"), seaweed.url, "refuses the credentials"),
        (seaweed.env_of("reader"), seaweed.url, "may not write"),
        (seaweed.env_of("reader"), "s3://missing/prod", "does not exist"),
        (seaweed.env_of("writer") | {"AWS_ACCESS_KEY_ID": ""}, seaweed.url, "no credentials"),
        (seaweed.env | {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{seaweed.reserve_port()}"}, seaweed.url, "reachable"),
    ]
    cluster = new_cluster()
    (node,) = cluster.nodes
    for env, url, words in wrong:
        node.env |= env
        node.restart()
        refusal = cluster.cli("archive", "enable", url, check=False).stderr
        assert words in refusal
        assert env["AWS_SECRET_ACCESS_KEY"] not in refusal + cluster.log()
    assert objects(cluster.cli, "archive", "status") == [{"state": "off"}]
