"""Named producers: the cluster remembers how far each has come, so nothing that it sends again is stored twice."""

from __future__ import annotations

import asyncio
import functools
import threading
import time
from collections.abc import Callable, Coroutine, Generator, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Concatenate, Literal, ParamSpec, TypeAlias

import grpc

from ticketrail import arguments
from ticketrail.arguments import Seconds
from ticketrail.bodies import Body, MessageOptions
from ticketrail.client import Client, Line, Pause, Plan
from ticketrail.drivers import awaited, blocking, run, run_async
from ticketrail.errors import Error, Unavailable, error_of, said
from ticketrail.hints import check_choice
from ticketrail.progress import Progress
from ticketrail.publishing import Confirm, for_exchange, for_queue, in_batches
from ticketrail.v1 import publisher_service_pb2 as protos
from ticketrail.v1.publisher_service_pb2 import PublishItem, PublishResult

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

P = ParamSpec("P")
Expected: TypeAlias = Literal["new", "known"] | None
EXPECTATIONS = {"new": protos.PRODUCER_EXPECTATION_NEW, "known": protos.PRODUCER_EXPECTATION_KNOWN}
TURN_POLL_S = 0.001
UNFINISHED_MAX = 256


@dataclass(eq=False)
class Unfinished:
    """A publish that failed or was cancelled."""

    items: list[PublishItem]
    results: list[PublishResult]
    left_at: int  # the last sequence that was confirmed then
    is_overtaken: bool = False  # a later publish found the next sequence taken, perhaps by this one


