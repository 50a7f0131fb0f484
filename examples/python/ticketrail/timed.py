"""Gives each call of a handler a longest time."""

import threading
from collections.abc import Callable
from concurrent.futures import Future, wait
from queue import SimpleQueue
from typing import Any

HUNG_MAX = 100


class TooManyHang(TimeoutError):
    """So many handlers hang that only a new process helps."""


class Timed:
    """Calls a handler in another thread, and raises a TimeoutError when it has not returned in time.

    Each calling thread keeps one such thread, so a `threading.local` of the handler lasts from message to message.
    They are daemons: one that hangs does not keep the program from ending.
    """

    def __init__(self, handler: Callable[[Any], object], seconds: float) -> None:
        if not 0 < seconds <= threading.TIMEOUT_MAX:
            raise ValueError(f"`job_timeout` is {seconds}: give seconds above 0, or None for no limit")
        self.handler, self.seconds = handler, seconds
        self.own = threading.local()
        self.hung: set[Future] = set()

    def __call__(self, delivery: Any) -> object:
        if not hasattr(self.own, "jobs"):
            self.own.jobs = SimpleQueue()
            threading.Thread(target=self.run, args=(self.own.jobs,), daemon=True).start()
        result: Future = Future()
        self.own.jobs.put((delivery, result))
        if wait([result], self.seconds).done:
            return result.result()
        self.own.jobs.put(None)
        del self.own.jobs
        self.hung.add(result)
        result.add_done_callback(self.hung.discard)
        if len(self.hung) >= HUNG_MAX:
            raise TooManyHang(f"{HUNG_MAX} handlers still run after their `job_timeout`: start the program again")
        raise TimeoutError(f"the handler still runs after its `job_timeout` of {self.seconds} s")

    def run(self, jobs: SimpleQueue) -> None:
        for delivery, result in iter(jobs.get, None):
            try:
                result.set_result(self.handler(delivery))
            except BaseException as error:
                result.set_exception(error)
