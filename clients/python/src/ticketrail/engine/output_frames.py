"""Small results and tracebacks, which travel on the consumer's stream."""

from collections import deque
from collections.abc import Callable
from itertools import takewhile

from ticketrail.engine.job import SETTLED_PER_FRAME_MAX, Job
from ticketrail.v1 import consumer_service_pb2 as consuming

SMALL_OUTPUT_BYTES_MAX = 16 << 10  # a cluster that is short of memory or disk space refuses larger results
IN_FLIGHT_BYTES = 256 << 10  # further outputs wait: a node keeps them in the memory that all settlements share


class OutputFrames:
    """Sends outputs in frames, and leaves each to `call` that no frame can store. Its caller has the leases' lock."""

    def __init__(self, call: Callable[[Job], None]) -> None:
        self.call = call
        self.are_taken = False  # by the node of the current stream
        self.waiting: deque[tuple[Job, int]] = deque()  # with the size of the output
        self.sent: dict[tuple[int, int], tuple[Job, int]] = {}  # by the number of the frame and the id in it
        self.sent_bytes = 0

    def add(self, job: Job) -> None:
        if self.are_taken and (size := size_in_frame(job)) is not None:
            self.waiting.append((job, size))
        else:
            self.call(job)

    def frames(self, frame_count: int) -> list[consuming.ConsumeRequest]:
        """The frames to send now, after so many settlement frames."""
        frames: list[consuming.ConsumeRequest] = []
        while self.waiting and self.sent_bytes < IN_FLIGHT_BYTES:
            job, size = self.waiting.popleft()
            if not (job.id and job.output):  # a frame takes no receipts
                self.call(job)
                continue
            if not frames or len(frames[-1].outputs.outputs) == SETTLED_PER_FRAME_MAX:
                frames.append(consuming.ConsumeRequest())
            frames[-1].outputs.outputs.add(
                settlement=consuming.SettleRange(first_delivery_id=job.id, **job.settlement.fields()),
                result=job.output.result.body,
                content_type=job.output.result.content_type,
                traceback=job.output.traceback,
            )
            self.sent[frame_count + len(frames), job.id] = job, size
            self.sent_bytes += size
        return frames

    def call_instead(self, exception: consuming.SettleException) -> bool:
        """Whether the exception is about an output. Its call meets the same obstacle, and deals with it."""
        if is_output := (key := (exception.settlement, exception.first_delivery_id)) in self.sent:
            self.call(self.forget(key))
        return is_output

    def take_stored(self, through_settlement: int) -> dict[int, Job]:
        """The jobs that an answer confirms, by the ids that their frames had. Its exceptions must come first."""
        keys = list(takewhile(lambda key: key[0] <= through_settlement, self.sent))
        return {key[1]: self.forget(key) for key in keys}

    def forget(self, key: tuple[int, int]) -> Job:
        job, size = self.sent.pop(key)
        self.sent_bytes -= size
        return job

    def end_stream(self) -> None:
        """An unanswered output may be stored already. Then its call changes nothing."""
        for key in list(self.sent):
            self.call(self.forget(key))
        while self.waiting:
            self.call(self.waiting.popleft()[0])


def size_in_frame(job: Job) -> int | None:
    """None if the job's output needs a call."""
    if job.output and job.output.HasField("result"):
        size = len(job.output.result.body)
    elif job.output and job.output.traceback and not job.message._report:  # its progress must be stored first
        size = len(job.output.traceback.encode())
    else:
        return None
    return size if size <= SMALL_OUTPUT_BYTES_MAX else None
