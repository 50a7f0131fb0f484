"""Programs whose threads are greenlets. There a wait inside of gRPC would stop the whole program."""

from __future__ import annotations

import importlib
import queue
import sys
from functools import cache
from typing import Any, cast


def adapt_grpc() -> None:
    """Call it before each use of gRPC: gunicorn applies gevent's patches after it has imported the program."""
    if has_gevent("threading"):
        init_gevent()


def check_worker() -> None:
    """Raises a `RuntimeError` where a worker would freeze its program."""
    if (eventlet := sys.modules.get("eventlet.patcher")) and eventlet.is_monkey_patched("thread"):
        raise RuntimeError("gRPC cannot run a worker under eventlet: use gevent, or a process without `monkey_patch()`")
    if queue.SimpleQueue.__module__.startswith("gevent") and not has_gevent("threading"):
        raise RuntimeError("real threads cannot use gevent's queues: add `queue=False` to `patch_all(thread=False)`")


def new_queue() -> queue.SimpleQueue[Any]:
    """A wait for Python's own class would block all greenlets."""
    module = importlib.import_module("gevent.queue") if has_gevent("threading") else queue
    return cast("queue.SimpleQueue[Any]", module.SimpleQueue())


def has_gevent(module: str) -> bool:
    return bool((monkey := sys.modules.get("gevent.monkey")) and monkey.is_module_patched(module))


@cache
def init_gevent() -> None:
    importlib.import_module("grpc.experimental.gevent").init_gevent()
