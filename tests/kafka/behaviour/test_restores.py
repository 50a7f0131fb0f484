"""A restore reuses offsets. A consumer that has run all along gets the new records at those offsets, too."""

import asyncio
import contextlib
import shutil

import aiokafka
import kafka
import pytest
import rdkafka
from batches import batch, numbers
from confluent_kafka import TopicPartition
from kafka.record import MemoryRecords
from members import Member, form
from raw import LATEST, Client, Error, ok
from support import PATIENCE_S, wait_for

TOPIC, GROUP = "events", "billing"
NEW = numbers(100, 130)


@pytest.fixture
def own(new_cluster):
    """A cluster whose topic has 10 records."""
    cluster = new_cluster()
    with Client(*cluster.nodes) as raw:
        ok(raw.produce(raw.create(TOPIC), batch(numbers(10))))
    return cluster


def back_up_and_go_on(cluster):
    cluster.cli("backup", "--to=nightly")
    with Client(*cluster.nodes) as raw:
        ok(raw.produce(TOPIC, batch(numbers(10, 20))))


def restore_and_go_on(cluster):
    """The new records are there before any client can connect."""
    (node,) = cluster.nodes
    node.kill()
    shutil.rmtree(node.data)
    cluster.cli("restore", "--from=nightly", *node.flags)
    config, port, node.kafka_port = node.config, node.kafka_port, node.reserve_port()
    node.config = config.replace(f':{port}"', f':{node.kafka_port}"')
    node.start()
    with Client(node) as raw:
        assert ok(raw.produce(TOPIC, batch(NEW))).base_offset == 10
    node.config, node.kafka_port = config, port
    node.restart()


def epoch_of(raw):
    return raw.describe(TOPIC).partitions[0].leader_epoch


def fetch_in(raw, epoch, offset):
    part = {"fetch_offset": offset, "current_leader_epoch": epoch, "partition_max_bytes": 1 << 20}
    return raw.call("Fetch", topics=[{"topic": TOPIC, "partitions": [part]}]).responses[0].partitions[0]


def test_a_restore_raises_the_leader_epoch_and_ends_memberships(own, connect):
    raw = connect(*own.nodes)
    (member,) = form(Member(raw, GROUP, TOPIC))
    assert (member.commit(10), epoch_of(raw)) == (0, 0)
    assert [one.leader_epoch for one in MemoryRecords(bytes(fetch_in(raw, 0, 0).records))] == [0]
    back_up_and_go_on(own)
    restore_and_go_on(own)

    raw = member.raw = connect(*own.nodes)
    epoch = epoch_of(raw)
    assert epoch == raw.list_offset(TOPIC, LATEST).leader_epoch > 0
    errors = [fetch_in(raw, one, 20).error_code for one in (0, epoch, epoch + 1)]
    assert errors == [Error.FENCED_LEADER_EPOCH, 0, Error.UNKNOWN_LEADER_EPOCH]
    ends = [ok(raw.end_of_epoch(TOPIC, one)) for one in (0, epoch - 1, epoch, epoch + 1)]
    assert [(end.leader_epoch, end.end_offset) for end in ends] == [(0, 10), (0, 10), (epoch, 40), (-1, -1)]
    # A consumer's last commit may come without its membership.
    assert member.commit(20) == raw.commit(GROUP, TOPIC, 20).error_code == Error.UNKNOWN_MEMBER_ID
    assert raw.position(GROUP, TOPIC) == 10


@pytest.mark.slow
def test_a_second_restore_of_the_same_backup_has_a_higher_epoch(own, connect):
    back_up_and_go_on(own)
    restore_and_go_on(own)
    first = epoch_of(connect(*own.nodes))
    wait_for(lambda: restore_and_go_on(own) or epoch_of(connect(*own.nodes)) > first)
    assert ok(connect(*own.nodes).end_of_epoch(TOPIC, first)).end_offset == 10


def read_until(poll, wanted):
    values = set()
    wait_for(lambda: values.update(poll()) or values >= set(wanted), within=2 * PATIENCE_S)


@pytest.mark.slow
@pytest.mark.parametrize("is_member", [True, False])
def test_librdkafka_goes_back(own, is_member):
    with rdkafka.consumer(own, GROUP, {"reconnect.backoff.max.ms": 200}) as consumer:

        def poll():
            return [one.value() for one in consumer.consume(100, 0.1) if not one.error()]

        consumer.subscribe([TOPIC]) if is_member else consumer.assign([TopicPartition(TOPIC, 0)])
        read_until(poll, numbers(10))
        consumer.commit(asynchronous=False)
        back_up_and_go_on(own)
        read_until(poll, numbers(10, 20))
        restore_and_go_on(own)
        read_until(poll, NEW)


@pytest.mark.slow
def test_kafka_python_goes_back(own):
    options = {"bootstrap_servers": own.kafka_address, "group_id": GROUP, "auto_offset_reset": "earliest"}
    with contextlib.closing(kafka.KafkaConsumer(TOPIC, reconnect_backoff_max_ms=200, **options)) as consumer:
        # Without metadata it joins twice, and never applies a second assignment that arrives between two polls.
        consumer.partitions_for_topic(TOPIC)

        def poll():
            return [one.value for part in consumer.poll(100).values() for one in part]

        read_until(poll, numbers(10))
        consumer.commit()
        back_up_and_go_on(own)
        read_until(poll, numbers(10, 20))
        restore_and_go_on(own)
        read_until(poll, NEW)


@pytest.mark.slow
def test_a_member_that_knows_no_epochs_goes_back(own):
    async def run():
        options = {"bootstrap_servers": own.kafka_address, "group_id": GROUP, "auto_offset_reset": "earliest"}
        async with aiokafka.AIOKafkaConsumer(TOPIC, **options) as consumer, asyncio.timeout(3 * PATIENCE_S):

            async def read(wanted):
                missing = set(wanted)
                while missing:
                    missing.discard((await consumer.getone()).value)

            await read(numbers(10))
            await consumer.commit()
            back_up_and_go_on(own)
            await read(numbers(10, 20))
            restore_and_go_on(own)
            await read(NEW)

    asyncio.run(run())
