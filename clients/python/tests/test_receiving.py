"""Receiving with single calls, settling, and dead letters."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable
from typing import Any

import pytest

import ticketrail
from ticketrail import Cluster, ReceivedMessage, receiving
from ticketrail.received import verdict


def test_a_release_does_not_count_and_a_nack_does(cluster: Cluster, queue: str) -> None:
    assert cluster.receive(queue) == []
    cluster.publish(queue, "order")
    counts = []
    for settle in (ReceivedMessage.release, ReceivedMessage.nack, ReceivedMessage.ack):
        (message,) = cluster.receive(queue, wait=math.inf)
        counts.append(message.delivery_count)
        settle(message)
    assert (counts, cluster.stats(queue).acknowledged) == ([1, 1, 2], 1)


def test_a_delay_keeps_the_message_back(cluster: Cluster, queue: str) -> None:
    cluster.publish(queue, "a", "b")
    first, second = cluster.receive(queue, max_messages=2)
    first.nack("no printer", delay=600)
    second.release(600)
    assert cluster.stats(queue).delayed == 2


def test_a_wait_may_be_longer_than_one_call(cluster: Cluster, queue: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(receiving, "WAIT_MAX_S", 0.05)
    cluster.publish(queue, "soon", delay=0.4)
    assert [message.text() for message in cluster.receive(queue, wait=3_600)] == ["soon"]


def test_any_number_is_acknowledged(cluster: Cluster, queue: str) -> None:
    cluster.publish(queue, *[b""] * 1_002)
    assert len(cluster.peek(queue, max_messages=1_001)) == 1_001
    messages = cluster.receive(queue, max_messages=1_000) + cluster.receive(queue, max_messages=2, max_batch_wait=20)
    cluster.acknowledge([])
    cluster.acknowledge([messages[0].delivery, *messages[1:]])
    assert cluster.stats(queue).acknowledged == 1_002
    with pytest.raises(TypeError, match="give a list"):
        cluster.acknowledge(messages[0])  # type: ignore[arg-type]


def test_a_lost_lease_is_told(cluster: Cluster, queue: str, caplog: pytest.LogCaptureFixture) -> None:
    cluster.publish(queue, "order")
    (slow,) = cluster.receive(queue, lease=600)  # a message whose lease ends before the answer is left out of it
    assert 300 < slow.delivery.lease_remaining.seconds <= 600
    slow.extend(0.05)
    (other,) = cluster.receive(queue, wait=60)
    slow.ack()
    assert slow.lease_lost and f"message {slow.id} of `{queue}` was settled after its lease" in caplog.text
    with pytest.raises(ticketrail.LeaseLost):
        slow.extend(60)
    other.extend(3_600)
    (holder,) = cluster.queues.ListLeases(ticketrail.ListLeasesRequest(queue=queue)).holders
    assert not other.lease_lost and holder.lease_remaining.seconds > 3_000


def test_dead_letters_are_read_and_sent_back(cluster: Cluster, new_queue: Callable[..., str]) -> None:
    dead = new_queue()
    queue = new_queue(dead_letter=dead, max_deliveries=1)
    cluster.publish(queue, "a", "b", "c")
    a, b, c = cluster.receive(queue, max_messages=3)
    a.reject("no such customer")
    b.nack(KeyError("cups"))
    cluster.set_aside(c, "too late")
    letters = cluster.read_dead_letters(dead)
    reasons = [("a", "no such customer"), ("b", "KeyError: 'cups'"), ("c", "too late")]
    assert [(letter.text(), letter.failure_reason) for letter in letters] == reasons
    assert letters[0].deaths[-1].queue == queue
    assert [one.text() for one in cluster.read_dead_letters(dead, reasons=["rejected"], source_queue=queue)] == [
        "a",
        "c",
    ]
    assert cluster.redrive(dead, message_ids=[]).moved == cluster.redrive(dead, headers={"city": None}).moved == 0
    assert cluster.redrive(dead, message_ids=[b.id], to=(elsewhere := new_queue())).moved == 1
    assert cluster.redrive(dead).moved == 2
    assert [[one.text() for one in cluster.peek(name)] for name in (queue, elsewhere, dead)] == [["a", "c"], ["b"], []]


def test_a_redrive_that_waits_for_room_ends_at_its_timeout(cluster: Cluster, new_queue: Callable[..., str]) -> None:
    queue, full = new_queue(on_reject="park"), new_queue(max_messages=1)
    cluster.publish(full, "takes the room")
    cluster.publish(queue, "order")
    cluster.receive(queue)[0].reject()
    with pytest.raises(ticketrail.Unavailable):
        cluster.redrive(queue, to=full, timeout=0.3)
    assert cluster.stats(queue).parked == 1


def test_set_aside_never_drops(cluster: Cluster, queue: str) -> None:
    cluster.publish(queue, "order")
    cluster.set_aside(queue, cluster.receive(queue)[0].delivery, why="no such customer")
    assert [message.delivery_count for message in cluster.receive(queue, wait=60)] == [2]


def test_a_handler_leaves_settling_to_its_worker(cluster: Cluster) -> None:
    done, failed = ReceivedMessage.for_test(), ReceivedMessage.for_test()
    done.extend(60)
    done.ack()
    cluster.acknowledge([done])
    assert verdict(done) is None
    failed.ack()
    failed.nack("no printer", delay=5)
    failed.reject()
    item = verdict(failed)
    assert item and (item.kind, item.failure_reason, item.delay.seconds) == (
        ticketrail.SETTLE_KIND_NACK,
        "no printer",
        5,
    )
    with pytest.raises(RuntimeError, match="was settled when its handler ended"):
        done.nack()


def test_an_async_handler_may_await_its_settlement() -> None:
    async def handle(message: Any) -> None:
        await message.reject("hopeless")

    asyncio.run(handle(message := ReceivedMessage.for_test()))
    assert verdict(message) == ticketrail.SettleItem(kind=ticketrail.SETTLE_KIND_REJECT, failure_reason="hopeless")
