"""FastStream and taskiq. Each test imports its own, since that takes seconds which the gate need not spend."""

import asyncio

import pytest
from support import PATIENCE_S, wait_for

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("protocol", [2])]


def run(program):
    return asyncio.run(asyncio.wait_for(program, PATIENCE_S))


@pytest.mark.parametrize(
    ("kind", "options"),
    [
        ("list", {}),
        ("list", {"batch": True}),
        ("stream", {"last_id": "0"}),
        ("stream", {"group": "billing", "consumer": "ada"}),
        ("stream", {"group": "billing", "consumer": "ada", "batch": True}),
    ],
    ids=lambda it: it if isinstance(it, str) else "-".join(it),
)
def test_faststream_delivers_in_order(url, r, kind, options):
    from faststream.redis import ListSub, RedisBroker, StreamSub

    broker, received, orders = RedisBroker(url, logger=None), [], [{"number": number} for number in range(20)]

    @broker.subscriber(**{kind: {"list": ListSub, "stream": StreamSub}[kind]("orders", **options)})
    async def handle(body):
        received.extend(body if "batch" in options else [body])

    def is_done():
        return len(received) >= len(orders) and ("group" not in options or r("XPENDING orders billing")[0] == 0)

    async def program():
        async with broker:
            await broker.start()
            for order in orders:
                await broker.publish(order, **{kind: "orders"})
            await asyncio.to_thread(wait_for, is_done)

    run(program())
    assert received == orders


def test_taskiq_runs_each_task_once(url, r):
    from taskiq.api import run_receiver_task
    from taskiq_redis import ListQueueBroker

    broker, sums = ListQueueBroker(url), asyncio.Queue()

    @broker.task(task_name="add")
    async def add(a, b):
        await sums.put(a + b)

    async def program():
        await broker.startup()
        worker = asyncio.create_task(run_receiver_task(broker))
        for number in range(20):
            await add.kiq(number, 100)
        results = [await sums.get() for _ in range(20)]
        worker.cancel()
        await broker.shutdown()
        return results

    assert sorted(run(program())) == list(range(100, 120))
    assert r("KEYS *") == []
