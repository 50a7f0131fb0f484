"""The arguments of a worker, checked."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, TypedDict

from ticketrail import arguments
from ticketrail.arguments import Seconds
from ticketrail.exclusive import ExclusiveQueue
from ticketrail.handlers import ByQueue, check_handler
from ticketrail.hints import check_keywords, did_you_mean
from ticketrail.received import ReceivedMessage
from ticketrail.receiving import KEY_PREFETCH_MAX
from ticketrail.stored import title

THREADS_MAX = 1_000
TASKS_MAX = 65_000  # with what is fetched ahead it stays within PREFETCH_MAX
PREFETCH_MAX = 65_536


class WorkOptions(TypedDict, total=False):
    """The keywords that `Worker` and `AsyncWorker` have in common. `Worker` explains them."""

    group: str | Mapping[str, str] | None
    prefetch: int | ByQueue[int] | None
    key_prefetch: int | ByQueue[int] | None
    job_timeout: Seconds | None
    stop_timeout: Seconds | None
    outage_timeout: Seconds | None
    name: str


@dataclass(frozen=True)
class Assignment:
    """The work on one queue, or on one group of a stream."""

    queue: str
    group: str
    exclusive: ExclusiveQueue | None
    handler: Callable[[ReceivedMessage], Any]
    concurrency: int
    prefetch: int | None
    key_prefetch: int

    @property
    def title(self) -> str:
        return title(self.queue, self.group)


@dataclass(frozen=True)
class Plan:
    """The work of one worker. A time without a limit is `math.inf`."""

    assignments: list[Assignment]
    job_timeout_s: float
    stop_timeout_s: float
    outage_timeout_s: float
    name: str


def plan(queues: object, handler: object, concurrency: object, options: WorkOptions, is_async: bool) -> Plan:
    argument, most = ("concurrency", TASKS_MAX) if is_async else ("threads", THREADS_MAX)
    check_keywords("work", options, [argument, *WorkOptions.__annotations__])
    handlers = handlers_by_queue(queues, handler)
    names = [name_of(queue) for queue in handlers]
    if len(set(names)) < len(names):
        raise ValueError("`queues` names a queue twice: give each queue one handler")
    concurrencies = numbers_by_queue(argument, concurrency, names, most)
    prefetches = numbers_by_queue("prefetch", options.get("prefetch"), names, PREFETCH_MAX)
    key_prefetches = numbers_by_queue("key_prefetch", options.get("key_prefetch"), names, KEY_PREFETCH_MAX)
    groups = groups_by_queue(options.get("group"), names)
    assignments = []
    for name, (queue, its_handler) in zip(names, handlers.items()):
        check_handler(name, its_handler, is_async)
        at_once, prefetch = concurrencies.get(name, 1), prefetches.get(name)
        if prefetch is not None and prefetch < at_once:
            raise ValueError(f"`prefetch` is {prefetch} and `{argument}` is {at_once}: it must be at least as large")
        of_key = key_prefetches.get(name, 1)
        if prefetch is None and of_key > 1:  # with less, one key would take the credit of all handlers
            prefetch = min(at_once * of_key, PREFETCH_MAX)
        exclusive = queue if isinstance(queue, ExclusiveQueue) else None
        assignments.append(Assignment(name, groups.get(name, ""), exclusive, its_handler, at_once, prefetch, of_key))
    return Plan(
        assignments,
        job_timeout_s=limit_s("job_timeout", options.get("job_timeout"), may_be_zero=False),
        stop_timeout_s=limit_s("stop_timeout", options.get("stop_timeout")),
        outage_timeout_s=limit_s("outage_timeout", options.get("outage_timeout"), may_be_zero=False),
        name=arguments.text("name", options.get("name", "")),
    )


def limit_s(argument: str, value: Seconds | None, may_be_zero: bool = True) -> float:
    length_s = math.inf if value is None else arguments.seconds(argument, value)
    if not length_s and not may_be_zero:
        raise ValueError(f"`{argument}` is 0: give seconds above 0, or None for no limit")
    return length_s


def handlers_by_queue(queues: object, handler: object) -> Mapping[Any, Any]:
    if isinstance(queues, Mapping):
        if handler is not None:
            raise TypeError("`queues` has the handlers already: leave `handler` out, and give the rest as keywords")
        if not queues:
            raise ValueError('`queues` is empty: give a handler for each queue, as in {"orders": pay}')
        return queues
    if handler is None or not isinstance(queues, (str, ExclusiveQueue)):
        raise TypeError('give a queue and its handler, as in work("orders", pay), or a dict such as {"orders": pay}')
    return {queues: handler}


def name_of(queue: object) -> str:
    return queue._label if isinstance(queue, ExclusiveQueue) else arguments.name("queue", queue)


def numbers_by_queue(argument: str, given: object, names: list[str], most: int) -> dict[str, int]:
    """One number stands for each queue."""
    if given is None:
        return {}
    if not isinstance(given, Mapping):
        return dict.fromkeys(names, arguments.whole(argument, given, 1, most))
    numbers = {name_of(queue): arguments.whole(argument, number, 1, most) for queue, number in given.items()}
    check_have_handlers(argument, numbers, names)
    return numbers


def groups_by_queue(given: object, names: list[str]) -> dict[str, str]:
    """One name stands for each queue."""
    if not isinstance(given, Mapping):
        return dict.fromkeys(names, arguments.optional_name("group", given))
    groups = {name_of(queue): arguments.name("group", group) for queue, group in given.items()}
    check_have_handlers("group", groups, names)
    return groups


def check_have_handlers(argument: str, given: Mapping[str, object], names: list[str]) -> None:
    for name in given:
        if name not in names:
            raise ValueError(f"`{argument}` names `{name}`, which has no handler{did_you_mean(name, names)}")
