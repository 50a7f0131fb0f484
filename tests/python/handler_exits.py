"""A worker for tests/tests/processes/handler_exits/python.rs: `handler_exits.py WAY QUEUE HANDLER`."""

import asyncio
import os
import signal
import sys
import threading
import time
from collections.abc import AsyncIterator, Iterator
from typing import NoReturn

import ticketrail as tr

both_run = threading.Barrier(2)
first_time = iter([True])


class Hopeless(tr.Reject):
    """A program's own kind of rejection."""


def evaluates(delivery: tr.Delivery) -> object:
    """Each body is an expression, so that the test has what a handler does beside what must come of it."""
    os.write(1, b"began %d\n" % delivery.offset)  # in one piece, whatever other threads write
    return eval(delivery.message.body)


async def awaits(_: tr.Delivery) -> None:
    await asyncio.sleep(0)


def yields(_: tr.Delivery) -> Iterator[None]:
    yield


async def awaits_and_yields(_: tr.Delivery) -> AsyncIterator[None]:
    yield


def throw(error: BaseException) -> NoReturn:
    raise error


def stopping() -> None:
    """Waits until the worker has heard Ctrl-C: it leaves the second one to the system."""
    while signal.getsignal(signal.SIGINT) is not signal.SIG_DFL:
        time.sleep(0.01)


if __name__ == "__main__":
    way, queue, handler = sys.argv[1], sys.argv[2], globals()[sys.argv[3]]
    if way == "function":
        tr.work(queue, handler, threads=4)
    else:
        tr.Cluster().work(queue, lambda message: handler(message.delivery), threads=4).run()
