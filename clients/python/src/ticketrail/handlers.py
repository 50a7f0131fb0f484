"""What a handler is, and what it may raise."""

import inspect
from collections.abc import Awaitable, Callable, Mapping
from datetime import timedelta
from typing import TypeAlias, TypeVar

from ticketrail.arguments import YEAR_S, Seconds
from ticketrail.exclusive import ExclusiveQueue
from ticketrail.received import ReceivedMessage

Handler: TypeAlias = Callable[[ReceivedMessage], object]
AsyncHandler: TypeAlias = Callable[[ReceivedMessage], Awaitable[object]]

Value = TypeVar("Value")
# The keys of a Mapping are invariant, so a `dict[str, ...]` needs a member of its own.
ByQueue: TypeAlias = Mapping[str, Value] | Mapping[ExclusiveQueue, Value] | Mapping[str | ExclusiveQueue, Value]
Queues: TypeAlias = str | ExclusiveQueue | ByQueue[Handler]
AsyncQueues: TypeAlias = str | ExclusiveQueue | ByQueue[AsyncHandler]

NOT_RUN = (
    "a handler with `async def` or `yield` does nothing when it is called: "
    "write a plain function, or give an `async def` to `AsyncCluster.work`"
)
NOT_AWAITED = "a handler with `yield`, or one that returns a coroutine, has not done its work: `await` the work in it"


class Reject(Exception):
    """Raised by a handler: the message has failed permanently, and becomes a dead letter.

    It is dropped where the queue has no dead-letter queue, unless `on_reject` parks it. The worker logs its id.
    """


class NotNow(Exception):
    """Raised by a handler to postpone the message by some seconds, up to a year. It does not count as a failure."""

    def __init__(self, seconds: Seconds = 0) -> None:
        length_s = seconds.total_seconds() if isinstance(seconds, timedelta) else seconds
        super().__init__(f"again in {length_s} s")
        # A longer delay would be refused, and the message would stay leased.
        self.delay = timedelta(seconds=min(max(length_s, 0), YEAR_S))


def check_handler(queue: str, handler: object, is_async: bool) -> None:
    """Refuses a handler that cannot run, or would have its messages acknowledged without having run."""
    if not callable(handler):
        raise TypeError(
            f"the handler of `{queue}` is of type {type(handler).__name__}: give a function, do not call it"
        )
    has_yield = inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler)
    if has_yield or (inspect.iscoroutinefunction(handler) and not is_async):
        raise TypeError(NOT_AWAITED if is_async else NOT_RUN)
    if not takes_one_argument(handler):
        raise TypeError(f"the handler of `{queue}` must take one argument, the message: `def handle(message)`")


def takes_one_argument(handler: Callable[..., object]) -> bool:
    """A callback of pika takes four, and would use up the deliveries of every message."""
    try:
        signature = inspect.signature(handler, follow_wrapped=False)  # a decorator may supply arguments
    except (TypeError, ValueError):
        return True  # some functions in C do not tell
    try:
        signature.bind(None)
    except TypeError:
        return False
    return True


def check_result(result: object, is_async: bool) -> None:
    """The same, for a handler behind a decorator or a lambda. Any other result passes."""
    if inspect.isawaitable(result) or inspect.isgenerator(result) or inspect.isasyncgen(result):
        if inspect.iscoroutine(result):
            result.close()  # else Python warns of it, too
        raise TypeError(NOT_AWAITED if is_async else NOT_RUN)
