"""A worker for tests/tests/processes/python/container.rs: `container.py WAY QUEUE`."""

import asyncio
import os
import signal
import sys
import time
from pathlib import Path
from typing import Any
from unittest.mock import patch

import ticketrail

GO_ON = Path("go-on")
set_handler = signal.signal


def say(*words: object) -> None:
    os.write(1, " ".join(map(str, words)).encode() + b"\n")  # in one piece, whatever other threads write


def set_telling_handler(number: int, handler: Any) -> Any:
    """So that the test knows when the worker has had a signal."""

    def tell(*arguments: object) -> None:
        handler(*arguments)
        say("heard", number)

    return set_handler(number, tell if callable(handler) and number == signal.SIGTERM else handler)


def handle(body: bytes) -> None:
    say("began", body.decode())
    while not GO_ON.exists():
        time.sleep(0.01)
    say("ended", body.decode())


async def handle_async(message: ticketrail.ReceivedMessage) -> None:
    say("began", message.text())
    while not GO_ON.exists():
        await asyncio.sleep(0.01)
    say("ended", message.text())


async def tasks(queue: str) -> None:
    async with ticketrail.AsyncCluster() as cluster:
        await cluster.work(queue, handle_async, prefetch=2).run()


def main(way: str, queue: str) -> None:
    assert os.getpid() == 1
    say("process", os.readlink("/proc/self"))  # its id outside
    match way:
        case "threads":
            ticketrail.Cluster().work(queue, lambda message: handle(message.body), prefetch=2).run()
        case "tasks":
            asyncio.run(tasks(queue))
        case "function":
            ticketrail.work(queue, lambda delivery: handle(delivery.message.body))


if __name__ == "__main__":
    with patch("signal.signal", set_telling_handler):
        main(*sys.argv[1:])
