"""The life of a worker: its start, its deadlines, its first error, and its end."""

from __future__ import annotations

import atexit
import contextlib
import logging
import math
import os
import threading
from concurrent.futures import Future
from queue import Empty, SimpleQueue
from time import monotonic
from typing import TYPE_CHECKING

import grpc

from ticketrail import timed
from ticketrail.channel import usual_name
from ticketrail.engine.consumer import CALL_WITHIN_S, Consumer, RunnerType
from ticketrail.engine.options import Plan
from ticketrail.engine.runner import CURRENT
from ticketrail.errors import Unavailable, error_of, is_passing
from ticketrail.greenlets import adapt_grpc, check_worker, new_queue
from ticketrail.v1.queue_admin_service_pb2 import GetQueueStatsRequest

if TYPE_CHECKING:
    from ticketrail.cluster import Cluster

log = logging.getLogger("ticketrail")

TICK_S = 0.1  # the precision of all deadlines
SETTLED_WITHIN_S = 3  # after the time limit of a stop, for the cluster to confirm the releases
OPENED_WITHIN_S = 1  # after a stop, for a stream that is opening: it may bring messages to release
AT_EXIT_S = 5  # for the handlers of a worker that nobody has stopped

running: set[Supervisor] = set()  # of this process


class Supervisor:
    """Runs the consumers of one worker. Its thread is the only one that ends them, so no caller has to stay."""

    def __init__(self, cluster: Cluster, plan: Plan, runner_type: RunnerType) -> None:
        self.cluster, self.plan, self.runner_type = cluster, plan, runner_type
        self.queues = ", ".join(assignment.title for assignment in plan.assignments)
        self.consumers: list[Consumer] = []
        self.lock = threading.Lock()  # for `has_started` and `error`
        self.has_started = False
        self.error: Exception | None = None
        self.stopped_at = self.deadline = math.inf
        self.bell: SimpleQueue[None] = new_queue()
        self.ready = milestone()  # each stream has opened, or the worker has ended
        self.ended = milestone()

    @property
    def is_running(self) -> bool:
        return self in running and self.stopped_at == math.inf

    @property
    def is_connected(self) -> bool:
        return self.is_running and all(consumer.is_connected for consumer in self.consumers)

    @property
    def is_in_handler(self) -> bool:
        """Whether the caller is one of this worker's handlers."""
        return any(consumer.runner is CURRENT.get() for consumer in self.consumers)

    def start(self) -> None:
        """Returns at once. A worker that runs goes on."""
        with self.lock:
            if self.has_started:
                if self not in running or self.ended.done():
                    raise self.error or RuntimeError("a worker runs once, in one process: create a new one with `work`")
                return
            check_worker()
            adapt_grpc()
            name = self.plan.name or usual_name()
            self.consumers = [
                Consumer(self.cluster, assignment, name, self.runner_type, self.ring, self.fail)
                for assignment in self.plan.assignments
            ]
            self.has_started = True
            running.add(self)
        threading.Thread(target=self.run, name="ticketrail-worker", daemon=True).start()

    def stop(self, timeout_s: float | None = None) -> None:
        """Returns at once. Of several time limits the earliest counts. Safe in a signal handler."""
        now = monotonic()
        self.deadline = min(self.deadline, now + (self.plan.stop_timeout_s if timeout_s is None else timeout_s))
        self.stopped_at = min(self.stopped_at, now)
        for consumer in self.consumers:
            consumer.stop()
        self.ring()

    def fail(self, title: str, error: Exception) -> None:
        """Stops all queues: a program that goes on without one of them would look healthy."""
        with self.lock:
            is_first, self.error = self.error is None, self.error or error
        if is_first:
            log.error("the worker of %s ends: %s", title, error)
        self.stop()

    def raise_error(self) -> None:
        if self.error is not None:
            raise self.error

    def check_may_wait(self) -> None:
        if self not in running and not self.ended.done():
            raise RuntimeError("the worker was not started in this process: call `start()`, or use `with`")
        if self.is_in_handler:
            raise RuntimeError("a handler cannot wait for its own worker, which waits for the handler")

    def are_queues_idle(self, with_delayed: bool) -> bool:
        """Asks twice, since a handler may pass a message on to a queue that was already asked."""
        if not self.is_connected:
            return False
        try:
            before = self.counts(with_delayed)
            return not any(left for left, _ in before) and before == self.counts(with_delayed)
        except grpc.RpcError as error:
            if is_passing(error) or not self.is_running:
                return False
            raise error_of(error) from None

    def counts(self, with_delayed: bool) -> list[tuple[int, int]]:
        """For each queue, the messages that are left and the deliveries so far."""
        # A delayed message waits in its stream, before any group has it.
        requests = [GetQueueStatsRequest(queue=one.queue) for one in self.consumers if one.group and with_delayed]
        requests += [GetQueueStatsRequest(queue=one.queue, group=one.group) for one in self.consumers]
        stats = [self.cluster.queues.GetQueueStats(request, timeout=CALL_WITHIN_S).stats for request in requests]
        return [(one.ready + one.in_flight + one.delayed * with_delayed, one.granted) for one in stats]

    def ring(self) -> None:
        self.bell.put(None)

    def run(self) -> None:
        try:
            for consumer in self.consumers:
                if self.stopped_at < math.inf:
                    consumer.stop()
                consumer.start()
            while not all(consumer.has_ended and not consumer.leases.running for consumer in self.consumers):
                with contextlib.suppress(Empty):
                    self.bell.get(timeout=TICK_S)
                self.tick(monotonic())
        except Exception as error:  # such as no more threads
            self.fail(self.consumers[0].title, error)
        finally:
            self.end()

    def tick(self, now: float) -> None:
        for consumer in self.consumers:
            try:
                self.watch_handlers(consumer, now)
                self.watch_stream(consumer, now)
            except Exception as error:
                self.fail(consumer.title, error)
        if not self.ready.done() and not self.error and all(consumer.has_opened for consumer in self.consumers):
            self.ready.set_result(None)

    def watch_handlers(self, consumer: Consumer, now: float) -> None:
        consumer.leases.check_waiting(now)
        consumer.failures.write_overdue(now)
        consumer.outputs.report_due(now)
        timed.release_revoked(consumer.runner, now)
        if now >= self.deadline and (count := consumer.runner.interrupt_all()):
            log.warning("the worker of %s stops before its handlers end, and releases %d", consumer.title, count)
        if self.plan.job_timeout_s < math.inf:
            try:
                timed.fail_overdue(consumer.runner, self.plan.job_timeout_s, now)
            except timed.TooManyHang as error:
                self.fail(consumer.title, error)

    def watch_stream(self, consumer: Consumer, now: float) -> None:
        if consumer.has_ended:
            return
        consumer.outage.log_if_due()
        is_useless = now > self.stopped_at + OPENED_WITHIN_S and not consumer.is_connected and consumer.needs_no_stream
        if is_useless or consumer.is_aborted or now > self.deadline + SETTLED_WITHIN_S:
            consumer.abort()
        elif consumer.outage.lasted_s() > self.plan.outage_timeout_s and (cause := consumer.outage.cause()):
            consumer.abort()
            limit = f"`outage_timeout` of {self.plan.outage_timeout_s:g} s"
            text = f"{consumer.title} could not be consumed within the {limit}: {cause}"
            self.fail(consumer.title, Unavailable(text, grpc.StatusCode.UNAVAILABLE))

    def end(self) -> None:
        for consumer in self.consumers:
            consumer.abort()
            consumer.runner.close()
            consumer.outputs.close()
            consumer.failures.close()
            consumer.lookup.close()
        for consumer in self.consumers:
            if consumer.lookup.thread.is_alive():
                consumer.lookup.thread.join(2 * CALL_WITHIN_S + 1)
            if count := consumer.leases.unsettled_count:
                text = "the worker of %s has ended, and %d of its settlements are not confirmed: expect redeliveries"
                log.warning(text, consumer.title, count)
        self.stopped_at = min(self.stopped_at, monotonic())
        self.ended.set_result(None)
        running.discard(self)
        if not self.ready.done():
            self.ready.set_result(None)


