"""The messages that a worker holds of one queue, and what it has yet to tell the cluster about them."""

import contextlib
import threading
from collections import deque
from collections.abc import Iterable, Sequence
from queue import SimpleQueue
from time import monotonic

from ticketrail.engine.job import ACK, RELEASE, Job, MessageKey, Settlement, settling_frames
from ticketrail.engine.output_frames import OutputFrames
from ticketrail.engine.prefetch import Prefetch
from ticketrail.greenlets import new_queue
from ticketrail.v1 import consumer_service_pb2 as consuming
from ticketrail.v1.status_service_pb2 import SettleWithOutputRequest

WAIT_MAX_S = 1.0  # a message waits no longer behind slow handlers: another process may be idle


class Leases:
    """A job goes from `waiting` through `running` and `finished` to `unconfirmed`.

    One with an `output` leaves `finished` for `storing` when its frame would be sent. If a frame stores the output,
    the job ends there. After a call it returns to `finished`, without the output.

    `take` and `finish` are called for each message, by all handlers, and take no lock: threads that queue for a lock
    and for the GIL switch at every message. Whoever removes a job from `waiting` or `running` (atomically) owns it.
    """

    def __init__(self, queue: str, prefetch: Prefetch, group: str = "") -> None:
        self.queue, self.group, self.prefetch = queue, group, prefetch
        self.waiting: deque[Job] = deque()
        self.running: set[Job] = set()
        self.finished: deque[Job] = deque()
        self.is_stopping = False
        self.bell: SimpleQueue[None] = new_queue()  # wakes the writer of the current stream
        self.is_rung = False

        self.lock = threading.RLock()  # for what follows, and for `prefetch`
        self.storing: set[Job] = set()
        self.output_frames = OutputFrames(self.note_stored)  # the consumer sets its `call`
        # A job that waits, runs or is finished is in one of these two.
        self.held: dict[int, Job] = {}  # by its id on the current stream
        self.orphans: dict[MessageKey, Job] = {}  # begun, and its stream or its lease has ended since
        self.unconfirmed: deque[tuple[int, list[Job]]] = deque()  # with the number of the frame that settles them
        self.frame_count = 0  # settlement frames of the current stream
        self.settled_receipts: set[bytes] = set()  # of earlier streams: their deliveries may come once more
        self.has_dropped = False  # deliveries were left to the next stream, which has not opened yet
        self.active_at = monotonic()
        # See `give_back`.
        self.given_back: set[MessageKey] = set()
        self.overtakers_max = 0
        self.needs_barrier = False
        self.barrier = 0  # the number of a settlement frame, until it is confirmed

    def take(self) -> Job | None:
        """The next job, for a handler that is free."""
        if self.is_stopping:
            return None
        try:
            job = self.waiting.popleft()
        except IndexError:
            return None
        job.began_at = monotonic()
        self.running.add(job)
        return job

    def finish(self, job: Job, settlement: Settlement, output: SettleWithOutputRequest | None = None) -> bool:
        """Ends a job that runs. False if another thread was first, as after its `job_timeout`."""
        try:
            self.running.remove(job)
        except KeyError:
            return False
        job.settlement, job.output, job.ended_at = settlement, output, monotonic()
        if settlement is ACK or self.prefetch.concurrency > 1 or settlement.kind == consuming.SETTLE_KIND_REJECT:
            self.finished.append(job)
        else:
            with self.lock:  # it returns to its place in the queue, and nothing that was fetched ahead may overtake it
                self.finished.append(job)
                self.give_back(job)
        if not self.is_rung:
            self.ring()
        return True

    def ring(self) -> None:
        """Wakes the writer. Safe in a signal handler."""
        self.is_rung = True
        self.bell.put(None)

    @property
    def is_idle(self) -> bool:
        """No job waits or runs, and each settlement is in a frame."""
        with self.lock:
            return not (self.held or self.orphans or self.running or self.finished or self.storing)

    @property
    def unsettled_count(self) -> int:
        with self.lock:
            count = len({*self.held.values(), *self.orphans.values(), *list(self.finished), *self.storing})
            return count + sum(len(jobs) for _, jobs in self.unconfirmed)

    def add(self, deliveries: Sequence[consuming.Delivery]) -> None:
        now = self.active_at = monotonic()
        jobs = [
            Job(self.queue, one, id, now, self.group) for id, one in enumerate(deliveries, deliveries[0].delivery_id)
        ]
        with self.lock:
            if self.orphans or self.settled_receipts or self.overtakers_max:
                jobs = [job for job in jobs if self.admit(job)]
            self.held.update({job.id: job for job in jobs})
            self.waiting.extend(jobs)
            self.prefetch.note_unsettled(len(self.held) + sum(len(sent) for _, sent in self.unconfirmed))
        if self.is_stopping:
            self.ring()

    def admit(self, job: Job) -> bool:
        """Whether a handler is to work on this delivery. Otherwise it is dealt with."""
        if job.delivery.receipt in self.settled_receipts:
            return False
        # A replay is handled again, in its turn: whoever moved the group may have deleted the earlier result.
        if self.orphans and (begun := self.orphans.get(job.key())) and not job.is_replay_of(begun):
            del self.orphans[job.key()]
            begun.delivery, begun.id, begun.message.lease_lost = job.delivery, job.id, False
            begun.message.delivery.cancel_requested |= job.delivery.cancel_requested
            self.held[job.id] = begun
            return False
        if self.overtakers_max and job.key() not in self.given_back:
            self.overtakers_max -= 1
            self.given_back.add(job.key())
            self.held[job.id] = job
            self.release([job])
            return False
        self.overtakers_max = 0
        return True

    def take_waiting(self) -> list[Job]:
        """Empties `waiting` from its end, so that a handler that is free meanwhile still gets the first job."""
        jobs = []
        try:
            while True:
                jobs.append(self.waiting.pop())
        except IndexError:
            return jobs[::-1]

    def release(self, jobs: list[Job]) -> None:
        """For jobs that were not begun."""
        if jobs:
            self.finished.extend(jobs)
            self.ring()

    def give_back(self, *also: Job) -> None:
        """Releases what was fetched ahead, and lets the prefetch fall back. The caller has the lock.

        Deliveries that are on their way would overtake the released ones. So with one handler they are released too,
        until a message comes that was given back: the cluster has delivered that one with the new credit.

        That credit must be in force first, but the cluster may apply a settlement before a credit that was sent
        earlier. It answers in order, though. So an extension follows the credit as a barrier, and all settlements
        wait for its answer.
        """
        if self.prefetch.is_fixed:
            return
        ahead, jobs = self.prefetch.fall_back(), self.take_waiting()
        if self.prefetch.concurrency == 1 and ahead:
            self.given_back, self.overtakers_max = {job.key() for job in (*jobs, *also)}, ahead + 1
            self.needs_barrier = True
        self.release(jobs)

    def check_waiting(self, now: float) -> None:
        """Keeps messages from waiting behind slow handlers."""
        if self.prefetch.is_fixed:
            return
        with self.lock:
            try:
                is_overdue = now > self.waiting[0].arrived_at + WAIT_MAX_S
            except IndexError:
                is_overdue = False
            # Within the concurrency it waits for a blocked event loop, and would be delivered here again at once.
            if is_overdue and len(self.held) + len(self.orphans) > self.prefetch.concurrency:
                self.give_back()
            elif self.prefetch.has_grown and now > self.active_at + WAIT_MAX_S:
                self.prefetch.shrink()  # the next messages may be of another kind
                self.ring()

    def revoke(self, ids: Iterable[int]) -> None:
        """An operator has ended these leases: see `timed.release_revoked`."""
        with self.lock:
            for job in filter(None, map(self.held.get, ids)):
                job.revoked_at = job.revoked_at or monotonic()

    def cancel(self, ids: Iterable[int]) -> None:
        """Somebody has cancelled these messages. The cluster deletes one that is released."""
        with self.lock:
            for job in filter(None, map(self.held.get, ids)):
                job.message.delivery.cancel_requested = True
                if not job.group_key:  # else that ends the leases behind it, so it waits for its turn
                    with contextlib.suppress(ValueError):
                        self.waiting.remove(job)
                        self.release([job])

    def lose(self, ids: Iterable[int]) -> None:
        """These leases have ended. A handler that runs goes on, and takes the message over if it comes here again."""
        with self.lock:
            for job in [job for id in ids if (job := self.held.pop(id, None))]:
                job.id, job.message.lease_lost = 0, True
                try:
                    self.waiting.remove(job)
                except ValueError:
                    self.orphan([job])
        self.ring()

    def orphan(self, jobs: Iterable[Job]) -> None:
        for job in jobs:
            job.id = 0
            self.orphans[job.key()] = job

    def frames(self, extension: Settlement | None) -> list[consuming.ConsumeRequest]:
        """The settlement frames that the current stream has to send next. The caller has the lock."""
        self.is_rung = False
        if self.is_stopping:
            self.finished.extend(self.take_waiting())
        must_wait = (self.needs_barrier or self.barrier) and not self.is_stopping
        jobs = [] if must_wait else [self.finished.popleft() for _ in range(len(self.finished))]
        if self.storing or any(job.output for job in jobs):
            jobs = self.begin_storing(jobs)
        for job in jobs:
            if job.id:
                del self.held[job.id]
            else:
                self.forget_orphan(job)
        frames = list(settling_frames(jobs))
        if jobs:
            self.unconfirmed.append((self.frame_count + len(frames), jobs))
            self.note_handled(jobs)
        if extension:
            # A job that had finished when its stream ended is neither held nor an orphan, but may wait for a call.
            known = dict.fromkeys((*self.held.values(), *self.orphans.values(), *self.storing, *list(self.finished)))
            leased = [job for job in known if not job.message.lease_lost]
            frames += settling_frames(leased, extension)
        if not must_wait:
            frames += self.output_frames.frames(self.frame_count + len(frames))
        self.frame_count += len(frames)
        if self.needs_barrier and extension:
            self.needs_barrier, self.barrier = False, self.frame_count if frames else 0
            self.ring()  # without a frame no answer will wake the writer
        return frames

    def note_handled(self, jobs: Iterable[Job]) -> None:
        if not self.overtakers_max:  # `give_back` counts on a credit of one
            times = [job.ended_at - job.began_at for job in jobs if job.began_at]
            self.prefetch.note_handled(len(times), sum(times))

    def begin_storing(self, jobs: list[Job]) -> list[Job]:
        """Takes finished jobs, and returns those without an output that a frame can settle now."""
        plain = [job for job in jobs if job.output is None]
        for job in [job for job in jobs if job.output is not None]:
            self.storing.add(job)
            self.output_frames.add(job)
        return plain

    def note_stored(self, job: Job) -> None:
        """The output is stored or refused. The stream settles what is left to settle."""
        with self.lock:
            self.storing.remove(job)
            job.output = None
            self.finished.appendleft(job)
        if not self.is_rung:
            self.ring()

    def confirm_outputs(self, stored: dict[int, Job]) -> None:
        """Frames have settled these jobs under these ids."""
        with self.lock:
            for id, job in stored.items():
                if job.id == id:
                    self.storing.remove(job)
                    del self.held[id]
                else:  # its lease was reported lost meanwhile, and it may have taken over another delivery
                    job.settlement = RELEASE
                    self.note_stored(job)
            self.note_handled(job for id, job in stored.items() if job.id == id)
        if stored and not self.is_rung:  # other outputs, the next job of a key or the stream's end may have waited
            self.ring()

    def forget_orphan(self, job: Job) -> None:
        if self.orphans.get(job.key()) is job:
            del self.orphans[job.key()]
        if not job.message.lease_lost:
            self.settled_receipts.add(job.delivery.receipt)

    def confirmed_by(self, answer: consuming.ConsumeSettled) -> list[list[Job]]:
        """The batches of jobs that `confirm` will forget."""
        with self.lock:
            return [jobs for frame, jobs in self.unconfirmed if frame <= answer.through_settlement]

    def confirm(self, answer: consuming.ConsumeSettled) -> set[Job]:
        """Forgets what the cluster has committed. Returns the jobs whose handlers ended too late for their leases."""
        late: set[Job] = set()
        with self.lock:
            for exception in answer.exceptions:
                if exception.outcome == consuming.SETTLE_OUTCOME_LEASE_LOST:
                    sent = (job for _, jobs in self.unconfirmed for job in jobs)
                    late.update(job for job in sent if job.settlement is not RELEASE and is_about(exception, job))
                    for job in self.orphans.values():
                        job.message.lease_lost |= is_about(exception, job)
            while self.unconfirmed and self.unconfirmed[0][0] <= answer.through_settlement:
                self.unconfirmed.popleft()
            if 0 < self.barrier <= answer.through_settlement:
                self.barrier = 0
                self.ring()
        return late

    def open_stream(self, is_resumed: bool) -> None:
        with self.lock:
            self.has_dropped = False
            if not is_resumed:
                for job in self.orphans.values():
                    job.message.lease_lost = True

    def end_stream(self) -> None:
        """Prepares for the next stream, on which no id of this one is valid. The caller has the lock."""
        # The next stream gets them again, in their order, unless their leases end first.
        for job in self.take_waiting():
            del self.held[job.id]
            self.has_dropped = True
        # Settlements may be lost with a stream, so they go again.
        self.finished.extendleft(reversed([job for _, jobs in self.unconfirmed for job in jobs]))
        self.unconfirmed.clear()
        self.orphan(self.held.values())
        self.held.clear()
        finished = [*list(self.finished), *self.storing]
        self.settled_receipts = {job.delivery.receipt for job in finished}
        for job in finished:
            job.id = 0
            self.forget_orphan(job)
        self.output_frames.end_stream()
        self.frame_count = self.barrier = 0
        self.needs_barrier = False  # a stream opens with the smallest credit
        self.bell.put(None)
        self.bell = new_queue()


def is_about(exception: consuming.SettleException, job: Job) -> bool:
    if exception.first_delivery_id:
        return exception.first_delivery_id <= job.id <= last_id(exception)
    return exception.receipt == job.delivery.receipt


def last_id(exception: consuming.SettleException) -> int:
    return max(exception.first_delivery_id, exception.last_delivery_id)
