"""Consumes one queue, whatever becomes of the node at the other end of the stream."""

from __future__ import annotations

import contextlib
import logging
import math
import threading
import time
from collections.abc import Callable, Iterator
from queue import Empty, SimpleQueue
from time import monotonic
from typing import TYPE_CHECKING, Any, TypeAlias

import grpc

from ticketrail.encoding import Encoder
from ticketrail.engine import cuts
from ticketrail.engine.failures import FailureLog
from ticketrail.engine.job import Settlement
from ticketrail.engine.key_order import KeyedLeases
from ticketrail.engine.leases import Leases
from ticketrail.engine.lookup import Lookup
from ticketrail.engine.options import Assignment
from ticketrail.engine.outage import Outage
from ticketrail.engine.outputs import Outputs
from ticketrail.engine.prefetch import Prefetch
from ticketrail.engine.runner import Runner
from ticketrail.errors import Error, error_of, is_passing, reason
from ticketrail.v1 import consumer_service_pb2 as consuming
from ticketrail.v1 import topology_service_pb2 as topology
from ticketrail.v1.stream_service_pb2 import GetGroupRequest

if TYPE_CHECKING:
    from ticketrail.cluster import Cluster

log = logging.getLogger("ticketrail")

RunnerType: TypeAlias = Callable[[Leases, FailureLog, Any, Encoder | None], Runner]

SESSION_GRACE_S = 5  # so long the cluster keeps the leases of a broken stream
PAUSE_S = 0.2  # between two streams
CALL_WITHIN_S = 2  # beside the stream: for settings and bindings
LINGER_S = 0.002  # settlements wait so long for more, while handlers have enough to do
NAME_FREED_WITHIN_S = 60  # of an exclusive queue whose session is lost
# Nobody has refused anything: that is how a proxy or a node breaks a stream.
BROKEN = (grpc.StatusCode.CANCELLED, grpc.StatusCode.INTERNAL, grpc.StatusCode.UNKNOWN)


class Stream:
    """What the reader of one stream tells its writer."""

    def __init__(self, bell: SimpleQueue[None]) -> None:
        self.bell = bell
        self.lease_s: float | None = None  # known once it is open
        self.is_drained = False
        self.is_over = False  # written with the lock of the leases


