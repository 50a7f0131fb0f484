"""A pytest plugin for the process in which a client's own tests run. `support/outside.py` starts that process."""

import os
import socket
from collections.abc import Callable
from typing import Any

import pytest

HOST = "127.0.0.1"
PORT = int(os.environ["BROKER_PORT"])


def redirect_connections(port_instead_of: Callable[[int], int]) -> None:
    """From now on this process connects only to loopback, and to the port that `port_instead_of` returns."""
    patch, real_connect, real_resolve = pytest.MonkeyPatch(), socket.socket.connect, socket.getaddrinfo

    def loopback(host: str) -> str:
        if host not in (HOST, "localhost"):
            raise ConnectionRefusedError(f"the tests may only connect to {HOST}, not to {host}")
        return HOST

    def connect(self: socket.socket, address: tuple[str, int]) -> None:
        real_connect(self, (loopback(address[0]), port_instead_of(address[1])))

    def resolve(host: str, *arguments: Any, **options: Any) -> Any:
        return real_resolve(loopback(host), *arguments, **options)

    patch.setattr(socket.socket, "connect", connect)
    patch.setattr(socket, "getaddrinfo", resolve)


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    """Writes a line for each outcome to OUTCOMES_FILE."""
    if report.when == "call" or not report.passed:
        with open(os.environ["OUTCOMES_FILE"], "a") as file:
            print(report.outcome, report.nodeid, file=file)
