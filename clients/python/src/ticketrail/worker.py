"""Processes the messages of queues in threads."""

from __future__ import annotations

import contextlib
import math
import warnings
from collections.abc import Callable
from concurrent import futures
from time import monotonic
from typing import TYPE_CHECKING

from ticketrail import arguments
from ticketrail.arguments import Seconds
from ticketrail.engine.options import WorkOptions, limit_s, plan
from ticketrail.engine.supervisor import Supervisor, running
from ticketrail.engine.threads import ThreadRunner
from ticketrail.handlers import ByQueue, Handler, NotNow, Queues, Reject, check_handler
from ticketrail.hints import NearNames
from ticketrail.signals import handled_by
from ticketrail.v1.consumer_service_pb2 import Delivery

if TYPE_CHECKING:
    from typing_extensions import Unpack

    from ticketrail.cluster import Cluster

__all__ = ["BaseWorker", "NotNow", "Reject", "Worker", "work"]

WAKE_S = 0.2  # Python handles a signal only when its main thread wakes, and another thread may have got it
IDLE_POLL_S = 0.05


class BaseWorker(NearNames):
    """What `Worker` and `AsyncWorker` have in common."""

    _supervisor: Supervisor

    @property
    def is_running(self) -> bool:
        """Whether it has started, and has neither stopped nor failed. It stays true during an outage."""
        return self._supervisor.is_running

    @property
    def is_connected(self) -> bool:
        """Whether it is running, and has a subscription for each of its queues."""
        return self._supervisor.is_connected

    @property
    def error(self) -> Exception | None:
        """The error that has ended it, such as `NotFound` for a queue that was deleted."""
        return self._supervisor.error

    def __repr__(self) -> str:
        state = "running" if self.is_running else "stopped" if self._supervisor.has_started else "not started"
        return f"<{type(self).__name__} of {self._supervisor.queues}, {state}>"

    def __del__(self) -> None:
        supervisor = self.__dict__.get("_supervisor")  # absent after a wrong argument
        if supervisor and not supervisor.has_started and supervisor.stopped_at == math.inf:
            text = f"the worker of {supervisor.queues} was never started: call `run()` or `start()`, or use `with`"
            warnings.warn(text, RuntimeWarning, stacklevel=2)


