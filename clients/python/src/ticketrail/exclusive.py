"""A queue that exists only as long as its worker."""

import itertools
from collections.abc import Iterable

from ticketrail import arguments

NUMBERS = itertools.count(1)


class ExclusiveQueue:
    """A queue private to one worker, for replies or for a copy of an exchange's messages. Give it to `work` as a queue.

    The worker creates it when it starts. The cluster deletes it, with its messages, when the worker ends or is
    disconnected for more than 5 s. After such an outage the worker logs a warning, and creates and binds the queue
    again.

    Args:
        name: By default the cluster chooses one, which needs only the permission `publish`. A name of your
            own needs the permissions `configure` and `consume`.
        exchange: The exchange to bind it to.
        key: The binding key, or several.

    Example:
        with cluster.work(ticketrail.ExclusiveQueue(exchange="events", key="order.*"), show) as worker:
            worker.wait()
    """

    def __init__(self, name: str | None = None, *, exchange: str | None = None, key: str | Iterable[str] = "") -> None:
        self._name = self._given_name = "" if name is None else arguments.name("name", name)
        self._label = self._name or f"exclusive queue {next(NUMBERS)}"  # tells it from the other queues of a worker
        self.exchange = None if exchange is None else arguments.name("exchange", exchange)
        self.keys = tuple(arguments.text("key", one) for one in ([key] if isinstance(key, str) else key))
        if key and exchange is None:
            raise ValueError("`key` is that of a binding: give the `exchange`, too")
        if not self.keys:
            raise ValueError("`key` is an empty list, so nothing would arrive: give at least one key")

    @property
    def name(self) -> str:
        """A name that the cluster chooses is known once the worker has started, and may change after an outage."""
        if not self._name:
            raise RuntimeError("the cluster has not named this queue yet: start its worker first, or give it a name")
        return self._name

    def __repr__(self) -> str:
        return f"ExclusiveQueue({self._name!r})" if self._name else "ExclusiveQueue()"
