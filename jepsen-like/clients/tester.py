"""The link to the tester's clock, phase, nodes and history. `../src/programs.rs` is the other end."""

import contextlib
import itertools
import json
import os
import random
import signal
import sys
import threading
import time
import traceback
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from history import Action, Item

TIMEOUT_S = 2
# Without the buffer of `sys.stdin`, whose lock would keep the interpreter from ending.
_INPUT = open(sys.stdin.fileno(), "rb", buffering=0, closefd=False)
_CONSTANTS = json.loads(_INPUT.readline())
FOLDER = Path(_CONSTANTS["folder"])
CA = str(FOLDER / "ca.pem")
VIRTUAL_HOST = str(_CONSTANTS["virtual_host"])

_news: dict[str, Any] = json.loads(_INPUT.readline())
_numbers = itertools.count(int(_CONSTANTS["first_number"]))
_batches = itertools.count()
_printing = threading.Lock()
_is_served_in_drain = threading.Event()


class Node(NamedTuple):
    id: int
    host: str
    amqp_port: int
    redis_port: int
    sqs_port: int
    kafka_port: int
    openwire_port: int


class Client:
    """One connection, or one client of a library that chooses its nodes itself."""

    def __init__(self, node: Node | None = None) -> None:
        self.number, self._node_id = unique(), node.id if node else 0

    def record(self, start: int, action: Action | str, outcome: str = "ok", error: str = "") -> None:
        """Adds an operation that ends now."""
        who = {"client": self.number, "node": self._node_id}
        line = json.dumps(who | {"start": start, "end": now(), "outcome": outcome, "error": error, "action": action})
        with _printing:
            print(line, flush=True)
        items = action.get("publish", {}).get("items", []) if isinstance(action, dict) else []
        if outcome == "ok" and not is_loading() and any(not item.get("refused") for item in items):
            _is_served_in_drain.set()

    @contextlib.contextmanager
    def call(self, *actions: Action, no_effect: tuple[type[Exception], ...] = ()) -> Iterator[None]:
        """Records what the block does, which may add the answer to the actions. An error leaves the outcome unknown."""
        start, outcome, reason = now(), "ok", ""
        try:
            yield
        except Exception as error:
            outcome, reason = "fail" if isinstance(error, no_effect) else "info", describe(error)
            raise
        finally:
            for action in actions:
                self.record(start, action, outcome, reason)

    def unexpected(self, error: str) -> None:
        self.record(now(), "unexpected", "fail", error)


Work = Callable[[Client, Node], object]


def now() -> int:
    """Microseconds since the run began."""
    return time.monotonic_ns() // 1000 - int(_CONSTANTS["began"])


def unique() -> int:
    """A number that is unique in the run, and higher than this program's earlier ones."""
    return next(_numbers)


def new_item(queue: str, **fields: object) -> Item:
    return {"queue": queue, "value": unique(), **fields}


def new_items(queue: str, **fields: object) -> list[Item]:
    """One to ten."""
    return [new_item(queue, **fields) for _ in range(random.randint(1, 10))]


def nodes() -> list[Node]:
    return [Node(number, host, *ports) for number, host, ports in _news["nodes"]]


def is_loading() -> bool:
    return bool(_news["phase"] == "Load")


def is_running() -> bool:
    return bool(_news["phase"] != "Done")


def is_producing() -> bool:
    """Producers go on until their first confirm in the drain, so a port that never recovers fails the run."""
    return is_running() and not _is_served_in_drain.is_set()


def pace(mean_s: float) -> bool:
    """Waits for a random time with this mean. Returns whether producers should continue."""
    time.sleep(random.uniform(0, 2 * mean_s))
    return is_producing()


def fails(probability: float) -> bool:
    """Whether a worker fails now. None does during the drain."""
    return is_loading() and random.random() < probability


def gives_up(probability: float) -> bool:
    """As `fails`, but always for the program's first batch, so that each queue has a redelivery."""
    return next(_batches) == 0 or fails(probability)


def describe(error: Exception) -> str:
    """Long enough to keep a node's reason, such as `DATA_LOSS`, behind a library's own words."""
    return f"{type(error).__name__}: {error}"[:2000]


def run(works: Sequence[Work], goes_on: Callable[[], bool], excused: tuple[type[Exception], ...]) -> None:
    """Repeats each work in a thread, with a new client of a random node each time. Any other error is a violation."""

    def repeat(work: Work) -> None:
        while goes_on():
            node = random.choice(nodes())
            client = Client(node)
            try:
                work(client, node)
            except excused:
                pace(0.1)
            except Exception as error:
                traceback.print_exc()
                client.unexpected(describe(error))
                pace(1)

    threads = [threading.Thread(target=repeat, args=[work], daemon=True) for work in works]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def once(work: Work, excused: tuple[type[Exception], ...]) -> None:
    """Repeats a work until it has succeeded, or the run is over."""
    done: list[object] = []
    run([lambda client, node: done.append(work(client, node))], lambda: is_running() and not done, excused)


def _follow_news() -> None:
    for line in _INPUT:
        _news.update(json.loads(line))
    # The tester has given up. This program leads a process group, with the members that it has started.
    os.killpg(os.getpid(), signal.SIGKILL)


threading.Thread(target=_follow_news, daemon=True).start()
