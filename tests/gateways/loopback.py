"""Keeps the connections of this process on loopback."""

import socket
from collections.abc import Callable
from typing import Any

import pytest

HOST = "127.0.0.1"


def redirect_connections(port_instead_of: Callable[[int], int]) -> None:
    """From now on this process connects only to loopback, and to the port that `port_instead_of` returns."""
    patch = pytest.MonkeyPatch()

    def loopback(host: str) -> str:
        if host not in (HOST, "localhost"):
            raise ConnectionRefusedError(f"the tests may only connect to {HOST}, not to {host}")
        return HOST

    def connecting(real: Callable[..., Any]) -> Callable[..., Any]:
        return lambda self, address: real(self, (loopback(address[0]), port_instead_of(address[1])))

    def resolving(real: Callable[..., Any]) -> Callable[..., Any]:
        return lambda host, *arguments, **options: real(loopback(host), *arguments, **options)

    for name in ("connect", "connect_ex"):
        patch.setattr(socket.socket, name, connecting(getattr(socket.socket, name)))
    for name in ("getaddrinfo", "gethostbyname", "gethostbyname_ex"):
        patch.setattr(socket, name, resolving(getattr(socket, name)))