class Consumer:
    """Opens one stream after the other: each takes over the session, and so the leases, of the one before.

    Its own thread reads the stream. A thread of gRPC writes it, and asks `requests` for each frame. So settlements
    gather while a frame is sent, and leave together as ranges.
    """

    def __init__(
        self,
        cluster: Cluster,
        assignment: Assignment,
        name: str,
        runner_type: RunnerType,
        on_change: Callable[[], None],
        on_error: Callable[[str, Exception], None],
    ) -> None:
        self.cluster, self.queue, self.exclusive = cluster, assignment.queue, assignment.exclusive
        self.group, self.title = assignment.group, assignment.title
        self.on_change, self.on_error = on_change, on_error
        self.has_key_prefetch = assignment.key_prefetch > 1
        leases_type = KeyedLeases if self.has_key_prefetch else Leases
        self.leases = leases_type(self.queue, Prefetch(assignment.concurrency, assignment.prefetch), self.group)
        self.cuts = cuts.CutLog(self.title)
        self.lookup = Lookup(self.queue, self.fetch_settings, cuts.CUTS_TOLD_EVERY_S if self.group else None)
        self.failures = FailureLog(self.title)
        self.runner = runner_type(self.leases, self.failures, assignment.handler, cluster._line.encoder)
        self.outputs = Outputs(cluster._line, self.leases, self.failures)
        self.leases.output_frames.call = self.outputs.begin
        self.outage = Outage(self.title, cluster._line.waits)
        self.opening = consuming.ConsumeOpen(
            queue=self.queue, group=self.group, consumer_name=name, exclusive=bool(self.exclusive)
        )
        self.is_named_by_cluster = self.exclusive is not None and not self.exclusive._given_name
        self.forget_session()
        if self.has_key_prefetch:
            self.opening.key_prefetch = assignment.key_prefetch
        self.call: Any = None
        self.has_opened = self.is_connected = self.is_bound = self.is_aborted = self.has_ended = False
        self.has_failed = False  # an earlier stream
        self.name_taken_since = math.inf
        self.thread = threading.Thread(target=self.run, name=f"ticketrail-{self.queue}-stream", daemon=True)

    def start(self) -> None:
        self.lookup.thread.start()
        self.thread.start()

    def stop(self) -> None:
        """Begins no more handlers, and ends when all is settled. Safe in a signal handler."""
        self.leases.is_stopping = True
        self.leases.ring()

    def abort(self) -> None:
        """Ends without waiting for the cluster. Repeat it until `has_ended`: a stream may just be opening."""
        self.is_aborted = True
        if (call := self.call) is not None:
            call.cancel()

    @property
    def needs_no_stream(self) -> bool:
        """It stops, and the cluster has nothing more to hear."""
        if not self.leases.is_stopping or self.leases.unsettled_count:
            return False
        # Messages that were fetched ahead count as failed unless another stream releases them.
        return not self.leases.has_dropped or self.outage.lasted_s() > SESSION_GRACE_S

    def run(self) -> None:
        try:
            while not (self.is_aborted or self.needs_no_stream):
                if self.read_stream():
                    return
                self.has_failed = True
                time.sleep(PAUSE_S)
        except grpc.RpcError as error:
            self.on_error(self.title, self.explained(error))
        except Exception as error:
            self.on_error(self.title, error)
        finally:
            self.has_ended = True
            self.on_change()

    def read_stream(self) -> bool:
        """Opens a stream and reads it to its end. Returns whether all is done, and raises a refusal."""
        stream, login = Stream(self.leases.bell), self.cluster._line.login
        sent = login.secret
        try:
            self.call = self.cluster.consumer.Consume(self.requests(stream))
            for frame in self.call:
                if frame.HasField("go_away"):
                    log.info("the worker of %s moves to another node, since its node stops", self.title)
                    return False
                self.read(frame, stream)
            return stream.is_drained and not self.leases.unsettled_count
        except grpc.RpcError as error:
            if not self.is_aborted and not login.is_renewed(sent, error):
                self.recover(error)
            return False
        finally:
            self.is_connected = False
            self.outage.begin()
            with self.leases.lock:
                stream.is_over = True
                self.leases.end_stream()
            if (call := self.call) is not None:
                call.cancel()
            self.call = None

    def read(self, frame: consuming.ConsumeResponse, stream: Stream) -> None:
        kind = frame.WhichOneof("frame")
        if kind == "deliveries" and frame.deliveries.deliveries:
            self.leases.add(frame.deliveries.deliveries)
            self.runner.wake()
        elif kind == "settled":
            self.read_settled(frame.settled)
            if self.has_key_prefetch:
                self.runner.wake()
        elif kind == "lease_lost":
            if frame.lease_lost.revoked:
                self.leases.revoke(frame.lease_lost.delivery_ids)
            self.leases.lose(frame.lease_lost.delivery_ids)
            self.runner.wake()
        elif kind == "cancel_requested":
            self.leases.cancel(frame.cancel_requested.delivery_ids)
        elif kind == "opened":
            self.read_opened(frame.opened, stream)
        elif kind == "drained":
            stream.is_drained = True
            self.leases.ring()

    def read_opened(self, opened: consuming.ConsumeOpened, stream: Stream) -> None:
        self.opening.session_id, self.name_taken_since = opened.session_id, math.inf
        if self.exclusive and self.is_named_by_cluster:
            self.queue = self.leases.queue = self.opening.queue = self.exclusive._name = opened.queue
        self.cluster._line.login.note_accepted()
        self.leases.output_frames.are_taken = opened.takes_outputs
        self.leases.open_stream(opened.resumed)
        stream.lease_s = opened.lease_duration.ToMilliseconds() / 1_000
        self.leases.ring()
        self.lookup.refresh()
        if self.exclusive and not opened.resumed:
            self.is_bound = False
            if self.has_opened:
                log.warning("the exclusive queue `%s` is created again: its messages were deleted", self.queue)
        self.bind()
        self.outage.end()
        self.has_opened = self.is_connected = True
        self.on_change()

    def bind(self) -> None:
        if self.is_bound or self.exclusive is None or self.exclusive.exchange is None:
            return
        try:
            for key in self.exclusive.keys:
                binding = topology.Binding(exchange=self.exclusive.exchange, queue=self.queue, routing_key=key)
                self.cluster.topology.CreateBinding(
                    topology.CreateBindingRequest(binding=binding), timeout=CALL_WITHIN_S
                )
            self.is_bound = True
        except grpc.RpcError as error:
            if is_passing(error):
                raise
            self.on_error(self.title, error_of(error))  # the stream ends in order, which frees the name at once

    def read_settled(self, settled: consuming.ConsumeSettled) -> None:
        outputs = self.leases.output_frames
        with self.leases.lock:
            exceptions = [one for one in settled.exceptions if not outputs.call_instead(one)]
            stored = outputs.take_stored(settled.through_settlement)
        self.failures.write_answered(settled, [*self.leases.confirmed_by(settled), list(stored.values())])
        self.leases.confirm_outputs(stored)
        for job in self.leases.confirm(settled):
            self.failures.write_late(job)
        for exception in exceptions:
            if exception.HasField("refusal"):
                log.error("a settlement in %s was refused: %s", self.title, exception.refusal.message)

    def recover(self, error: grpc.RpcError) -> None:
        """Prepares the next stream, or raises the error if that would end in the same way."""
        why = reason(error)
        has_lost_queue = why == "QUEUE_NOT_FOUND" and self.is_named_by_cluster and self.opening.session_id
        if why == "SESSION_NOT_FOUND" or has_lost_queue:
            self.forget_session()  # it was away for too long
        elif why == "SESSION_MOVED":
            pass  # to a node that had frozen when it was asked: the next stream takes it back
        elif why == "ALREADY_EXISTS" and self.has_failed:
            # It may be our own, from a stream whose answer was lost, and then goes with that session.
            self.name_taken_since = min(self.name_taken_since, monotonic())
            if monotonic() > self.name_taken_since + NAME_FREED_WITHIN_S:
                raise error
        elif why == "TLS_FAILED" and not self.has_opened:
            raise error  # its settings are wrong; later it is the cluster's certificates, which somebody will mend
        elif not is_passing(error) and error.code() not in BROKEN:
            raise error
        self.outage.note_failure(error, self.is_connected)

    def forget_session(self) -> None:
        self.opening.session_id = b""
        if self.is_named_by_cluster:
            self.opening.queue = ""

    def explained(self, refusal: grpc.RpcError) -> Error:
        """A stream does not tell the nearest name of a queue that is missing, and `get_queue` does."""
        if reason(refusal) == "QUEUE_NOT_FOUND":
            try:
                self.cluster.get_queue(self.queue, timeout=2 * CALL_WITHIN_S)
            except (Error, ValueError) as error:  # the second: the cluster is closed
                if isinstance(error, Error) and error.reason == "QUEUE_NOT_FOUND":
                    return error
        return error_of(refusal)

    def requests(self, stream: Stream) -> Iterator[consuming.ConsumeRequest]:
        """The frames of one stream. When they end, the stream ends with the last confirmed settlement."""
        leases, prefetch = self.leases, self.leases.prefetch
        with leases.lock:
            prefetch.shrink()
            first, credit = consuming.ConsumeRequest(open=self.opening), prefetch.messages
        first.open.prefetch = credit
        yield first
        is_draining, renew_at = False, 0.0
        while True:
            frames, now = [], monotonic()
            with leases.lock:
                if stream.is_over:
                    return
                extension = None
                if stream.lease_s is not None and (now >= renew_at or leases.needs_barrier):
                    extension = Settlement(consuming.SETTLE_KIND_EXTEND, seconds=stream.lease_s)
                    renew_at = now + stream.lease_s / 3
                prefetch.may_grow = self.lookup.allows_prefetch
                settlements = leases.frames(extension)
                # These go first. Otherwise the cluster would fill the room that the settlements make.
                if leases.is_stopping and not is_draining:
                    frames.append(consuming.ConsumeRequest(drain=consuming.ConsumeDrain()))
                    is_draining = True
                elif credit != prefetch.messages:
                    credit = prefetch.messages
                    wanted = consuming.ConsumeCredit(prefetch=credit, prefetch_bytes=prefetch.bytes)
                    frames.append(consuming.ConsumeRequest(credit=wanted))
                is_done = stream.is_drained and leases.is_idle
            yield from frames + settlements
            if is_done:
                return
            self.wait_for_work(stream, None if stream.lease_s is None else max(renew_at - monotonic(), 0))

    def wait_for_work(self, stream: Stream, timeout_s: float | None) -> None:
        with contextlib.suppress(Empty):
            stream.bell.get(timeout=timeout_s)
        if 2 * len(self.leases.waiting) > self.leases.prefetch.messages:
            time.sleep(LINGER_S)  # a frame costs as much as dozens of messages
        for _ in range(stream.bell.qsize()):
            stream.bell.get()

    def fetch_settings(self) -> topology.QueueSettings:
        """The answer for a group also says what it has lost."""
        settings: topology.QueueSettings
        if self.group:
            of_group = GetGroupRequest(stream=self.queue, name=self.group)
            group = self.cluster.streams.GetGroup(of_group, timeout=CALL_WITHIN_S).group
            self.cuts.note(group.stats.cut, monotonic())
            settings = group.settings
        else:
            of_queue = topology.GetQueueRequest(name=self.queue)
            settings = self.cluster.topology.GetQueue(of_queue, timeout=CALL_WITHIN_S).queue.settings
        return settings
