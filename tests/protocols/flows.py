"""A publisher and a worker for each protocol, which go on through outages and remember what they saw."""

import contextlib
import itertools
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from typing import ClassVar, NamedTuple

import rdkafka
from adapters import Access, Client
from adapters.amqp import Amqp
from adapters.amqp1 import Amqp1
from adapters.grpc import Grpc
from adapters.kafka import Kafka
from adapters.openwire import OpenWire
from adapters.redis import Redis
from adapters.sqs import Sqs
from adapters.stomp import Stomp
from confluent_kafka import KafkaException
from support.threads import Threads

PACE_S = 0.05
# The worker leaves this many messages waiting, so that every procedure and the backup have some to keep.
BACKLOG = 5
# The publisher waits for a worker that is this much further behind.
LEAD_MAX = 20


class RedisGroup(Redis):
    """A stream with a group, since a pop whose answer is lost loses its element."""

    def declare(self):
        self.redis.xgroup_create(self.queue, "billing", mkstream=True)

    def publish(self, body):
        self.redis.xadd(self.queue, {"body": body})

    def take(self):
        # Pending entries come first: the answer to an earlier read may have been lost.
        for after in "0", ">":
            if body := self._first(self.redis.xreadgroup("billing", "worker", {self.queue: after}, 1)):
                return body
        return None

    def finish(self):
        self.redis.xack(self.queue, "billing", self.entry_id)

    def _first(self, answer):
        entries = dict(answer or {}).get(self.queue)
        if not entries:
            return None
        self.entry_id, fields = entries[0]
        return fields["body"]


class RedisReader(RedisGroup):
    """It has no group, and keeps the id of its last entry through a restore."""

    right_to_receive = "peek"
    last_ids: ClassVar[dict[str, str]] = {}

    def take(self):
        return self._first(self.redis.xread({self.queue: self.last_ids.get(self.queue, "0")}, 1, block=500))

    def finish(self):
        self.last_ids[self.queue] = self.entry_id


class KafkaMember(Kafka):
    """One member of a group. It is never restarted, so after a restore it is ahead of its topic."""

    member = None

    def take(self):
        if self.member is None:
            own = {"enable.auto.commit": False, "session.timeout.ms": 10_000, "heartbeat.interval.ms": 1000}
            self.member = self.opened.enter_context(rdkafka.consumer(self.node, self.queue, self._settings() | own))
            self.member.subscribe([self.queue])
        self.record = self.member.poll(0.5)
        if self.record is None:
            return None
        if self.record.error():
            # If its coordinator was away, the library asks for its offsets again only after a rebalance.
            self.member.unsubscribe()
            self.member.subscribe([self.queue])
            raise KafkaException(self.record.error())
        return self.record.value().decode()

    def finish(self):
        for partition in self.member.commit(message=self.record, asynchronous=False):
            if partition.error:
                raise KafkaException(partition.error)


KINDS: list[type[Client]] = [Grpc, Amqp, RedisGroup, RedisReader, Sqs, KafkaMember, OpenWire, Stomp, Amqp1]


class Program:
    """A client that turns to the next node after an error. Kafka's library does that by itself."""

    def __init__(self, kind: type[Client], accesses: Sequence[Access], queue: str) -> None:
        self._kind, self._accesses, self._queue = kind, itertools.cycle(accesses), queue
        self._client: Client | None = None
        self.last_error: Exception | None = None

    def attempt(self, call: Callable[[Client], object]) -> bool:
        try:
            if self._client is None:
                self._client = self._kind(next(self._accesses), self._queue)
            call(self._client)
        except (*self._kind.errors, OSError) as error:
            self.last_error = error
            if self._kind is not KafkaMember:
                self.close()
            return False
        return True

    def close(self) -> None:
        client, self._client = self._client, None
        if client is not None:
            client.close()


class Moment(NamedTuple):
    confirmed: int
    received: set[int]
    finished: set[int]


