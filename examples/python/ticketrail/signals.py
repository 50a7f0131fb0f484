"""Ctrl-C and SIGTERM for a worker, but not for the processes that its handlers fork.

A forked child inherits the worker's way of stopping gently. `multiprocessing.Pool` ends its children by SIGTERM, and
would wait for ever for one that takes it gently.
"""

import os
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache
from typing import Any

from ticketrail.nodes import log

STOPS = (signal.SIGINT, signal.SIGTERM)

replaced: dict[int, Any] = {}  # the handlers that the program had
forking = threading.local()


@contextmanager
def handled_by(stop: Callable[[int, object], None]) -> Iterator[None]:
    """Only the main thread can call this."""
    replaced.update({number: signal.signal(number, stop) for number in STOPS})
    try:
        yield
    finally:
        restore()


def restore() -> None:
    while replaced:
        signal.signal(*replaced.popitem())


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
