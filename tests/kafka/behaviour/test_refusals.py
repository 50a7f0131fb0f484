"""A program that needs what is not there gets an error at once, and the log names the feature."""

import contextlib

import pytest
import rdkafka
from confluent_kafka import KafkaException, ShareConsumer
from support import PATIENCE_S, wait_for


def is_logged(cluster, words):
    return wait_for(lambda: words in cluster.log())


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
