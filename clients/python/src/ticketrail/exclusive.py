"""A queue that exists only as long as its worker."""

import uuid
from collections.abc import Iterable

from ticketrail import arguments


class ExclusiveQueue:
    """A queue of one worker's own, for replies or for a copy of an exchange's messages. Give it to `work` as a queue.

    The worker creates it when it starts. The cluster deletes it, with its messages, when the worker ends or is away
    for more than 5 s. After such an outage the worker logs a warning, and creates and binds the queue again.

    Args:
        name: By default a random one.
        exchange: The exchange to bind it to.
        key: The key of the binding, or several.

    Example:
        with cluster.work(ticketrail.ExclusiveQueue(exchange="events", key="order.*"), show) as worker:
            worker.wait()
    """

    def __init__(self, name: str | None = None, *, exchange: str | None = None, key: str | Iterable[str] = "") -> None:
        self.name: str = f"exclusive.{uuid.uuid4().hex}" if name is None else arguments.name("name", name)
        self.exchange = None if exchange is None else arguments.name("exchange", exchange)
        self.keys = tuple(arguments.text("key", one) for one in ([key] if isinstance(key, str) else key))
        if key and exchange is None:
            raise ValueError("`key` is that of a binding: give the `exchange`, too")
        if not self.keys:
            raise ValueError("`key` is an empty list, so nothing would arrive: give at least one key")

    def __repr__(self) -> str:
        return f"ExclusiveQueue({self.name!r})"
