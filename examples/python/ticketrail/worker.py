"""Works on what comes to a queue, in threads, whatever becomes of the node at the other end of the stream."""

import inspect
import signal
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from functools import partial
from queue import SimpleQueue

import grpc

from ticketrail.cluster import Cluster, failure_reason, is_passing, key, log, reason, usual_name
from ticketrail.signals import handled_by
from ticketrail.timed import Timed, TooManyHang
from ticketrail.v1 import consumer_service_pb2 as consuming

Handler = Callable[[consuming.Delivery], object]
DELAY_MAX_S = 366 * 24 * 60 * 60  # a longer one is refused, and the message would stay leased
SETTINGS_WITHIN_S = 2
NOT_RUN = "a handler with `async def` or `yield` does nothing when it is called: run it in a plain function"


class Reject(Exception):
    """Raised by a handler: the message is hopeless, and becomes a dead letter.

    It is dropped where the queue has no dead-letter queue, unless `on_reject` parks it. The worker logs its id then.
    """


class NotNow(Exception):
    """Raised by a handler: the message is delivered again after so many seconds, a year at most, and that is no failure."""

    def __init__(self, seconds: float = 0) -> None:
        super().__init__(f"again in {seconds} s")
        self.delay = timedelta(seconds=min(max(seconds, 0), DELAY_MAX_S))


def work(
    queue: str,
    handler: Handler,
    threads: int = 1,
    cluster: Cluster | None = None,
    job_timeout: float | None = None,
    name: str = "",
) -> None:
    """Calls the handler with each message, in up to 1,000 threads, until Ctrl-C or SIGTERM; then finishes what runs.

    When the handler returns, however late, the message is done. When it raises, the message is delivered again, or see
    `Reject` and `NotNow`. Only the main thread can call this.

    Operators see the exception with the message, and the worker by its `name`: by default the script and its process id.

    A handler that hangs keeps its message for ever, unless `job_timeout` gives it so many seconds. Then the message
    counts as failed. Python cannot end a thread, so that handler goes on beside the others and its result is ignored.
    With 100 such handlers `work` ends with a TimeoutError.

    A handler that needs other processes takes them from `multiprocessing.get_context("spawn")`: a fork beside the
    threads of gRPC may hang or crash.

    A handler with `async def` or `yield` is a TypeError: write `lambda delivery: asyncio.run(handler(delivery))`.
    """
    kinds = (inspect.iscoroutinefunction, inspect.isgeneratorfunction, inspect.isasyncgenfunction)
    if any(is_kind(handler) for is_kind in kinds):
        raise TypeError(NOT_RUN)
    timed = None if job_timeout is None else Timed(handler, job_timeout)
    worker = Worker(queue, timed or handler, threads, cluster or Cluster(), name)
    with handled_by(worker.stop):
        while not worker.read_stream():
            time.sleep(0.2)  # the session has 5 s to come back
    if worker.gave_up:
        raise worker.gave_up


