"""A program that needs what is not there gets an error at once, and the log names the feature."""

import contextlib

import pytest
import rdkafka
from batches import batch
from confluent_kafka import KafkaException, ShareConsumer
from raw import Error
from support import PATIENCE_S, wait_for

TRANSACTIONAL = 0x10


def is_logged(cluster, words):
    return wait_for(lambda: words in cluster.log())


def test_transactions(cluster, node, raw, topic):
    with pytest.raises(KafkaException) as refusal:
        rdkafka.producer(node, {"transactional.id": "billing"}).init_transactions(PATIENCE_S)
    assert refusal.value.args[0].fatal() and is_logged(cluster, "transactions are not supported")
    sent = batch([b"a"], producer=raw.new_producer(), attributes=TRANSACTIONAL)
    for answer in (raw.call("InitProducerId", transactional_id="a"), raw.produce(topic, sent, transactional_id="a")):
        assert answer.error_code == Error.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
    assert raw.produce(topic, sent).error_code and raw.bounds(topic) == (0, 0)


@pytest.mark.parametrize("policy", ["compact", "delete,compact"])
def test_compaction(cluster, raw, name, policy):
    assert raw.try_create(name, 1, {"cleanup.policy": policy}).error_code == Error.INVALID_CONFIG
    assert is_logged(cluster, "compaction is not supported")


def test_the_group_protocol_of_kip_848(cluster, node, topic, group):
    with rdkafka.consumer(node, group, {"group.protocol": "consumer"}) as consumer:
        consumer.subscribe([topic])
        with pytest.raises(KafkaException, match="version not supported"):
            rdkafka.consume(consumer, 1)
    assert is_logged(cluster, "KIP-848 is not supported")


def test_share_groups(cluster, node, topic, group):
    with contextlib.closing(ShareConsumer({"bootstrap.servers": node.kafka_address, "group.id": group})) as consumer:
        consumer.subscribe([topic])
        with pytest.raises(KafkaException, match="version not supported"):
            consumer.poll(PATIENCE_S)
    assert is_logged(cluster, "share groups (KIP-932) are not supported")
