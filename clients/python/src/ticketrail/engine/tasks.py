"""Runs a handler as tasks of an event loop."""

import asyncio
import contextvars
import inspect
from collections.abc import Callable

from ticketrail import tracing
from ticketrail.encoding import Encoder
from ticketrail.engine.failures import FailureLog
from ticketrail.engine.job import RELEASE, Job
from ticketrail.engine.leases import Leases
from ticketrail.engine.runner import CURRENT, Runner
from ticketrail.handlers import AsyncHandler, check_result


class TaskRunner(Runner):
    """Each message has a task of its own: it can be cancelled alone, and its context variables end with it.

    Make it in the loop. `tasks` belongs to the loop's thread.
    """

    def __init__(self, leases: Leases, failures: FailureLog, handler: AsyncHandler, encoder: Encoder | None) -> None:
        super().__init__(leases, failures, tracing.in_context(handler, is_async=True), encoder)
        self.loop = asyncio.get_running_loop()
        self.context = contextvars.copy_context()
        self.context.run(CURRENT.set, self)
        self.tasks: dict[asyncio.Task[None], Job] = {}  # without those of abandoned jobs
        self.cancelled: set[asyncio.Task[None]] = set()
        self.cancelled_by_loop: set[asyncio.Task[None]] = set()

    def wake(self) -> None:
        self.in_loop(self.begin_waiting)

    def abandon(self, job: Job) -> None:
        self.in_loop(lambda: self.cancel(job))

    def close(self) -> None:
        """The tasks have ended, or are cancelled."""

    def in_loop(self, call: Callable[[], None]) -> None:
        try:
            self.loop.call_soon_threadsafe(call, context=self.context)
        except RuntimeError:
            if not self.leases.is_stopping:
                raise RuntimeError("the event loop of the worker is closed: stop a worker before its loop") from None

    def begin_waiting(self) -> None:
        while len(self.tasks) < self.concurrency and (job := self.leases.take()):
            task = self.loop.create_task(self.handle(job))
            self.tasks[task] = job
            task.add_done_callback(self.end, context=self.context)

    async def handle(self, job: Job) -> None:
        try:
            if job.delivery.cancel_requested:
                job.message.raise_if_cancelled()
            result: object = self.handler(job.message)
            if inspect.isawaitable(result):
                result = await result
            if result is not None:
                check_result(result, is_async=True)
        except (asyncio.CancelledError, KeyboardInterrupt, GeneratorExit):
            raise  # these are for the loop: see `end`
        except BaseException as error:
            self.fail(job, error)
        else:
            self.succeed(job, result)
        finally:
            self.abandoned.discard(job)

    def end(self, task: asyncio.Task[None]) -> None:
        job = self.tasks.pop(task, None)
        if job is None:
            self.cancelled.discard(task)
        elif job in self.leases.running:
            # The loop cancels all tasks when the program ends. At any other time it is the handler's own mistake.
            if self.leases.is_stopping or not task.cancelled():
                self.settle(job, RELEASE, None)
            else:
                self.fail(job, asyncio.CancelledError("the handler was cancelled"))
        self.begin_waiting()

    def note_end_of_loop(self) -> None:
        """The loop has just cancelled all tasks that had begun. A second cancellation would interrupt their cleanup."""
        self.cancelled_by_loop = {task for task in self.tasks if has_begun(task)}

    def cancel(self, job: Job) -> None:
        task = next((task for task, its_job in self.tasks.items() if its_job is job), None)
        if task is not None:
            del self.tasks[task]
            self.cancelled.add(task)
            task.add_done_callback(lambda _: self.abandoned.discard(job))  # also if it has not begun
            if task not in self.cancelled_by_loop:
                task.cancel()
        self.begin_waiting()


def has_begun(task: asyncio.Task[None]) -> bool:
    coroutine = task.get_coro()
    return inspect.iscoroutine(coroutine) and inspect.getcoroutinestate(coroutine) != inspect.CORO_CREATED