class Worker:
    """A consumer, which opens one stream after the other: each takes over the leases of the one before."""

    def __init__(self, queue: str, handler: Handler, threads: int, cluster: Cluster, name: str = "") -> None:
        self.handler, self.threads, self.cluster = handler, threads, cluster
        self.pool = ThreadPoolExecutor(threads)
        self.opening = consuming.ConsumeOpen(queue=queue, prefetch=threads, consumer_name=name or usual_name())
        self.is_stopping = False
        self.gave_up: TooManyHang | None = None
        self.lock = threading.Lock()  # for what follows
        self.frames: SimpleQueue[consuming.ConsumeRequest | None] = SimpleQueue()  # to be sent
        self.is_drained = False
        # The receipts of what is worked on, by `key`: dead letters of one message have the same id.
        self.held: dict[str, bytes] = {}
        # The last settlements, by receipt. They may be lost with a stream, so they go again with the next one.
        self.settled: dict[bytes, consuming.SettleItem] = {}
        self.told = 0  # how many frames with settlements this stream was given

    def stop(self, number: int, _: object) -> None:
        """Handles a signal. The second one does not wait."""
        signal.signal(number, signal.SIG_DFL)
        self.drain()

    def drain(self) -> None:
        self.is_stopping = True
        self.frames.put(consuming.ConsumeRequest(drain=consuming.ConsumeDrain()))

    def read_stream(self) -> bool:
        """Opens a stream and reads it to its end; whether all is done."""
        frames: SimpleQueue[consuming.ConsumeRequest | None] = SimpleQueue()
        frames.put(consuming.ConsumeRequest(open=self.opening))
        with self.lock:
            self.frames, self.is_drained, self.told = frames, False, 0
            self.settle(*self.settled.values())
        if self.is_stopping:
            frames.put(consuming.ConsumeRequest(drain=consuming.ConsumeDrain()))
        stream, has_ended = self.cluster.consumer.Consume(iter(frames.get, None)), threading.Event()
        try:
            for frame in stream:
                if frame.HasField("opened"):
                    self.opening.session_id = frame.opened.session_id
                    lease = frame.opened.lease_duration.ToTimedelta()
                    threading.Thread(target=self.renew, args=(lease, has_ended), daemon=True).start()
                for delivery in frame.deliveries.deliveries:
                    self.begin(delivery)
                if frame.HasField("drained"):
                    with self.lock:
                        self.is_drained = True
                        self.leave_if_done()
                if frame.HasField("settled"):
                    with self.lock:
                        if frame.settled.through_settlement == self.told:
                            self.settled.clear()  # all are committed
                for exception in frame.settled.exceptions:
                    if exception.HasField("refusal"):
                        log.error("a settlement was refused: %s", exception.refusal.message)
                if frame.HasField("go_away"):
                    return False
            return self.is_drained
        except grpc.RpcError as error:
            if reason(error) == "SESSION_NOT_FOUND":
                self.opening.session_id = b""  # it was away for too long
            elif reason(error) == "SESSION_MOVED":
                pass  # to a node that had frozen when it was asked: the next stream takes it back
            elif not is_passing(error):
                raise
            log.warning("opens the next stream: %s", error.details())
            return self.is_stopping and not (self.held or self.settled)
        finally:
            has_ended.set()
            frames.put(None)
            stream.cancel()

    def begin(self, delivery: consuming.Delivery) -> None:
        """Has a thread work on a message, unless it is here again because a stream broke."""
        with self.lock:
            if delivery.receipt in self.settled:
                return
            name = key(self.opening.queue, delivery)
            is_new = name not in self.held
            self.held[name] = delivery.receipt
        if is_new:
            self.pool.submit(self.handle, delivery)

    def handle(self, delivery: consuming.Delivery) -> None:
        """Calls the handler, and settles the message by what comes of it."""
        item = consuming.SettleItem(kind=consuming.SETTLE_KIND_ACK)
        try:
            result = self.handler(delivery)
            if inspect.isawaitable(result) or inspect.isgenerator(result) or inspect.isasyncgen(result):
                raise TypeError(NOT_RUN)  # behind a decorator or a lambda, where `work` did not see it
        except Reject as why:
            item.kind, item.failure_reason = consuming.SETTLE_KIND_REJECT, failure_reason(str(why))
            self.log_if_dropped(delivery, why)
        except NotNow as why:
            item = consuming.SettleItem(kind=consuming.SETTLE_KIND_RELEASE, delay=why.delay)
        except BaseException as error:
            log.exception("message %s will be retried", delivery.message_id)
            item.kind, item.failure_reason = consuming.SETTLE_KIND_NACK, failure_reason(error)
            if isinstance(error, TooManyHang) and not self.gave_up:
                self.gave_up = error
                self.drain()
        with self.lock:
            item.receipt = self.held.pop(key(self.opening.queue, delivery))
            self.settled[item.receipt] = item
            if len(self.settled) > self.threads:
                del self.settled[next(iter(self.settled))]
            self.settle(item)
            self.leave_if_done()

    def log_if_dropped(self, delivery: consuming.Delivery, why: Reject) -> None:
        """Leaves a trace of a rejected message that nothing keeps. It asks each time, since settings change."""
        try:
            if self.cluster.keeps_rejected(self.opening.queue, timeout=SETTINGS_WITHIN_S):
                return
            fate = "and dropped, since the queue has no dead-letter queue"
        except grpc.RpcError:
            fate = "and dropped unless the queue keeps dead letters"
        log.warning("message %d of `%s` is rejected %s: %r", delivery.message_id, self.opening.queue, fate, why)

    def renew(self, lease: timedelta, has_ended: threading.Event) -> None:
        """Says again and again what is still worked on."""
        item = partial(consuming.SettleItem, kind=consuming.SETTLE_KIND_EXTEND, lease_duration=lease)
        while not has_ended.is_set():
            with self.lock:
                self.settle(*(item(receipt=receipt) for receipt in self.held.values()))
            has_ended.wait(lease.total_seconds() / 3)

    def settle(self, *items: consuming.SettleItem) -> None:
        if items:
            self.told += 1
            self.frames.put(consuming.ConsumeRequest(settlement=consuming.ConsumeSettlement(items=items)))

    def leave_if_done(self) -> None:
        if self.is_drained and not self.held:
            self.frames.put(None)  # the stream ends when the last settlement is committed
