"""Whether and when a call is repeated. `Cluster`, `AsyncCluster` and the stubs all decide it here."""

from __future__ import annotations

import copy
import math
import random
import threading
import time
import uuid
from collections.abc import Iterator
from typing import Any

import grpc

from ticketrail.addresses import log
from ticketrail.channel import ONCE, usual_name
from ticketrail.errors import NO_ROOM, is_passing, reason, said, sentence
from ticketrail.nodes import Nodes
from ticketrail.tuning import TuningLog
from ticketrail.v1.consumer_service_pb2 import ReceiveRequest
from ticketrail.v1.publisher_service_pb2 import PublishRequest
from ticketrail.v1.schedule_service_pb2 import RunScheduleRequest
from ticketrail.v1.status_service_pb2 import GetMessageStatusRequest, ReportProgressRequest, SettleWithOutputRequest
from ticketrail.v1.stream_service_pb2 import ReadStreamRequest
from ticketrail.v1.transaction_service_pb2 import TransactRequest

ANSWERED_WITHIN_S = 10  # else another node is asked: one that has just lost the others may be silent
ONCE_WITHIN_S = 600
ONCE_METHODS = {f"/{name['service']}/{name['method']}" for name in ONCE}
KNOWN_FOR_S = 240  # the cluster forgets a request id after 5 minutes, and would store the same again
NOTHING_DONE = ("NO_LEADER", "OVERLOADED", "SHUTTING_DOWN", "TLS_FAILED", "TRANSACTION_REFUSED", *NO_ROOM)
FIRST_PAUSE_S = 0.05
PAUSE_MAX_S = 2
ATTEMPT_MIN_S = 0.2  # a shorter one would time out, and turn a clear refusal into an unknown outcome
TOLD_AFTER_S = 2  # an election is over sooner, and worth no line
TOLD_EVERY_S = 30
JITTER = random.SystemRandom()  # leaves the program's own seeded sequence alone, and differs after a fork


class Waits:
    """Tells the log that calls wait: once for each cause and again now and then, however many threads wait."""

    def __init__(self, nodes: Nodes | None = None) -> None:
        self.nodes = nodes
        self.lock = threading.Lock()
        self.told_at: dict[str, float] = {}

    def diagnosis(self, error: grpc.RpcError | None) -> Iterator[float]:
        """The seconds to sleep before `cause`, so that it has a node's own words."""
        if self.nodes and (error is None or (is_passing(error) and not reason(error))):
            yield from self.nodes.own().diagnosis.pauses()

    def cause(self, error: grpc.RpcError | None) -> str:
        """Why an attempt has failed, or still waits. Where no node gave the error, the text of gRPC is hard to read."""
        if error is not None and (reason(error) or not is_passing(error)):
            return sentence(error)
        where = f" at {self.nodes}" if self.nodes else ""
        if self.nodes and (remark := self.nodes.remark()):
            return f"the cluster{where} does not serve: {remark}"
        way_out = "is it running, and are these its nodes? (`ticketrail dev` starts one, TICKETRAIL_ENDPOINTS names it)"
        return f"no answer from the cluster{where}: {way_out}"

    def tell(self, method: str, waited_s: float, error: grpc.RpcError) -> Iterator[float]:
        """The caller sleeps the seconds that it yields."""
        if waited_s >= TOLD_AFTER_S and self.is_due(reason(error)):
            yield from self.diagnosis(error)
            log.warning("%s is tried again, after %.0f s: %s", method.rpartition("/")[2], waited_s, self.cause(error))
            log.debug("gRPC says: %s", error.details())

    def is_due(self, cause: str) -> bool:
        """Who finds the lock taken is silent: another thread tells it."""
        if not self.lock.acquire(blocking=False):
            return False
        try:
            now = time.monotonic()
            if is_due := now >= self.told_at.get(cause, -math.inf) + TOLD_EVERY_S:
                self.told_at[cause] = now
            return is_due
        finally:
            self.lock.release()