class Sequences(Client):
    """What `Producer` and `AsyncProducer` share."""

    def __init__(self, line: Line, name: str, expected: Expected, timeout: Seconds | None) -> None:
        self.name = arguments.name("name", name)
        self._line, self._timeout = line, timeout
        self._opening = protos.OpenProducerRequest(name=name)
        if expected is not None:
            check_choice("expected", expected, EXPECTATIONS)
            self._opening.expected = EXPECTATIONS[expected]
        self._id = b""
        self._opened: Progress | None = None
        self._unfinished: list[Unfinished] = []

    @property
    def last_sequence(self) -> int:
        """The sequence of the last message that is confirmed, also in an earlier run. 0 for a new producer."""
        return self._state().last_sequence

    def __repr__(self) -> str:
        where = f"at sequence {self.last_sequence}" if self._opened else "not open"
        return f"<{type(self).__name__} {self.name!r}, {where}>"

    def _state(self) -> Progress:
        if self._opened is None:
            raise RuntimeError(f"the producer `{self.name}` is not open: use `async with`, or await it")
        return self._opened

    def _open(self) -> Plan[None]:
        if self._opened is None:
            end = self._line.end(self._timeout)
            opened = yield from self._line.call(self._opening, protos.OpenProducerResponse, end)
            self._id, self._opened = opened.producer_id, Progress(opened.epoch, opened.last_sequence)

    def _send(self, items: list[PublishItem], sequence: int | None, timeout: Seconds | None) -> Plan[Confirm]:
        state, end = self._state(), self._line.end(timeout)
        first = 0 if sequence is None else arguments.whole("sequence", sequence, 1, arguments.UINT64_MAX)
        try:
            while not state.try_lock():
                if time.monotonic() >= end:
                    text = f"nothing was sent: a fork of this program still waits for its publish by `{self.name}`"
                    raise Unavailable(text, grpc.StatusCode.DEADLINE_EXCEEDED)
                yield Pause(TURN_POLL_S)
            yield from self._reopen_if_due(end)
            if first:
                return (yield from in_batches(items, lambda before, batch: self._store(first + before, batch, end), []))
            return (yield from self._append_all(items, end))
        finally:
            state.unlock()

    def _append_all(self, items: list[PublishItem], end: float) -> Plan[Confirm]:
        """A publish that repeats an unfinished one continues it."""
        self._unfinished = [one for one in self._unfinished if one.is_overtaken or one.left_at == self.last_sequence]
        own = next((one for one in self._unfinished if one.items == items), Unfinished(items, [], 0))
        self._unfinished = [one for one in self._unfinished if one is not own]

        def store(_: int, batch: list[PublishItem]) -> Plan[Sequence[PublishResult]]:
            own.is_overtaken &= own.left_at < self.last_sequence  # a restore may have taken it back
            stored = (yield from self._try_after(own.left_at, batch, end)) if own.is_overtaken else None
            own.is_overtaken = False
            return stored or (yield from self._append(batch, end))

        try:
            return (yield from in_batches(items, store, own.results))
        except BaseException:
            if not own.is_overtaken:
                own.left_at = self.last_sequence
            # An outage fails many publishes, and the first is the one most likely stored.
            if len(self._unfinished) >= UNFINISHED_MAX:
                self._unfinished.pop(0 if self._unfinished[0].is_overtaken else -1)
            self._unfinished.append(own)
            raise

    def _append(self, batch: list[PublishItem], end: float) -> Plan[Sequence[PublishResult]]:
        """Stores a batch under the next free sequences. A publish with an unknown outcome may have used some."""
        while not (results := (yield from self._try_after(self.last_sequence, batch, end))):
            for one in self._unfinished:
                one.is_overtaken |= one.left_at == self.last_sequence
            self._state().set(0, self.last_sequence)
            yield from self._reopen_if_due(end)
        return results

    def _try_after(self, known: int, batch: list[PublishItem], end: float) -> Plan[Sequence[PublishResult]]:
        """Stores a batch behind a sequence, or finds it there. No results if other messages have that place."""
        try:
            results = yield from self._store(known + 1, batch, end)
        except Error as error:
            if error.reason == "OUT_OF_SEQUENCE":
                missing, last = int(said(error, "ticketrail-expected-sequence")), self.last_sequence
                self._state().set(self._state().epoch, missing - 1)
                what = f"the cluster lacks messages {missing} to {last} of `{self.name}`, as after a restore"
                raise error_of(error, f"{what}; this publish is refused, and the next gets {missing}") from None
            if error.reason != "SEQUENCE_REUSED":
                raise
            return []
        # The cluster cannot compare what it has forgotten. It would still know the batch that it stored last.
        return results if results[-1].message_id or not results[-1].duplicate else []

    def _reopen_if_due(self, end: float) -> Plan[None]:
        """Due only after the cluster has accepted our epoch, so a fenced producer does not take its name back."""
        if not self._state().epoch:
            request = protos.OpenProducerRequest(name=self.name, expected=EXPECTATIONS["known"])
            opened = yield from self._line.call(request, protos.OpenProducerResponse, end)
            self._state().set(opened.epoch, opened.last_sequence)

    def _store(self, first: int, batch: list[PublishItem], end: float) -> Plan[Sequence[PublishResult]]:
        state = self._state()
        at = protos.ProducerSequence(producer_id=self._id, epoch=state.epoch, first_sequence=first)
        request = protos.PublishRequest(producer=at, items=batch)
        response = yield from self._line.call(request, protos.PublishResponse, end)
        state.set(state.epoch, max(state.last_sequence, first + len(batch) - 1))
        return response.results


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
            it is the next free one. Give it if a second run sends the same messages again.

    Raises:
        ProducerFenced: Another program has opened this producer since.
        Unavailable: The cluster did not confirm in time, and may have stored the messages. Publish the same again
            soon, and they are stored once. Any other publish is stored, too. The same holds for a cancelled task.
        Error: With the `reason` SEQUENCE_REUSED, the given `sequence` was stored with another message. With
            OUT_OF_SEQUENCE, it leaves a gap, or the cluster was restored and lacks messages that it had confirmed.
    """
    return (yield from self._send(for_queue(queue, bodies, options, self._line.encoder), sequence, timeout))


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
    items = for_exchange(exchange, key, mandatory, bodies, options, self._line.encoder)
    return (yield from self._send(items, sequence, timeout))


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
    Forks take turns, too. Each call returns only when it is confirmed, so nothing is left to flush or close. Without a
    `sequence`, a repeated publish is recognized within the producer's next 1,024 messages, unless a fork has published
    first. After a restore, such a publish fails once with OUT_OF_SEQUENCE and names the missing messages. Reopen a
    producer that was opened after the backup.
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