class Flow:
    """The publisher sends 0, 1, 2 and so on. It repeats each number until that is confirmed."""

    def __init__(self, kind: type[Client], queue: str, publishers: Sequence[Access], workers: Sequence[Access]) -> None:
        self.kind = kind
        self.publisher, self.worker = Program(kind, publishers, queue), Program(kind, workers, queue)
        self.backlog = BACKLOG
        self.publishing = threading.Lock()
        self.confirmed = 0
        self.repeated: set[int] = set()
        """These may be stored twice."""
        self.first = 0
        self.received: set[int] = set()
        self.finished: set[int] = set()
        """The last three begin anew at a restore."""

    def __repr__(self) -> str:
        errors = f"{self.publisher.last_error!r} and {self.worker.last_error!r}"
        return f"{self.kind.__name__}: {self.confirmed} confirmed, missing {self.missing()}, last errors {errors}"

    def missing(self) -> list[int]:
        return sorted(set(range(self.first, self.confirmed)) - self.received)

    def now(self) -> Moment:
        return Moment(self.confirmed, set(self.received), set(self.finished))

    def is_past(self, number: int) -> bool:
        """Whether the worker has finished a later message, and has missed none up to this one."""
        return max(self.now().finished, default=-1) > number and all(one > number for one in self.missing())

    def begin_anew(self) -> None:
        self.first, self.received, self.finished = self.confirmed, set(), set()

    def publish(self) -> None:
        time.sleep(PACE_S)
        with self.publishing:
            if len(self.missing()) > self.backlog + LEAD_MAX:
                return
            if self.publisher.attempt(lambda client: client.publish(str(self.confirmed))):
                self.confirmed += 1
            else:
                self.repeated.add(self.confirmed)

    def work(self) -> None:
        if len(self.missing()) <= self.backlog or not self.worker.attempt(self._work_on_one):
            time.sleep(PACE_S)

    def _work_on_one(self, client: Client) -> None:
        if (body := client.take()) is not None:
            # An ack that outlasts the old cluster still belongs to it.
            finished = self.finished
            self.received.add(int(body))
            client.finish()
            finished.add(int(body))


class Traffic(contextlib.AbstractContextManager["Traffic"]):
    """All flows run inside its `with`."""

    def __init__(self, flows: Sequence[Flow]) -> None:
        self.flows, self._owned = flows, contextlib.ExitStack()
        for flow in flows:
            self._owned.callback(flow.publisher.close)
            self._owned.callback(flow.worker.close)
        self._threads = self._owned.enter_context(Threads())
        for flow in flows:
            self._threads.repeat(flow.publish)
            self._threads.repeat(flow.work)

    def __exit__(self, *error) -> None:
        self._owned.__exit__(*error)

    def wait_for_progress(self) -> None:
        """Every publisher and worker handles a new message, and no worker has missed an older one."""
        marks = {flow: flow.confirmed for flow in self.flows}
        self._until(lambda flow: flow.is_past(marks[flow]))

    @contextlib.contextmanager
    def drained(self) -> Iterator[None]:
        """Holds the publishers, and lets the workers receive all that was confirmed. They are then idle."""
        with contextlib.ExitStack() as held:
            for flow in self.flows:
                held.enter_context(flow.publishing)
                flow.backlog = 0
            self._until(lambda flow: not flow.missing())
            yield

    def release_workers(self) -> None:
        """Waits until each flow has the larger backlog that it was given, and lets its worker begin on it."""
        self._until(lambda flow: flow.confirmed - flow.first > flow.backlog)
        for flow in self.flows:
            flow.backlog = BACKLOG

    def _until(self, condition: Callable[[Flow], bool]) -> None:
        try:
            self._threads.until(lambda: all(map(condition, self.flows)))
        except AssertionError as error:
            raise AssertionError("\n".join(repr(flow) for flow in self.flows if not condition(flow))) from error
