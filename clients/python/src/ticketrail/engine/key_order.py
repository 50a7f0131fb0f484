"""The leases of a worker with a `key_prefetch`: the messages of one key run one after the other."""

from collections.abc import Iterable, Sequence
from itertools import islice, takewhile
from time import monotonic

from ticketrail.engine.job import ACK, RELEASE, Job, Settlement, settling_frames
from ticketrail.engine.leases import Leases, last_id
from ticketrail.engine.prefetch import Prefetch
from ticketrail.v1 import consumer_service_pb2 as consuming
from ticketrail.v1.status_service_pb2 import SettleWithOutputRequest

DOUBTED_FOR_S = 60  # no delivery is on its way for so long


class KeyedLeases(Leases):
    """When a lease ends without an ack, the cluster ends the later leases of its key. Those messages must not begin.

    Some may still be on their way, and look like the new deliveries that follow them. So the key is *doubted*: its
    messages wait until the cluster has extended the lease of the first. An extension is sent after the settlement,
    so it fails for each of the old leases.
    """

    def __init__(self, queue: str, prefetch: Prefetch, group: str = "") -> None:
        super().__init__(queue, prefetch, group)
        self.busy: set[str] = set()  # the keys of the jobs that run
        self.doubted: dict[str, float] = {}  # since when, the oldest first
        # One question at a time for each doubted key: the frame of its extension, and whether the answer still counts.
        self.asked: dict[str, tuple[int, bool]] = {}
        self.extension: Settlement | None = None  # known once the stream is open

    def add(self, deliveries: Sequence[consuming.Delivery]) -> None:
        with self.lock:
            known = len(self.waiting)
            super().add(deliveries)
            for job in islice(self.waiting, known, None):
                job.group_key = job.message.group_key or job.message.extra.key.decode(errors="surrogateescape")
            if self.doubted:
                self.ring()

    def take(self) -> Job | None:
        with self.lock:
            free = (job for job in self.waiting if job.group_key not in self.busy and job.group_key not in self.doubted)
            if self.is_stopping or (job := next(free, None)) is None:
                return None
            self.waiting.remove(job)
            if job.group_key:
                self.busy.add(job.group_key)
            job.began_at = monotonic()
            self.running.add(job)
            return job

    def finish(self, job: Job, settlement: Settlement, output: SettleWithOutputRequest | None = None) -> bool:
        with self.lock:
            if not super().finish(job, settlement, output):
                return False
            self.busy.discard(job.group_key)
            if settlement is not ACK:
                self.doubt([job])
            return True

    def lose(self, ids: Iterable[int]) -> None:
        """The later leases of the same keys may be named in the next frame."""
        with self.lock:
            lost = [self.held[id] for id in ids if id in self.held]
            self.doubt(lost)
            super().lose([job.id for job in lost])

    def doubt(self, jobs: list[Job]) -> None:
        for key in {job.group_key for job in jobs if job.group_key}:
            self.doubted.pop(key, None)
            self.doubted[key] = monotonic()
            if key in self.asked:
                self.asked[key] = (self.asked[key][0], False)

    def begin_storing(self, jobs: list[Job]) -> list[Job]:
        """Calls may overtake each other and the stream, and any output may need one. So a key's settlements take turns.

        Otherwise a crash could redeliver a message whose successor is acknowledged.
        """
        blocked = {job.group_key for job in self.storing}
        on_stream = {job.group_key for _, sent in self.unconfirmed for job in sent if job.settlement is not RELEASE}
        now: list[Job] = []
        later: list[Job] = []
        for job in jobs:
            key = job.group_key
            must_wait = key and (key in blocked or (job.output and key in on_stream))
            (later if must_wait else now).append(job)
            if must_wait or job.output:
                blocked.add(key)
            elif job.settlement is not RELEASE:
                on_stream.add(key)
        self.finished.extendleft(reversed(later))
        return super().begin_storing(now)

    def frames(self, extension: Settlement | None) -> list[consuming.ConsumeRequest]:
        frames = super().frames(extension)
        self.extension = extension or self.extension
        if self.extension and len(self.doubted) > len(self.asked):
            doubted = {job.group_key: job for job in reversed(self.waiting) if job.group_key in self.doubted}
            unsettled = {job.group_key for job in (*self.storing, *self.finished)}
            firsts = [job for key, job in doubted.items() if key not in self.asked and key not in unsettled]
            questions = list(settling_frames(firsts, self.extension))
            self.frame_count += len(questions)
            self.asked.update({job.group_key: (self.frame_count, True) for job in firsts})
            frames += questions
        return frames

    def confirm(self, answer: consuming.ConsumeSettled) -> set[Job]:
        with self.lock:
            late = super().confirm(answer)
            named = (range(one.first_delivery_id, last_id(one) + 1) for one in answer.exceptions)
            if ended := [id for ids in named for id in ids if id in self.held and not self.held[id].began_at]:
                self.lose(ended)
            for key, (frame, counts) in list(self.asked.items()):
                if frame <= answer.through_settlement:
                    del self.asked[key]
                    if counts:
                        del self.doubted[key]
                    else:
                        self.ring()
            self.forget_old_doubts()
            if self.finished and not self.is_rung:  # they may have waited for this answer
                self.ring()
            return late

    def forget_old_doubts(self) -> None:
        """Of keys that have gone on at another consumer, or have no more messages."""
        before = monotonic() - DOUBTED_FOR_S
        if old := set(takewhile(lambda key: self.doubted[key] < before, self.doubted)):
            for key in old.difference(self.asked, (job.group_key for job in self.waiting)):
                del self.doubted[key]

    def open_stream(self, is_resumed: bool) -> None:
        with self.lock:
            super().open_stream(is_resumed)
            self.doubted = dict.fromkeys(self.doubted, monotonic())  # their settlements may come only now
            self.asked.clear()
