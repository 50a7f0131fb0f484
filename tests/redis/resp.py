"""A Redis client that sends exactly what a test gives it, and neither retries nor reshapes answers."""

import contextlib
import socket
import ssl
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Protocol

import pytest
from support import PATIENCE_S, wait_for


class Address(Protocol):
    """A node, or a Redis."""

    host: str
    redis_port: int

    def blocked_calls(self) -> int: ...


@dataclass
class Error(Exception):
    """An error as an answer. It equals any other with the same first word."""

    word: str
    text: str = field(default="", compare=False)

    def __str__(self) -> str:
        return self.text


class Frame(NamedTuple):
    """An answer with its type on the wire. Arrays and maps have a list of frames, and nulls have None."""

    kind: str
    value: Any

    def plain(self) -> Any:
        if self.kind == "-":
            return Error(self.value.split()[0], self.value)
        if not isinstance(self.value, list):
            return self.value
        items = [item.plain() for item in self.value]
        return as_map(items) if self.kind == "%" else items


def as_map(answer: Any) -> dict[str, Any]:
    """RESP2 has names and values in turn where RESP3 has a map."""
    return answer if isinstance(answer, dict) else dict(zip(answer[::2], answer[1::2], strict=True))


def request(words: str, *more: object) -> bytes:
    """`words` are split at spaces. Each of `more` is one argument."""
    parts = [part if isinstance(part, bytes) else str(part).encode() for part in (*words.split(), *more)]
    return b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%s\r\n" % (len(part), part) for part in parts)


@contextlib.contextmanager
def refused(word: str, *parts: str) -> Iterator[None]:
    """Expects an error that begins with this word, and contains these parts."""
    with pytest.raises(Error) as caught:
        yield
    assert caught.value.word == word and all(part in caught.value.text for part in parts), caught.value.text


class Client:
    def __init__(self, node: Address, protocol: int = 2, database: int = 0, tls: ssl.SSLContext | None = None) -> None:
        self.node = node
        self.socket = socket.create_connection((node.host, node.redis_port), PATIENCE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=node.host)
        self.input = self.socket.makefile("rb")
        if protocol != 2:
            self("HELLO", protocol)
        if database:
            self("SELECT", database)

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def __call__(self, words: str, *more: object) -> Any:
        """The answer to one command. An error is raised."""
        self.send(request(words, *more))
        return self.answer()

    def pipeline(self, *commands: str) -> list[Any]:
        """The answers to commands that are sent at once. Errors are among them."""
        self.send(b"".join(map(request, commands)))
        return [self.frame().plain() for _ in commands]

    def multi(self, *commands: str) -> Any:
        """The answer to the `EXEC` behind these commands."""
        return self.pipeline("MULTI", *commands, "EXEC")[-1]

    def block(self, command: str) -> "Client":
        """Sends a command, and returns when the server counts it as waiting."""
        before = self.node.blocked_calls()
        self.send(request(command))
        wait_for(lambda: self.node.blocked_calls() > before)
        return self

    def leave(self) -> bytes:
        """Stops sending, and returns what still arrives until the server closes the connection."""
        self.socket.shutdown(socket.SHUT_WR)
        return self.input.read()

    def send(self, data: bytes) -> None:
        self.socket.sendall(data)

    def answer(self) -> Any:
        """The next answer. An error is raised, and the end of the connection is a `ConnectionError`."""
        if isinstance(answer := self.frame().plain(), Error):
            raise answer
        return answer

    def frame(self) -> Frame:
        if not (line := self.input.readline().decode(errors="replace")):
            raise ConnectionResetError("the server has closed the connection")
        assert line.endswith("\r\n"), line
        kind, rest = line[0], line[1:-2]
        if kind in "+-":
            return Frame(kind, rest)
        if kind == ":":
            return Frame(kind, int(rest))
        if kind == "_" or rest == "-1":
            return Frame(kind, None)
        if kind in "$=":
            return Frame(kind, self.input.read(int(rest) + 2)[:-2].decode(errors="surrogateescape"))
        assert kind in "*~%", line
        return Frame(kind, [self.frame() for _ in range(int(rest) * (2 if kind == "%" else 1))])
