"""Processes the messages of queues in tasks of an event loop."""

from __future__ import annotations

import asyncio
import math
from concurrent.futures import Future
from time import monotonic
from typing import TYPE_CHECKING

from ticketrail import arguments
from ticketrail.arguments import Seconds
from ticketrail.engine.options import WorkOptions, limit_s, plan
from ticketrail.engine.supervisor import Supervisor, running, workers_of
from ticketrail.engine.tasks import TaskRunner
from ticketrail.handlers import AsyncHandler, AsyncQueues, ByQueue
from ticketrail.signals import handled_by
from ticketrail.worker import IDLE_POLL_S, BaseWorker

if TYPE_CHECKING:
    from typing_extensions import Unpack

    from ticketrail.cluster import Cluster

CANCELLED_WITHIN_S = 3  # for the `finally` blocks of handlers that a stop has cancelled

guards: set[asyncio.Task[None]] = set()  # a loop has only weak references to its tasks


class AsyncWorker(BaseWorker):
    """A `Worker` for `async def` handlers. `AsyncCluster.work` creates one.

    Each message is handled in a task of the loop that starts the worker. Subscriptions and leases are maintained by
    threads, so a loop that is blocked loses no lease.

    It takes the keywords of `Worker`, with `concurrency` in place of `threads`. A handler is cancelled when it exceeds
    `job_timeout`, or the `timeout` of a stop, and 2 s after `ticketrail lease end` has ended its lease.

    Example:
        async with cluster.work({"orders": pay}, concurrency=100) as worker:
            await worker.wait()
    """

    def __init__(
        self,
        cluster: Cluster,
        queues: AsyncQueues,
        handler: AsyncHandler | None = None,
        *,
        concurrency: int | ByQueue[int] = 1,
        **options: Unpack[WorkOptions],
    ) -> None:
        self._supervisor = Supervisor(cluster, plan(queues, handler, concurrency, options, is_async=True), TaskRunner)
        self._ended = asyncio.Event()  # also the handlers that were cancelled

    async def start(self, wait: bool = True) -> AsyncWorker:
        """Starts the work in the running loop: see `Worker.start`. If this call is cancelled, the worker stops."""
        is_first = not self._supervisor.has_started
        self._supervisor.start()
        if is_first:
            guard = asyncio.create_task(self._guard(), name="ticketrail-worker")
            guards.add(guard)
            guard.add_done_callback(guards.discard)
        try:
            await (until(self._supervisor.ready) if wait else asyncio.sleep(0))  # in both cases the guard begins
        except BaseException:
            self._supervisor.stop()
            raise
        if wait:
            self._supervisor.raise_error()
        return self

    async def stop(self, timeout: Seconds | None = None) -> None:
        """Lets the handlers finish, and waits until all is settled: see `Worker.stop`.

        After `timeout`, or when this call is cancelled, the handlers are cancelled and their messages are released.
        """
        await self._stop(None if timeout is None else arguments.seconds("timeout", timeout))
        self._supervisor.raise_error()

    async def wait(self, timeout: Seconds | None = None) -> bool:
        """Waits until the worker has ended: see `Worker.wait`. Cancelling this call does not stop the worker."""
        self._supervisor.check_may_wait()
        timeout_s = limit_s("timeout", timeout)
        if not self._ended.is_set():
            try:
                await asyncio.wait_for(self._ended.wait(), None if timeout_s == math.inf else timeout_s)
            except asyncio.TimeoutError:
                return False
        self._supervisor.raise_error()
        return True

    async def wait_until_idle(self, timeout: Seconds | None = None, *, delayed: bool = False) -> None:
        """Waits until no message of its queues is ready or in flight: see `Worker.wait_until_idle`."""
        self._supervisor.check_may_wait()
        deadline = monotonic() + limit_s("timeout", timeout)
        while not await asyncio.to_thread(self._supervisor.are_queues_idle, delayed):
            if await self.wait(IDLE_POLL_S):
                return
            if monotonic() > deadline:
                raise TimeoutError(f"messages are still left in {self._supervisor.queues} after the `timeout`")

    async def run(self) -> None:
        """Starts, works until Ctrl-C or SIGTERM, and stops. Only a loop in the main thread can run this."""
        with handled_by(self._supervisor.stop):
            async with self:
                await self.wait()

    async def __aenter__(self) -> AsyncWorker:
        return self if self.is_running else await self.start()

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        await self._stop(None)
        if error is None:
            self._supervisor.raise_error()

    async def _stop(self, timeout_s: float | None) -> None:
        supervisor = self._supervisor
        supervisor.stop(timeout_s)
        if (supervisor in running or supervisor.ended.done()) and not supervisor.is_in_handler:
            try:
                await self._ended.wait()
            except asyncio.CancelledError:
                supervisor.stop(0)
                raise

    async def _guard(self) -> None:
        """Sets `_ended`. When the program ends, `asyncio.run` cancels this task too, which stops the worker."""
        supervisor = self._supervisor
        try:
            await until(supervisor.ended)
        except asyncio.CancelledError:
            for runner in self._task_runners():
                runner.note_end_of_loop()
            supervisor.stop(0)
            await until(supervisor.ended)
            raise
        else:
            if cancelled := [task for runner in self._task_runners() for task in runner.cancelled]:
                await asyncio.wait(cancelled, timeout=CANCELLED_WITHIN_S)
        finally:
            self._ended.set()

    def _task_runners(self) -> list[TaskRunner]:
        runners = (consumer.runner for consumer in self._supervisor.consumers)
        return [runner for runner in runners if isinstance(runner, TaskRunner)]


async def stop_workers_of(cluster: Cluster) -> None:
    """For a cluster that closes. Its workers need the connections to settle what they have begun."""
    supervisors = workers_of(cluster)
    for supervisor in supervisors:
        supervisor.stop()
    for supervisor in supervisors:
        if not supervisor.is_in_handler:
            await until(supervisor.ended)


async def until(milestone: Future[None]) -> None:
    """Cancelling this leaves the milestone alone, since it counts as running."""
    await asyncio.wrap_future(milestone)