def milestone() -> Future[None]:
    """Threads and event loops can wait for it, and none of them can cancel it."""
    future: Future[None] = Future()
    future.set_running_or_notify_cancel()
    return future


def workers_of(cluster: Cluster) -> list[Supervisor]:
    return [supervisor for supervisor in running.copy() if supervisor.cluster is cluster]


def stop_workers_of(cluster: Cluster) -> None:
    """For a cluster that closes. Its workers need the connections to settle what they have begun."""
    supervisors = workers_of(cluster)
    for supervisor in supervisors:
        supervisor.stop()
    for supervisor in supervisors:
        if not supervisor.is_in_handler:
            supervisor.ended.result()


@atexit.register
def stop_at_exit() -> None:
    """Without this, all that a worker holds would count as failed, and finished work would be done again."""
    supervisors = running.copy()
    for supervisor in supervisors:
        if supervisor.is_running:
            log.warning("the program exits, so the worker of %s stops: `run()` or `wait()` keeps it", supervisor.queues)
        supervisor.stop(AT_EXIT_S if supervisor.plan.stop_timeout_s == math.inf else None)
    for supervisor in supervisors:
        supervisor.ended.result()


if hasattr(os, "register_at_fork"):  # a child has none of the threads
    os.register_at_fork(after_in_child=running.clear)
