"""Ctrl-C and SIGTERM for a worker, but not for the processes that its handlers fork.

A forked child inherits the worker's way of stopping gently. `multiprocessing.Pool` ends its children by SIGTERM, and
would wait forever for one that takes it gently.
"""

import logging
import os
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache
from typing import Any

log = logging.getLogger("ticketrail")

STOPS = (signal.SIGINT, signal.SIGTERM)

replaced: dict[int, Any] = {}  # the handlers that the program had
stops: list[Callable[[], None]] = []  # one event loop may run several workers
forking = threading.local()


@contextmanager
def handled_by(stop: Callable[[], None]) -> Iterator[None]:
    """Calls `stop` at the first signal. It must take no lock: it interrupts the main thread anywhere."""
    if threading.current_thread() is not threading.main_thread():
        raise ValueError("only the main thread gets signals: in another one, use `start()` and `stop()` of a worker")
    stops.append(stop)
    if not replaced:
        replaced.update({number: signal.signal(number, on_signal) for number in STOPS})
    try:
        yield
    finally:
        if stop in stops:  # not in a forked child
            stops.remove(stop)
        if not stops:
            restore()


def on_signal(number: int, _: object) -> None:
    """The second one does not wait. Process 1 of a container would not get it without a handler."""
    for stop in stops:
        stop()
    signal.signal(number, end_at_once if os.getpid() == 1 else signal.SIG_DFL)


def end_at_once(number: int, _: object) -> None:
    os._exit(128 + number)


def restore() -> None:
    stops.clear()
    while replaced:
        number, handler = replaced.popitem()
        signal.signal(number, signal.SIG_DFL if handler is None else handler)  # None: it was not set from Python


def hold_back() -> None:
    """A signal for the child waits until that has the program's handlers again."""
    forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, STOPS)


def let_through() -> None:
    signal.pthread_sigmask(signal.SIG_SETMASK, forking.mask)


def in_parent() -> None:
    let_through()
    if replaced and os.environ.get("GRPC_ENABLE_FORK_SUPPORT") not in ("0", "false"):
        warn_once()


@cache
def warn_once() -> None:
    log.warning('a fork beside the threads of gRPC may hang or crash: use multiprocessing.get_context("spawn")')


def in_child() -> None:
    restore()
    let_through()


if hasattr(os, "register_at_fork"):  # Windows has no fork
    os.register_at_fork(before=hold_back, after_in_parent=in_parent, after_in_child=in_child)
