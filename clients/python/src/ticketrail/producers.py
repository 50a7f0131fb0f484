"""Named producers: the cluster remembers how far each has come, so nothing that it sends again is stored twice."""

from __future__ import annotations

import asyncio
import functools
import threading
from collections.abc import Callable, Coroutine, Generator
from typing import TYPE_CHECKING, Any, Concatenate, Literal, ParamSpec, TypeAlias

from ticketrail import arguments
from ticketrail.arguments import Seconds
from ticketrail.bodies import Body, MessageOptions
from ticketrail.client import Client, Line, Plan
from ticketrail.drivers import awaited, blocking, run, run_async
from ticketrail.errors import Error
from ticketrail.hints import check_choice
from ticketrail.publishing import Confirm, for_exchange, for_queue, send
from ticketrail.v1 import publisher_service_pb2 as protos

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

P = ParamSpec("P")
Expected: TypeAlias = Literal["new", "known"] | None
EXPECTATIONS = {"new": protos.PRODUCER_EXPECTATION_NEW, "known": protos.PRODUCER_EXPECTATION_KNOWN}


class Sequences(Client):
    """What `Producer` and `AsyncProducer` share."""

    def __init__(self, line: Line, name: str, expected: Expected, timeout: Seconds | None) -> None:
        self.name = arguments.name("name", name)
        self._line, self._timeout = line, timeout
        self._opening = protos.OpenProducerRequest(name=name)
        if expected is not None:
            check_choice("expected", expected, EXPECTATIONS)
            self._opening.expected = EXPECTATIONS[expected]
        self._opened: protos.OpenProducerResponse | None = None

    @property
    def last_sequence(self) -> int:
        """The sequence of the last message that is confirmed, also in an earlier run. 0 for a new producer."""
        return self._state().last_sequence

    def __repr__(self) -> str:
        where = f"at sequence {self.last_sequence}" if self._opened else "not open"
        return f"<{type(self).__name__} {self.name!r}, {where}>"

    def _state(self) -> protos.OpenProducerResponse:
        if self._opened is None:
            raise RuntimeError(f"the producer `{self.name}` is not open: use `async with`, or await it")
        return self._opened

    def _open(self) -> Plan[None]:
        if self._opened is None:
            end = self._line.end(self._timeout)
            self._opened = yield from self._line.call(self._opening, protos.OpenProducerResponse, end)

    def _send(self, items: list[protos.PublishItem], sequence: int | None, timeout: Seconds | None) -> Plan[Confirm]:
        state = self._state()
        first = state.last_sequence + 1
        if sequence is not None:
            first = arguments.whole("sequence", sequence, 1, arguments.UINT64_MAX)

        def identity(before: int) -> protos.PublishRequest:
            at = protos.ProducerSequence(
                producer_id=state.producer_id, epoch=state.epoch, first_sequence=first + before
            )
            return protos.PublishRequest(producer=at)

        def advance(stored: int) -> None:
            if stored:
                state.last_sequence = max(state.last_sequence, first + stored - 1)

        try:
            confirm = yield from send(self._line, items, identity, timeout)
        except Error as error:
            advance(error.stored)
            raise
        advance(len(items))
        return confirm


def publish(
    self: Sequences,
    queue: str,
    *bodies: Body,
    sequence: int | None = None,
    timeout: Seconds | None = None,
    **options: Unpack[MessageOptions],
) -> Plan[Confirm]:
    """Publishes like `Cluster.publish`, but a message whose sequence is stored already is not stored again.

    Args:
        sequence: The number of the first body; the others follow. Sequences count from 1, without a gap. By default
            it is `last_sequence + 1`. Give it if a second run sends the same messages again.

    Raises:
        ProducerFenced: Another program has opened this producer since.
        Unavailable: The cluster did not confirm in time. Publish the same again, or open the producer again to learn
            its `last_sequence`. The same holds after a task was cancelled.
        Error: With the `reason` SEQUENCE_REUSED, this sequence was stored with another message. With OUT_OF_SEQUENCE,
            it leaves a gap.
    """
    return (yield from self._send(for_queue(queue, bodies, options), sequence, timeout))


def publish_to_exchange(
    self: Sequences,
    exchange: str,
    *bodies: Body,
    key: str | None = None,
    mandatory: bool = True,
    sequence: int | None = None,
    timeout: Seconds | None = None,
    **options: Unpack[MessageOptions],
) -> Plan[Confirm]:
    """Publishes like `Cluster.publish_to_exchange`, with the `sequence` of this producer's `publish`."""
    return (yield from self._send(for_exchange(exchange, key, mandatory, bodies, options), sequence, timeout))


def in_turn(method: Callable[Concatenate[Producer, P], Confirm]) -> Callable[Concatenate[Producer, P], Confirm]:
    """Two threads must not take the same next sequence."""

    @functools.wraps(method)
    def locked(self: Producer, /, *arguments: P.args, **keywords: P.kwargs) -> Confirm:
        with self._lock:
            return method(self, *arguments, **keywords)

    return locked


def in_turn_async(
    method: Callable[Concatenate[AsyncProducer, P], Coroutine[Any, Any, Confirm]],
) -> Callable[Concatenate[AsyncProducer, P], Coroutine[Any, Any, Confirm]]:
    """Two tasks must not take the same next sequence."""

    @functools.wraps(method)
    async def locked(self: AsyncProducer, /, *arguments: P.args, **keywords: P.kwargs) -> Confirm:
        async with self._lock:
            return await method(self, *arguments, **keywords)

    return locked


class Producer(Sequences):
    """Publishes messages with numbers, each of which is stored once, however much later it is sent again.

    `Cluster.producer` opens one. Threads may share it: their calls take turns, and a `timeout` counts from the turn.
    Each call returns only when it is confirmed, so nothing is left to flush or close.
    """

    def __init__(self, line: Line, name: str, expected: Expected, timeout: Seconds | None) -> None:
        super().__init__(line, name, expected, timeout)
        self._lock = threading.Lock()
        run(self._open())

    publish = in_turn(blocking(publish))
    publish_to_exchange = in_turn(blocking(publish_to_exchange))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        pass


class AsyncProducer(Sequences):
    """The `Producer` of an `AsyncCluster`. `async with` opens it, and so does `await`."""

    def __init__(self, line: Line, name: str, expected: Expected, timeout: Seconds | None) -> None:
        super().__init__(line, name, expected, timeout)
        self._lock = asyncio.Lock()

    publish = in_turn_async(awaited(publish))
    publish_to_exchange = in_turn_async(awaited(publish_to_exchange))

    def __await__(self) -> Generator[Any, None, AsyncProducer]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> Self:
        async with self._lock:
            await run_async(self._open())
        return self

    async def __aexit__(self, *_: object) -> None:
        pass
