"""What the tests ask of a protocol."""

import abc
import contextlib
import itertools
from pathlib import Path
from typing import ClassVar, NamedTuple

from support import PATIENCE_S, Node

BATCH_MAX = 4
WAIT_S = 20
NUMBERS = itertools.count(1)


def new_name(prefix: str = "jobs") -> str:
    return f"{prefix}-{next(NUMBERS)}"


class Access(NamedTuple):
    """Where and how a client connects."""

    node: Node
    port: int = 0  # of a relay in front of the node
    ca: Path | None = None  # for TLS
    user: str = ""
    token: str = ""
    timeout_s: float = PATIENCE_S


class Client(contextlib.AbstractContextManager["Client"]):
    """A real client of one queue. Each call is sent once, and waits for its answer."""

    name: ClassVar[str]
    listed_as: ClassVar[str]
    """Its protocol in the metrics and the list of clients; by default its name."""
    proxy_setting: ClassVar[str]
    publish_method: ClassVar[str]
    receive_method: ClassVar[str]
    """As in the metrics of calls."""
    program: ClassVar[str]
    """A part of the name that the list of clients shows."""

    errors: ClassVar[tuple[type[Exception], ...]]
    """What it raises for a refusal or a broken connection."""
    at_full_quota: ClassVar[str]
    at_short_disk: ClassVar[str]
    without_right: ClassVar[str]
    without_tls: ClassVar[str]
    """Patterns for the `repr` of those errors."""

    right_to_receive: ClassVar[str] = "consume"
    exchange: ClassVar[str] = ""
    """It publishes there, if not to its queue."""
    may_store_what_it_gave_up: ClassVar[bool] = False
    """A publish waits for room, and the node tries it again and again."""
    creates_streams: ClassVar[bool] = False
    """Its `declare` creates a stream, and fails if the name is taken."""
    stops_waiting_without_its_right: ClassVar[bool] = True
    may_hide_its_last_confirm: ClassVar[bool] = False
    may_pause_reading_for_ever: ClassVar[bool] = False
    answers_in_one_piece: ClassVar[bool] = True
    """The node reads all messages of an answer before it writes the first."""
    is_multiplexed: ClassVar[bool] = False
    """A stall or a revoked login ends only its own call, and the connection stays."""

    def __init_subclass__(cls) -> None:
        cls.listed_as = getattr(cls, "listed_as", cls.name)

    def __init__(self, access: Access, queue: str) -> None:
        self.access, self.node, self.queue = access, access.node, queue
        self.port = access.port or self.port_of(access.node)

    def __exit__(self, *_: object) -> None:
        self.close()

    @classmethod
    def on_one_connection(cls) -> type["Client"]:
        """An adapter that has one connection, to the port that it is given."""
        return cls

    @classmethod
    def with_long_leases(cls) -> type["Client"]:
        """An adapter whose `receive` keeps its messages however slow the node is."""
        return cls

    @classmethod
    def create(cls, access: Access) -> str:
        """Returns the name of a new queue that this node serves. It begins with the user's name."""
        with cls(access, new_name(access.user or "jobs")) as client:
            client.declare()
            return client.queue

    @classmethod
    def leave_audit_entry(cls, access: Access) -> None:
        cls.create(access)

    def is_waiting(self) -> bool:
        """Whether the node has the `receive` that another thread has called. No other client may be waiting."""
        return self.node.metric(f'calls_in_flight{{method="{self.receive_method}"}}') > 0

    @staticmethod
    @abc.abstractmethod
    def port_of(node: Node) -> int: ...

    @abc.abstractmethod
    def declare(self) -> None: ...

    @abc.abstractmethod
    def publish(self, body: str) -> None: ...

    @abc.abstractmethod
    def receive(self) -> list[str]:
        """Waits at least `WAIT_S` for new messages, as a worker does. They stay with this client."""

    @abc.abstractmethod
    def take(self) -> str:
        """The next message. Without `finish` it soon comes back."""

    @abc.abstractmethod
    def finish(self) -> None:
        """Acknowledges, deletes or commits the message that was taken."""

    @abc.abstractmethod
    def remaining(self) -> list[str]:
        """All that a new worker would get. It may use them up."""

    @abc.abstractmethod
    def close(self) -> None: ...
