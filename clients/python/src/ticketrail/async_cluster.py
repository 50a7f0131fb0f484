"""`AsyncCluster`: the entry point for asyncio programs."""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence
from typing import TYPE_CHECKING

import grpc

from ticketrail import (
    dead_letters,
    groups,
    publishing,
    queues,
    receiving,
    schedules,
    settings,
    statuses,
    topology,
    transactions,
)
from ticketrail.arguments import Seconds
from ticketrail.async_worker import AsyncWorker, stop_workers_of
from ticketrail.channel import Ca
from ticketrail.client import Client, Plan
from ticketrail.cluster import Cluster
from ticketrail.drivers import awaited, checked, run_async
from ticketrail.encoding import Encoder
from ticketrail.engine.options import WorkOptions
from ticketrail.handlers import AsyncHandler, AsyncQueues, ByQueue
from ticketrail.keys import keys
from ticketrail.login import LoginOptions
from ticketrail.producers import AsyncProducer, Expected
from ticketrail.received import AsyncReceivedMessage
from ticketrail.receiving import ReceiveOptions
from ticketrail.streams import Position, Reader, StreamMessage
from ticketrail.transactions import AsyncTransformer

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack


class AsyncCluster(Client):
    """A `Cluster` for asyncio. It has the same arguments and the same methods, which are awaited.

    Example:
        async with ticketrail.AsyncCluster() as cluster:
            await cluster.publish("orders", {"cups": 2})

    No call blocks the loop or takes a thread, so thousands can run at once. It belongs to no loop: create it anywhere,
    even before a loop runs. Cancelling a task cancels its call. That call may have taken effect anyway.

    Attributes:
        blocking: A `Cluster` on the same connections, for threads, and for its stubs.
    """

    @checked
    def __init__(
        self,
        endpoints: str | Sequence[str] | grpc.Channel | None = None,
        *,
        namespace: str = "",
        timeout: Seconds | None = None,
        channel: grpc.Channel | None = None,
        ca: Ca | None = None,
        server_name: str | None = None,
        encoder: Encoder | None = None,
        **login: Unpack[LoginOptions],
    ) -> None:
        self.blocking = Cluster(
            endpoints,
            namespace=namespace,
            timeout=timeout,
            channel=channel,
            ca=ca,
            server_name=server_name,
            encoder=encoder,
            **login,
        )
        self._line = self.blocking._line

    publish = awaited(publishing.publish)
    publish_to_exchange = awaited(publishing.publish_to_exchange)
    cancel_delayed = awaited(publishing.cancel_delayed)

    status = awaited(statuses.status)
    wait_for = awaited(statuses.wait_for)
    cancel = awaited(statuses.cancel)

    create_schedule = awaited(schedules.create_schedule)
    update_schedule = awaited(schedules.update_schedule)
    get_schedule = awaited(schedules.get_schedule)
    list_schedules = awaited(schedules.list_schedules)
    pause_schedule = awaited(schedules.pause_schedule)
    resume_schedule = awaited(schedules.resume_schedule)
    run_schedule = awaited(schedules.run_schedule)
    delete_schedule = awaited(schedules.delete_schedule)

    @checked
    def producer(self, name: str, *, expected: Expected = None, timeout: Seconds | None = None) -> AsyncProducer:
        """A named producer, as `Cluster.producer` describes it. `async with` opens it, and so does `await`."""
        return AsyncProducer(self._line, name, expected, timeout)

    @checked
    def work(
        self,
        queues: AsyncQueues,
        handler: AsyncHandler | None = None,
        *,
        concurrency: int | ByQueue[int] = 1,
        **options: Unpack[WorkOptions],
    ) -> AsyncWorker:
        """A worker that awaits a handler for each message of one queue, or of several. See `AsyncWorker`.

        Example:
            await cluster.work("orders", pay, concurrency=100).run()

        It does nothing until `await run()`, `await start()` or `async with` starts it.
        """
        return AsyncWorker(self.blocking, queues, handler, concurrency=concurrency, **options)

    @checked
    def transform(
        self,
        queues: str | ByQueue[AsyncTransformer],
        handler: AsyncTransformer | None = None,
        *,
        concurrency: int | ByQueue[int] = 1,
        **options: Unpack[WorkOptions],
    ) -> AsyncWorker:
        """A worker whose handler returns the messages to publish, as `Cluster.transform` describes it."""
        handlers = transactions.transforming(self, queues, handler, is_async=True)
        return AsyncWorker(self.blocking, handlers, concurrency=concurrency, **options)

    transact = awaited(transactions.transact)

    @awaited
    def receive(self, queue: str, **options: Unpack[ReceiveOptions]) -> Plan[list[AsyncReceivedMessage]]:
        """Leases some messages of a queue, as `Cluster.receive` describes it. Settle each with `await message.ack()`.

        If the task is cancelled just as messages are in transit, they are redelivered when their leases expire. So
        limit the time with `wait`, and not by cancelling.
        """
        deliveries = yield from receiving.receive(self._line, queue, options)
        return [AsyncReceivedMessage(queue, delivery, self, options.get("group") or "") for delivery in deliveries]

    acknowledge = awaited(receiving.acknowledge)
    settle = awaited(receiving.settle)
    set_aside = awaited(receiving.set_aside)
    keeps_rejected = awaited(receiving.keeps_rejected)

    create_queue = awaited(settings.create_queue)
    update_queue = awaited(settings.update_queue)
    get_queue = awaited(queues.get_queue)
    delete_queue = awaited(queues.delete_queue)
    stats = awaited(queues.stats)
    keys = awaited(keys)
    purge = awaited(queues.purge)
    pause = awaited(queues.pause)
    resume = awaited(queues.resume)

    create_stream = awaited(settings.create_stream)
    update_stream = awaited(settings.update_stream)
    create_group = awaited(groups.create_group)
    update_group = awaited(groups.update_group)
    get_group = awaited(groups.get_group)
    list_groups = awaited(groups.list_groups)
    seek_group = awaited(groups.seek_group)
    delete_group = awaited(groups.delete_group)

    @checked
    def read_stream(
        self, stream: str, start: Position | str = "earliest", *, follow: bool = False, timeout: Seconds | None = None
    ) -> AsyncIterator[StreamMessage]:
        """The messages of a stream, for `async for`, as `Cluster.read_stream` describes them."""
        reader = Reader(self._line, stream, start, follow, timeout)

        async def messages() -> AsyncIterator[StreamMessage]:
            while not reader.has_ended:
                for message in await run_async(reader.page()):
                    yield message

        return messages()

    create_exchange = awaited(topology.create_exchange)
    delete_exchange = awaited(topology.delete_exchange)
    bind = awaited(topology.bind)
    unbind = awaited(topology.unbind)
    create_namespace = awaited(topology.create_namespace)
    delete_namespace = awaited(topology.delete_namespace)

    peek = awaited(dead_letters.peek)
    read_dead_letters = awaited(dead_letters.read_dead_letters)
    redrive = awaited(dead_letters.redrive)

    async def close(self) -> None:
        """Stops the workers of this cluster, lets their handlers finish, and closes the connections."""
        await stop_workers_of(self.blocking)
        self.blocking.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