class Worker(BaseWorker):
    """Calls a handler with each message of its queues. `Cluster.work` creates one.

    A message is acknowledged when its handler returns, however late. When the handler raises, the message has failed
    and is redelivered: see also `Reject` and `NotNow`. Each failure logs one warning, which includes the message's fate
    if the cluster reports it within 5 s. After `ticketrail lease end`, a handler has 2 s to finish before its thread is
    replaced and its result ignored.

    In a queue with `keep_results`, the worker stores what the handler returns, unless that is None, and the traceback
    of an exception. A result that cannot be stored is logged, and the message is acknowledged without it: its status
    has the reason in `result_dropped`. In any other queue the result is ignored. Where OpenTelemetry is installed, a
    handler runs in the trace context of its message.

    The worker waits for an unreachable cluster. Only a refusal ends it, such as for a deleted queue. Then it logs the
    error, and `start`, `wait`, `stop`, `run` and the end of a `with` block raise it. It also logs a warning when its
    consumer group has lost messages to retention or a purge, which it checks at startup and every 30 s.

    A handler that needs other processes takes them from `multiprocessing.get_context("spawn")`: a fork beside the
    threads of gRPC may hang or crash. Create one pool, and wait for its result in the handler. If a library forks by
    itself and its children do not use gRPC, set GRPC_ENABLE_FORK_SUPPORT=0.

    Args:
        queues: A queue, or a dict with a handler for each queue.
        handler: The handler of a single queue.
        group: The consumer group, if the queue is a stream. A dict gives each stream among the queues its own.
        threads: The handlers that run at once for each queue, up to 1,000. A dict gives each queue its own number.
        prefetch: The messages that it holds of a queue, including those that run; a number or a dict. By default it
            adapts: as many as `threads`, and up to 500 more while handlers take less than 20 ms.
        key_prefetch: The messages that it holds of one `group_key`, up to 1,000; by default 1. They still run one after
            the other, and those after a failure are not started. Above 1, `prefetch` is by default `threads` times
            this number.
        job_timeout: A message fails when its handler takes longer. Python cannot end a thread, so the handler runs on
            beside the others, and its result is ignored. With 100 such handlers the worker ends with a `TimeoutError`.
        stop_timeout: The default `timeout` of `stop`. It also applies to `run` and `with`.
        outage_timeout: The worker ends with `Unavailable` when the cluster is unreachable for this long.
        name: The name that operators see. By default the script and its process id.

    Example:
        with cluster.work({"orders": pay, "mails": send}, threads=8) as worker:
            worker.wait()
    """

    def __init__(
        self,
        cluster: Cluster,
        queues: Queues,
        handler: Handler | None = None,
        *,
        threads: int | ByQueue[int] = 1,
        **options: Unpack[WorkOptions],
    ) -> None:
        self._supervisor = Supervisor(cluster, plan(queues, handler, threads, options, is_async=False), ThreadRunner)

    def start(self, wait: bool = True) -> Worker:
        """Starts the work in the background, from any thread. It leaves signals alone.

        It returns when each queue is consumed, and raises `NotFound` for one that does not exist. With `wait=False` it
        returns at once, for a service that must come up while the cluster is unreachable.
        """
        self._supervisor.start()
        if wait:
            try:
                wait_for(self._supervisor.ready)
            except BaseException:  # Ctrl-C: no `with` block has begun that would stop it
                self._supervisor.stop()
                raise
            self._supervisor.raise_error()
        return self

    def stop(self, timeout: Seconds | None = None) -> None:
        """Releases the messages that were not started, lets the handlers finish, and waits until all is settled.

        After `timeout` it releases the messages of the handlers that still run, without using up a delivery, and waits
        3 s more for the cluster. Those handlers continue, and see `lease_lost`. In a handler, `stop` returns at once.
        """
        self._stop(None if timeout is None else arguments.seconds("timeout", timeout))
        self._supervisor.raise_error()

    def wait(self, timeout: Seconds | None = None) -> bool:
        """Waits until the worker has ended. Returns False if `timeout` expires first; the worker continues."""
        self._supervisor.check_may_wait()
        if not wait_for(self._supervisor.ended, limit_s("timeout", timeout)):
            return False
        self._supervisor.raise_error()
        return True

    def wait_until_idle(self, timeout: Seconds | None = None, *, delayed: bool = False) -> None:
        """Waits until no message of its queues is ready or in flight, as a test or a nightly job does.

        With `delayed=True` it also waits for delayed messages, and so for retries. It raises a `TimeoutError` after
        `timeout`. It also returns when the worker is stopped. Of a stream, only the worker's own group counts. Messages
        behind a blocked ordering key count as ready.
        """
        self._supervisor.check_may_wait()
        deadline = monotonic() + limit_s("timeout", timeout)
        while not self._supervisor.are_queues_idle(delayed) and not self.wait(IDLE_POLL_S):
            if monotonic() > deadline:
                raise TimeoutError(f"messages are still left in {self._supervisor.queues} after the `timeout`")

    def run(self) -> None:
        """Starts, works until Ctrl-C or SIGTERM, and stops. The second signal terminates the program at once.

        Only the main thread can call this.
        """
        with handled_by(self._supervisor.stop), self:
            self.wait()

    def __enter__(self) -> Worker:
        return self if self.is_running else self.start()

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        self._stop(None)
        if error is None:
            self._supervisor.raise_error()

    def _stop(self, timeout_s: float | None) -> None:
        supervisor = self._supervisor
        supervisor.stop(timeout_s)
        if supervisor in running and not supervisor.is_in_handler:
            try:
                wait_for(supervisor.ended)
            except KeyboardInterrupt:  # whoever presses it now does not want to wait for the handlers
                supervisor.stop(0)
                raise


def work(
    queue: str,
    handler: Callable[[Delivery], object],
    threads: int = 1,
    cluster: Cluster | None = None,
    job_timeout: float | None = None,
    name: str = "",
) -> None:
    """Calls the handler with each message, in up to 1,000 threads, until Ctrl-C or SIGTERM; then finishes what runs.

    This is `cluster.work(queue, handler, ...).run()` for a handler that takes the proto `Delivery`, and with a prefetch
    of `threads`. `Worker` explains the arguments. Only the main thread can call this.
    """
    from ticketrail.cluster import Cluster  # that module imports this one

    check_handler(queue, handler, is_async=False)
    options: WorkOptions = {"prefetch": threads, "job_timeout": job_timeout, "name": name}
    Worker(cluster or Cluster(), queue, lambda message: handler(message.delivery), threads=threads, **options).run()


def wait_for(milestone: futures.Future[None], timeout_s: float = math.inf) -> bool:
    deadline = monotonic() + timeout_s
    while True:
        with contextlib.suppress(futures.TimeoutError):
            milestone.result(min(max(deadline - monotonic(), 0), WAKE_S))
            return True
        if monotonic() >= deadline:
            return False
