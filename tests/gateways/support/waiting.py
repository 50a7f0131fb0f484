"""Waits for a condition, a message or a refusal."""

import contextlib
import time
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

import pika
import pytest
from pika.adapters.blocking_connection import BlockingChannel
from pika.exceptions import ChannelClosedByBroker, ConnectionClosedByBroker

PATIENCE_S = 30  # for a machine under load; no test that passes waits for it
POLL_S = 0.01

T = TypeVar("T")


def wait_for(condition: Callable[[], T | None], *connections: pika.BlockingConnection, within: float = PATIENCE_S) -> T:
    """The first true result of `condition`. The callbacks of the connections run meanwhile."""
    __tracebackhide__ = True
    began = time.monotonic()
    while not (result := condition()):
        waited = time.monotonic() - began
        assert waited < within, f"the condition is still false after {within} s"
        time.sleep(max(POLL_S, waited / 20))
        for connection in connections:
            connection.process_data_events()
    return result


def get(channel: BlockingChannel, queue: str, auto_ack: bool = True) -> tuple[Any, Any, Any]:
    """Repeats `basic.get` until it brings a method, properties and a body."""
    return wait_for(lambda: answer if (answer := channel.basic_get(queue, auto_ack))[0] else None)


def ready(channel: BlockingChannel, queue: str) -> int | None:
    """The number of ready messages, as a passive declare reports it."""
    return channel.queue_declare(queue, passive=True).method.message_count


@contextlib.contextmanager
def refused(code: int, *words: str) -> Iterator[None]:
    """Expects that the broker closes the channel or the connection with this code, and a text with these words."""
    with pytest.raises((ChannelClosedByBroker, ConnectionClosedByBroker)) as caught:
        yield
    closed_with, text = caught.value.args
    assert closed_with == code and all(word in text for word in words), caught.value
