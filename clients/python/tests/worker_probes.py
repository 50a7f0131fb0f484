"""What the tests of workers look with: a wait for a condition, the log, and a relay that loses what it carries."""

from __future__ import annotations

import contextlib
import socket
import threading
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from conftest import PATIENCE_S

import ticketrail


def until(condition: Callable[[], object]) -> None:
    end = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < end, "the condition did not come true"
        time.sleep(0.01)


def lines(caplog: pytest.LogCaptureFixture, part: str = "") -> list[str]:
    return [record.getMessage() for record in list(caplog.records) if part in record.getMessage()]


def credit(cluster: ticketrail.Cluster, queue: str) -> int:
    """The prefetch of the queue's first consumer, as the cluster has it."""
    listed = cluster.consumer.ListConsumers(ticketrail.ListConsumersRequest(queue=queue))
    return listed.queues[0].consumers[0].prefetch


def numbers(count: int) -> list[str]:
    return [str(number) for number in range(count)]


def replace_late(file: Path, secret: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """The file gets the secret only after a client has read it four times in vain, the last time empty."""
    read, texts = ticketrail.login.read_secret, iter([file.read_text()] * 3 + [""])

    def write_and_read(path: str, setting: str) -> str:
        file.write_text(next(texts, secret))
        return read(path, setting)

    monkeypatch.setattr(ticketrail.login, "read_secret", write_and_read)


class Relay:
    """Stands between a client and the test's node."""

    def __init__(self, node: str) -> None:
        self.node_port = int(node.rpartition(":")[2])
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.endpoint = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.sockets: list[socket.socket] = []
        self.lossy: list[socket.socket] = []
        self.refuses = False
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, _ = self.listener.accept()
                if self.refuses:
                    client.close()
                    continue
                node = socket.create_connection(("127.0.0.1", self.node_port))
                self.sockets += [client, node]
                for way in ((client, node, True), (node, client, False)):
                    threading.Thread(target=self.carry, args=way, daemon=True).start()

    def carry(self, source: socket.socket, sink: socket.socket, is_request: bool) -> None:
        with source, contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                if not (is_request and source in self.lossy):
                    sink.sendall(data)

    def lose_requests(self) -> None:
        """The connections of this moment pass no more requests on. New ones lose nothing."""
        self.lossy = list(self.sockets)

    def cut(self) -> None:
        """Breaks all connections."""
        sockets, self.sockets = self.sockets, []
        for one in sockets:
            with contextlib.suppress(OSError):
                one.shutdown(socket.SHUT_RDWR)

    def __enter__(self) -> Relay:
        return self

    def __exit__(self, *_: object) -> None:
        with self.listener, contextlib.suppress(OSError):
            self.listener.shutdown(socket.SHUT_RDWR)
        self.cut()
