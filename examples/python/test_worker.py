"""Tests of a handler, without a cluster and with one: python -m pytest test_worker.py

The tests with a cluster use the one that runs, such as that of `ticketrail dev`. Each has a namespace of its own, so
they can use the program's real queue names, and run side by side.
"""

import uuid
from collections.abc import Iterator

import pytest
import ticketrail


class Till:
    """The code under test."""

    def __init__(self, cluster: ticketrail.Cluster) -> None:
        self.cluster = cluster

    def pay(self, message: ticketrail.ReceivedMessage) -> None:
        cups = message.json()["cups"]
        if cups < 1:
            raise ticketrail.Reject("no cups")
        self.cluster.publish("receipts", {"francs": 4 * cups}, request_id=message.key)


@pytest.fixture
def cluster() -> Iterator[ticketrail.Cluster]:
    namespace, queues = f"test-{uuid.uuid4()}", {"receipts": None, "orders.dead": None, "orders": "orders.dead"}
    with ticketrail.Cluster(namespace=namespace, timeout=30) as cluster:
        cluster.create_namespace(namespace)
        for queue, dead_letter in queues.items():
            cluster.create_queue(queue, dead_letter=dead_letter)
        yield cluster
        for queue in reversed(queues):
            cluster.delete_queue(queue)
        cluster.delete_namespace(namespace)


def test_a_handler_is_a_function() -> None:
    till = Till(ticketrail.Cluster())  # it connects at its first call, and here there is none
    with pytest.raises(ticketrail.Reject, match="no cups"):
        till.pay(ticketrail.ReceivedMessage.for_test({"cups": 0}))


def test_an_order_is_paid(cluster: ticketrail.Cluster) -> None:
    with cluster.work("orders", Till(cluster).pay):
        cluster.publish("orders", {"cups": 2})
        (receipt,) = cluster.receive("receipts", wait=30)  # waits for the result, and no longer
    assert receipt.json() == {"francs": 8}
    assert cluster.stats("orders").acknowledged == 1  # leaving the block has settled what was begun


def test_an_empty_order_is_a_dead_letter(cluster: ticketrail.Cluster) -> None:
    with cluster.work("orders", Till(cluster).pay):
        cluster.publish("orders", {"cups": 0})
        (letter,) = cluster.receive("orders.dead", wait=30)
    assert "no cups" in letter.failure_reason
    assert cluster.stats("receipts").published == 0
