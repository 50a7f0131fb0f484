"""Settling and publishing together, by hand and in a worker."""

import asyncio
import math
import threading
from collections.abc import Callable
from typing import Any

import pytest
from conftest import PATIENCE_S
from worker_probes import lines, numbers, until

import ticketrail
from ticketrail import AsyncCluster, Cluster, Outputs, ReceivedMessage, retry, timed, to_queue


def test_a_transaction_is_whole_or_names_what_is_wrong(cluster: Cluster, new_queue: Callable[..., str]) -> None:
    orders, bills = new_queue(lease=3_600), new_queue(max_messages=1)
    cluster.publish(orders, "tea", "coffee")
    tea, coffee = cluster.receive(orders, max_messages=2)
    bill = to_queue(bills, {"francs": 4})
    first, again = (cluster.transact(ack=[tea], publish=[bill], request_id=orders) for _ in range(2))
    assert (again.duplicate, again.message_ids) == (True, first.message_ids)

    with pytest.raises(ticketrail.TransactionRefused, match="nothing was done") as raised:
        cluster.transact(ack=[coffee, tea], publish=[bill, to_queue("no-such-queue", "x")])
    settlements, items = raised.value.settlements, raised.value.items
    assert {index: error.reason for index, error in settlements.items()} == {1: "ALREADY_SETTLED"}
    assert [type(error) for error in items.values()] == [ticketrail.QueueFull, ticketrail.Unroutable]
    assert "no-such-queue" in str(items[1])
    assert (cluster.stats(orders).in_flight, cluster.stats(bills).published) == (1, 1)


def test_transform_waits_for_room_and_publishes_each_result_once(
    cluster: Cluster, new_queue: Callable[..., str], caplog: pytest.LogCaptureFixture
) -> None:
    orders, bills = new_queue(), new_queue(max_messages=3)
    cluster.publish(orders, *numbers(5), group_key="ann")
    calls: list[str] = []

    def bill(order: ReceivedMessage) -> Outputs:
        calls.append(order.text())
        if len(calls) == 2:
            order.nack("once")
        return to_queue(bills, order.text())

    with cluster.transform(orders, bill, threads=4, key_prefetch=3, stop_timeout=PATIENCE_S):
        until(lambda: "3" in calls)
        for number in numbers(5):
            (result,) = cluster.receive(bills, wait=PATIENCE_S)
            assert result.text() == number
            result.ack()
    assert (cluster.stats(orders).acknowledged, cluster.stats(bills).published) == (5, 5)
    assert len(lines(caplog, "failed")) == 1 and not lines(caplog, "twice")


def test_a_result_is_published_once_though_its_lease_ends(cluster: Cluster, new_queue: Callable[..., str]) -> None:
    orders, bills = new_queue(), new_queue()
    cluster.publish(orders, "tea")
    begun, may_end = threading.Event(), threading.Event()

    def bill(order: ReceivedMessage) -> Outputs:
        begun.set()
        may_end.wait(PATIENCE_S)
        return to_queue(bills, order.body)

    with cluster.transform(orders, bill) as worker:
        assert begun.wait(PATIENCE_S)
        cluster.queues.EndLeases(ticketrail.EndLeasesRequest(queue=orders, everybody=True))
        until(lambda: cluster.stats(orders).granted == 2)
        may_end.set()
        worker.wait_until_idle(PATIENCE_S)
    assert len(cluster.peek(bills)) == 1


def test_an_async_transform_fails_a_message_whose_result_is_wrong(
    cluster: Cluster, stream: str, new_queue: Callable[..., str], caplog: pytest.LogCaptureFixture
) -> None:
    bills = new_queue()
    cluster.create_group(stream, "billing", start="earliest", max_deliveries=1)
    two = [to_queue(bills, "one"), to_queue(bills, "other")]
    results: dict[str, Any] = {"two": two, "none": None, "body": {"francs": 4}, "name": [*two, to_queue("nowhere", "")]}
    cluster.publish(stream, *results)

    async def bill(event: ReceivedMessage) -> Any:
        return results[event.text()]

    async def work() -> None:
        async with AsyncCluster() as own, own.transform(stream, bill, group="billing", concurrency=4) as worker:
            await worker.wait_until_idle(PATIENCE_S)

    asyncio.run(work())
    body, name = cluster.read_dead_letters(stream, group="billing")
    assert "to_queue(queue, body)" in body.failure_reason and "UNROUTABLE" in name.failure_reason
    assert [message.text() for message in cluster.peek(bills)] == ["one", "other"]
    assert not lines(caplog, "twice")


@pytest.mark.parametrize("is_async", [False, True])
def test_a_full_target_neither_fails_a_message_nor_holds_up_a_stop(
    cluster: Cluster,
    new_queue: Callable[..., str],
    caplog: pytest.LogCaptureFixture,
    monkeypatch: pytest.MonkeyPatch,
    is_async: bool,
) -> None:
    monkeypatch.setattr(retry, "TOLD_AFTER_S", 0)
    orders, bills = new_queue(max_deliveries=1), new_queue(max_messages=1)
    cluster.publish(orders, "tea")
    cluster.publish(bills, "unpaid")

    def let_job_timeout_pass(worker: Any) -> None:
        until(lambda: lines(caplog, "Transact is tried again"))
        timed.fail_overdue(worker._supervisor.consumers[0].runner, 3, math.inf)

    async def work() -> None:
        async with AsyncCluster() as own, own.transform(orders, lambda _: to_queue(bills, "4")) as worker:
            await asyncio.to_thread(let_job_timeout_pass, worker)

    if is_async:
        asyncio.run(work())
    else:
        with cluster.transform(orders, lambda _: to_queue(bills, "4")) as worker:
            let_job_timeout_pass(worker)
    assert [order.delivery_count for order in cluster.receive(orders)] == [1]
    assert lines(caplog, "is released, since its result still does not fit into its target")


def test_a_result_that_is_dropped_as_a_duplicate_is_logged(
    cluster: Cluster, new_queue: Callable[..., str], caplog: pytest.LogCaptureFixture
) -> None:
    orders, bills = new_queue(), new_queue()
    _, second = cluster.publish(orders, "tea", "coffee").message_ids
    with cluster.transform(orders, lambda order: to_queue(bills, order.body, deduplication_id="ann")) as worker:
        worker.wait_until_idle(PATIENCE_S)
    (bill,), (line,) = cluster.peek(bills), lines(caplog, "is not stored")
    assert f"message {second} of" in line and line.endswith(f"`deduplication_id` of message {bill.id}")
