"""A named producer that chooses its sequences: in forks, after an unknown outcome, and after a restore."""

import asyncio
import subprocess
import sys
from typing import Any

import pytest
import ticketrail
from conftest import PATIENCE_S
from ticketrail import AsyncCluster, Cluster, drivers
from worker_probes import numbers

FORKS = """
import os, signal, sys, ticketrail

queue = sys.argv[1]
producer = ticketrail.Cluster(timeout=50).producer(queue)

def forked(work):
    if (child := os.fork()) == 0:
        signal.alarm(55)
        work()
        os._exit(0)
    return child

def publish(calls, bodies):
    for _ in range(calls):
        assert not producer.publish(queue, *["click"] * bodies).duplicate

for works in ([lambda: publish(1, 1_100)], [producer._state().try_lock], [lambda: publish(10, 1)] * 3):
    for child in [forked(work) for work in works]:
        assert os.waitpid(child, 0)[1] == 0
publish(1, 1)
"""


def test_forks_share_a_producer_though_one_dies_in_its_turn(cluster: Cluster, queue: str) -> None:
    subprocess.run([sys.executable, "-c", FORKS, queue], check=True, timeout=3 * PATIENCE_S)
    assert cluster.stats(queue).published == cluster.producer(queue).last_sequence == 1_131


@pytest.mark.parametrize(("following", "stored"), [(["another"], 1_201), (numbers(1_300), 1_300)])
def test_a_producer_goes_on_after_a_publish_whose_answer_it_missed(
    cluster: Cluster, queue: str, monkeypatch: pytest.MonkeyPatch, following: list[str], stored: int
) -> None:
    async def cancelled_late(attempt: Any) -> Any:
        answer = await drivers.response_once(attempt)
        if attempt.request.producer.first_sequence > 1_100:
            raise asyncio.CancelledError
        return answer

    async def publish() -> int:
        async with AsyncCluster(timeout=PATIENCE_S) as own, own.producer(queue) as producer:
            with monkeypatch.context() as patch, pytest.raises(asyncio.CancelledError):
                patch.setattr(drivers, "response", cancelled_late)
                await producer.publish(queue, *numbers(1_300))
            assert len((await producer.publish(queue, *following)).message_ids) == len(following)
            return producer.last_sequence

    assert asyncio.run(publish()) == cluster.stats(queue).published == stored


def test_a_repetition_is_recognised_after_the_publish_of_another_task(
    cluster: Cluster, queue: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def only_the_first_arrives(attempt: Any) -> Any:
        if attempt.request.items[0].message.body == b"stored":
            await drivers.response_once(attempt)
        raise asyncio.CancelledError

    async def publish() -> list[bool]:
        async with AsyncCluster(timeout=PATIENCE_S) as own, own.producer(queue) as producer:
            for body in ("stored", "lost"):
                with monkeypatch.context() as patch, pytest.raises(asyncio.CancelledError):
                    patch.setattr(drivers, "response", only_the_first_arrives)
                    await producer.publish(queue, body)
            return [(await producer.publish(queue, body)).duplicate for body in ("other", "lost", "stored", "stored")]

    assert asyncio.run(publish()) == [False, False, True, False]
    assert cluster.stats(queue).published == 4


def test_a_sequence_that_the_cluster_has_forgotten_confirms_nothing(cluster: Cluster, queue: str) -> None:
    """As in a process that is resumed from a snapshot."""
    producer = cluster.producer(queue)
    producer.publish(queue, *numbers(1_100))
    producer._state().set(1, 50)
    assert not producer.publish(queue, "new").duplicate
    assert cluster.stats(queue).published == 1_101


def test_a_producer_that_is_ahead_of_its_cluster_says_so_once(cluster: Cluster, queue: str) -> None:
    producer = cluster.producer(queue)
    producer.publish(queue, "in the backup")
    producer._state().set(1, 5)
    with pytest.raises(ticketrail.Error, match="lacks messages 2 to 5"):
        producer.publish(queue, "new")
    producer.publish(queue, "new")
    assert producer.last_sequence == cluster.stats(queue).published == 2
