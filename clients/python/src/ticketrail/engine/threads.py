"""Runs a handler in threads."""

import threading
from queue import SimpleQueue

from ticketrail import tracing
from ticketrail.encoding import Encoder
from ticketrail.engine.failures import FailureLog
from ticketrail.engine.job import Job
from ticketrail.engine.leases import Leases
from ticketrail.engine.runner import CURRENT, Runner
from ticketrail.greenlets import new_queue
from ticketrail.handlers import Handler, check_result


class ThreadRunner(Runner):
    """Threads start as they are needed, and stay: a `threading.local` of the handler lasts from message to message.

    They are daemons, so one that hangs does not keep the program from ending.
    """

    def __init__(self, leases: Leases, failures: FailureLog, handler: Handler, encoder: Encoder | None) -> None:
        super().__init__(leases, failures, tracing.in_context(handler, is_async=False), encoder)
        self.bell: SimpleQueue[bool] = new_queue()  # wakes one thread, or ends it
        self.lock = threading.Lock()
        self.thread_count = 0  # without those whose job was abandoned

    def wake(self) -> None:
        if self.leases.is_stopping:
            return
        with self.lock:
            waiting, running = len(self.leases.waiting), len(self.leases.running)
            # A job that a thread is just taking neither waits nor runs, but it is held.
            needed = max(waiting + running, len(self.leases.held) - len(self.leases.finished))
            while self.thread_count < min(needed, self.concurrency):
                threading.Thread(target=self.run, name=f"ticketrail-{self.leases.queue}-handler", daemon=True).start()
                self.thread_count += 1
            for _ in range(min(waiting, self.thread_count) - self.bell.qsize()):
                self.bell.put(True)

    def abandon(self, job: Job) -> None:
        """Python cannot end a thread. It ends when the handler does, and another one takes its place."""
        with self.lock:
            self.thread_count -= 1
        self.wake()

    def close(self) -> None:
        for _ in range(self.thread_count):
            self.bell.put(False)

    def run(self) -> None:
        CURRENT.set(self)
        while self.work_off() and self.bell.get():
            pass

    def work_off(self) -> bool:
        """Handles jobs until none waits. False if this thread was replaced."""
        take, handler = self.leases.take, self.handler
        while job := take():
            try:
                if job.delivery.cancel_requested:
                    job.message.raise_if_cancelled()
                result = handler(job.message)
                if result is not None:
                    check_result(result, is_async=False)
            except BaseException as error:  # also `sys.exit()`: the work was not done
                is_in_time = self.fail(job, error)
            else:
                is_in_time = self.succeed(job, result)
            if not is_in_time:
                self.abandoned.discard(job)
                return False
        return True
