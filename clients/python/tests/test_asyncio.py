"""`AsyncCluster` runs the same plans as `Cluster`, so these tests are about the loop."""

from __future__ import annotations

import asyncio
import socket
import threading
from collections.abc import Callable
from typing import Any

import pytest
from conftest import PATIENCE_S

import ticketrail
from ticketrail import AsyncCluster, addresses


def test_publish_receive_and_settle(new_queue: Callable[..., str]) -> None:
    queue = new_queue(on_reject="park")

    async def main() -> None:
        async with AsyncCluster(timeout=PATIENCE_S) as cluster:
            await cluster.publish(queue, "a", "b", "c", "d")
            a, b, c, d = await cluster.receive(queue, max_messages=4)
            await a.extend(60)
            await a.ack()
            await b.nack(delay=600)
            await c.reject("hopeless")
            await d.release()
            stats = await cluster.stats(queue)
            assert (stats.acknowledged, stats.delayed, stats.parked, stats.ready) == (1, 1, 1, 1)
            assert (await cluster.redrive(queue)).moved == 1
            with pytest.raises(ticketrail.LeaseLost):
                await a.extend(60)
            with pytest.raises(ticketrail.NotFound, match="did you mean"):
                await cluster.receive(queue + "x")

    asyncio.run(main())


def test_calls_that_wait_take_no_threads_and_hold_up_no_other(new_queue: Callable[..., str]) -> None:
    quiet, busy = new_queue(), new_queue()

    async def main() -> None:
        async with AsyncCluster(timeout=PATIENCE_S) as cluster:
            threads = threading.active_count()
            waiting = [asyncio.create_task(cluster.receive(quiet, wait=600)) for _ in range(60)]
            await asyncio.gather(*(cluster.publish(busy, "order") for _ in range(100)))
            assert threading.active_count() <= threads + 3
            assert not any(task.done() for task in waiting)
            await cluster.publish(quiet, *[b""] * 60)
            assert [len(messages) for messages in await asyncio.gather(*waiting)] == [1] * 60

    asyncio.run(main())


def test_cancelling_ends_the_call(queue: str, monkeypatch: pytest.MonkeyPatch) -> None:
    calls: list[Any] = []
    begin = ticketrail.client.Attempt.begin

    def noted(*arguments: Any) -> Any:
        calls.append(begin(*arguments))
        return calls[-1]

    monkeypatch.setattr(ticketrail.client.Attempt, "begin", noted)

    async def main() -> None:
        async with AsyncCluster() as cluster:
            task = asyncio.create_task(cluster.receive(queue, wait=600))
            while not calls and not task.done():
                await asyncio.sleep(0)
            task.cancel()
            with pytest.raises(asyncio.CancelledError):
                await task
            assert calls[0].cancelled()
            assert (await cluster.stats(queue)).ready == 0

    asyncio.run(main())


def test_one_cluster_serves_one_loop_after_another_and_tasks_share_a_producer(queue: str) -> None:
    cluster = AsyncCluster(timeout=PATIENCE_S)

    async def main() -> int:
        async with cluster.producer(queue) as producer:
            await asyncio.gather(*(producer.publish(queue, "the same") for _ in range(5)))
        return (await cluster.producer(queue)).last_sequence

    assert [asyncio.run(main()), asyncio.run(main())] == [5, 10]
    asyncio.run(cluster.close())


def test_a_slow_name_server_does_not_block_the_loop(
    endpoints: str, queue: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The test answers for the name server, and only once the loop has gone on."""
    host, port = endpoints.split(":")
    loop_runs, answers = threading.Event(), []

    def look_up(*_: object, **__: object) -> list[tuple[Any, ...]]:
        answers.append(loop_runs.wait(PATIENCE_S))
        return [(0, 0, 0, "", (host, int(port)))]

    monkeypatch.setattr(socket, "getaddrinfo", look_up)
    monkeypatch.setattr(addresses, "FIRST_LOOKUP_WAIT_S", 2 * PATIENCE_S)

    async def main() -> None:
        async with AsyncCluster(f"broker.invalid:{port}", timeout=PATIENCE_S) as cluster:
            asyncio.get_running_loop().call_soon(loop_runs.set)
            await cluster.publish(queue, "order")

    asyncio.run(main())
    assert answers[0]
