"""What a user of the installed package does, for tests/tests/processes/python/wheel.rs: `installed.py PREFIX`.

It checks its own answers, and prints the releases that it ran on. mypy reads it, too.
"""

import asyncio
import sys
import threading
from importlib.metadata import version
from pathlib import Path
from typing import TYPE_CHECKING

import ticketrail

LARGEST = b"x" * (16 << 20)
PATIENCE_S = 60


def calls(cluster: ticketrail.Cluster, queue: str) -> None:
    cluster.create_queue(queue, lease=PATIENCE_S)
    confirm = cluster.publish(queue, {"cups": 2}, headers={"city": "Bern"}, ttl=600)
    cluster.publish(queue, LARGEST)
    for is_large in (False, True):
        (message,) = cluster.receive(queue, wait=PATIENCE_S)
        if is_large:
            assert message.body == LARGEST
        else:
            assert (message.id, message.json(), message.headers) == (confirm.message_id, {"cups": 2}, {"city": "Bern"})
        message.ack()
    assert cluster.queues.GetQueueStats(ticketrail.GetQueueStatsRequest(queue=queue)).stats.acknowledged == 2
    try:
        cluster.stats(queue + "s")
    except ticketrail.NotFound as error:
        assert f"`{queue}`" in str(error), error
    else:
        raise AssertionError("a misspelt queue is found")


def threads(cluster: ticketrail.Cluster, queue: str) -> None:
    cluster.create_queue(queue)
    cluster.publish(queue, LARGEST, LARGEST, "last")
    bodies, is_done = [], threading.Event()

    def handle(message: ticketrail.ReceivedMessage) -> None:
        bodies.append(message.body)
        if message.body == b"last":
            is_done.set()

    with cluster.work({queue: handle}):
        assert is_done.wait(PATIENCE_S)
    assert bodies == [LARGEST, LARGEST, b"last"]
    assert cluster.stats(queue).acknowledged == 3


async def tasks(queue: str) -> None:
    bodies: asyncio.Queue[bytes] = asyncio.Queue()

    async def handle(message: ticketrail.ReceivedMessage) -> None:
        await bodies.put(message.body)

    async with ticketrail.AsyncCluster() as cluster:
        await cluster.create_queue(queue)
        await cluster.publish(queue, LARGEST)
        async with cluster.work({queue: handle}):
            assert await asyncio.wait_for(bodies.get(), PATIENCE_S) == LARGEST
        assert (await cluster.stats(queue)).acknowledged == 1


if TYPE_CHECKING:

    def mistakes_are_found(cluster: ticketrail.Cluster, message: ticketrail.ReceivedMessage) -> None:
        """In strict mode, an `ignore` that hides no error is an error."""
        cluster.publish("orders", b"", dealy=1)  # type: ignore[call-arg]
        cluster.work("orders", lambda: None)  # type: ignore[arg-type, misc]
        message.body.encode()  # type: ignore[attr-defined]
        ticketrail.Clustr()  # type: ignore[attr-defined]
        ticketrail.ReceiveRequest(queue=7)  # type: ignore[arg-type]


def main(prefix: str) -> None:
    assert Path(ticketrail.__file__).is_relative_to(sys.prefix), "it is not the installed package"
    with ticketrail.Cluster() as cluster:
        calls(cluster, f"{prefix}-calls")
        threads(cluster, f"{prefix}-threads")
    asyncio.run(tasks(f"{prefix}-tasks"))
    for name in ("grpcio", "protobuf"):
        print(f"{name}=={version(name)}")


if __name__ == "__main__":
    main(sys.argv[1])
