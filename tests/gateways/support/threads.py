"""The threads of a workload, and waits that end with the first error of any of them."""

import threading
from collections.abc import Callable

from support.waiting import wait_for

STALL_MAX_S = 120


class Threads:
    """Runs inside a `with`, whose end stops all threads. Its waits also end with an error of those `beside` it."""

    def __init__(self, beside: "Threads | None" = None) -> None:
        self._stopping = threading.Event()
        self._threads: list[threading.Thread] = []
        self._errors: list[Exception] = beside._errors if beside else []

    def __enter__(self) -> "Threads":
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        self.stop()
        if kind is None:
            self._raise_error()

    def repeat(self, step: Callable[[], object]) -> None:
        """Starts a thread that calls `step` again and again."""

        def run() -> None:
            try:
                while not self._stopping.is_set():
                    step()
            except Exception as error:
                self._errors.append(error)

        self._threads.append(threading.Thread(target=run, daemon=True))
        self._threads[-1].start()

    def until(self, condition: Callable[[], bool]) -> None:
        def has_come() -> bool:
            self._raise_error()
            return condition()

        wait_for(has_come, within=STALL_MAX_S)

    def stop(self) -> None:
        """Each thread finishes its step."""
        self._stopping.set()
        for thread in self._threads:
            thread.join(STALL_MAX_S)
            assert not thread.is_alive(), "a step does not end"

    def _raise_error(self) -> None:
        if self._errors:
            raise self._errors[0]
