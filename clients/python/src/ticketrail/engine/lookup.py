"""Looks a worker's queue or group up: its settings limit the prefetch, and a group's counts show its losses."""

import contextlib
import threading
from collections.abc import Callable
from queue import Empty, Queue

import grpc

from ticketrail.v1.topology_service_pb2 import QueueSettings


class Lookup:
    """Asks in a thread of its own, so that no delivery waits for the answer."""

    def __init__(self, name: str, fetch_settings: Callable[[], QueueSettings], interval_s: float | None) -> None:
        self.fetch_settings, self.interval_s = fetch_settings, interval_s
        # False before the first lookup, and where one crash would use up all messages that were fetched ahead.
        self.allows_prefetch = False
        self.requests: Queue[bool] = Queue()  # False ends the thread
        self.thread = threading.Thread(target=self.run, name=f"ticketrail-{name}-lookup", daemon=True)

    def refresh(self) -> None:
        if self.requests.empty():
            self.requests.put(True)

    def close(self) -> None:
        self.requests.put(False)

    def run(self) -> None:
        while True:
            with contextlib.suppress(Empty):
                if not self.requests.get(timeout=self.interval_s):
                    return
            try:
                self.allows_prefetch = self.fetch_settings().max_deliveries != 1
            except (grpc.RpcError, ValueError, RuntimeError):  # the others: a closed channel, a program that ends
                self.allows_prefetch = True