class Attempts:
    """The attempts of one call, until `end` by `time.monotonic()`."""

    def __init__(self, method: str, request: object, end: float, waits: Waits) -> None:
        self.method, self.request, self.end, self.waits = method, request, end, waits
        self.began = time.monotonic()
        self.pause_s = FIRST_PAUSE_S
        # No attempt of these is spent while no node is there, and the one that is made has time for a large queue.
        self.is_once = method in ONCE_METHODS
        self.longest_s: float = ONCE_WITHIN_S if self.is_once else ANSWERED_WITHIN_S
        if isinstance(request, ReceiveRequest):
            self.longest_s += request.wait.seconds + request.max_batch_wait.seconds
        if isinstance(request, (ReadStreamRequest, GetMessageStatusRequest)):
            self.longest_s += request.wait.seconds

    def timeout_s(self) -> float:
        """The time for an attempt that begins now."""
        return min(self.end - time.monotonic(), self.longest_s)

    def pause_after(self, error: grpc.RpcError) -> float | None:
        """The seconds until the next attempt, or None if this error is the end."""
        is_open = reason(error) not in NOTHING_DONE  # whether the attempt took effect
        if not is_passing(error) or (self.is_once and is_open):
            return None
        if reason(error) == "TLS_FAILED" and not goes_on(self.request):
            return None
        if reason(error) == "QUEUE_FULL" and isinstance(self.request, SettleWithOutputRequest):
            return None  # its lease would end before the namespace has room
        now = time.monotonic()
        if isinstance(self.request, SettleWithOutputRequest) and error.code() is grpc.StatusCode.DEADLINE_EXCEEDED:
            self.longest_s *= 2  # as below
        if isinstance(self.request, (PublishRequest, TransactRequest, RunScheduleRequest)):
            if error.code() is grpc.StatusCode.DEADLINE_EXCEEDED:
                self.longest_s *= 2  # it may be large, and the line slow
            # A receipt settles once, so it protects its transaction for ever.
            if self.request.request_id and is_open and not getattr(self.request, "settlements", None):
                self.end = min(self.end, now + KNOWN_FOR_S)
        asked_s = int(said(error, "ticketrail-retry-after-ms") or 0) / 1_000
        left_s = self.end - now - ATTEMPT_MIN_S
        if asked_s > left_s or FIRST_PAUSE_S > left_s:
            return None
        # Clients that failed together come back one by one.
        pause_s = max(asked_s, min(self.pause_s * JITTER.uniform(0.75, 1), left_s))
        self.pause_s = min(2 * self.pause_s, PAUSE_MAX_S)
        return pause_s

    def sleeps(self, pause_s: float, error: grpc.RpcError) -> Iterator[float]:
        """The parts of a pause. Meanwhile the log learns why the call waits."""
        for part_s in self.waits.tell(self.method, time.monotonic() - self.began, error):
            pause_s -= part_s
            yield part_s
        yield max(pause_s, 0)


class Repeat(grpc.UnaryUnaryClientInterceptor):
    """Repeats the calls of a channel until each is done or its `timeout` expires; without one as long as it takes.

    It is for programs that use the stubs themselves: `grpc.intercept_channel(connect(), Repeat())`.

    A publish that may be stored, and is known by its request id alone, fails after 4 minutes. A call of `ONCE` is
    repeated only where a node says that nothing was done.
    """

    # Also for a subclass whose `__init__` does not call this one.
    timeout_s = math.inf
    waits = Waits()
    tuning = TuningLog()

    def __init__(
        self, timeout_s: float = math.inf, waits: Waits | None = None, tuning: TuningLog | None = None
    ) -> None:
        self.timeout_s, self.waits, self.tuning = timeout_s, waits or Waits(), tuning or TuningLog()

    def intercept_unary_unary(self, continuation: Any, client_call_details: Any, request: Any) -> Any:
        details, request = client_call_details, known_again(copy.deepcopy(request))
        end = time.monotonic() + (self.timeout_s if details.timeout is None else details.timeout)
        attempts = Attempts(details.method, request, end, self.waits)
        if attempts.is_once:
            details = details._replace(wait_for_ready=True)
        while True:
            call = continuation(details._replace(timeout=attempts.timeout_s()), request)
            if call.exception() is None:
                self.tuning.note(request, call.result())
            if not isinstance(call.exception(), grpc.RpcError):
                return call
            if (pause_s := attempts.pause_after(call)) is None:
                return call
            for part_s in attempts.sleeps(pause_s, call):
                time.sleep(part_s)


def goes_on(request: object) -> bool:
    """Whether it continues the work of a producer, a consumer or a reader. These wait for a mended certificate."""
    if isinstance(request, PublishRequest):
        return request.HasField("producer")
    if isinstance(request, TransactRequest):
        return bool(request.settlements)
    if isinstance(request, (ReportProgressRequest, SettleWithOutputRequest)):
        return True
    return isinstance(request, ReadStreamRequest) and request.HasField("wait")


def known_again(request: Any) -> Any:
    """Gives the request an id, so that it is done once, unless it has one or a sequence. A Receive gets a name."""
    if isinstance(request, ReceiveRequest):
        request.receive_attempt_id = request.receive_attempt_id or str(uuid.uuid4())
        request.consumer_name = request.consumer_name or usual_name()
    is_publish = isinstance(request, PublishRequest) and not request.HasField("producer")
    if is_publish or isinstance(request, (TransactRequest, RunScheduleRequest)):
        request.request_id = request.request_id or str(uuid.uuid4())
    return request
