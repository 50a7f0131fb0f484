"""Clients read what only the archive has, and skip nothing while it is away. Those with SeaweedFS need `weed`."""

import contextlib
import random
import shutil

import buckets
import pytest
import rdkafka
import redis
from batches import Record
from confluent_kafka import OFFSET_BEGINNING, TopicPartition
from redis.backoff import NoBackoff
from redis.retry import Retry
from support import objects, wait_for

VALUES = [random.Random(number).randbytes(20_000) for number in range(100)]


@pytest.fixture
def seaweed(tmp_path):
    with contextlib.closing(buckets.SeaweedFS(tmp_path / "weed")) as store:
        store.start()
        yield store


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
            consumer.assign([TopicPartition("orders", 0, OFFSET_BEGINNING)])
            pipeline = client.pipeline(transaction=False).rpush("jobs", "one")
            pipeline.xreadgroup("readers", "one", {"events": ">"}, count=10, noack=True)
            with pytest.raises(redis.BusyLoadingError, match="archive"):
                pipeline.execute()
            assert client.llen("jobs") == 1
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


@pytest.mark.seaweed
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
