"""What a node of Ticketrail and a RabbitMQ have in common: a process with an AMQP port and an HTTP API."""

import base64
import contextlib
import http.client
import json
import socket
import subprocess
import urllib.parse
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import pika

from support.waiting import PATIENCE_S

HOST = "127.0.0.1"


class Server:
    """A broker's process on free ports of loopback. It keeps them across restarts."""

    host = HOST
    process: subprocess.Popen[bytes]

    def __init__(self, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.folder = folder
        self._owned = contextlib.ExitStack()
        self.port = self.reserve_port()
        self.management_port = self.reserve_port()

    def url(self, vhost: str = "/", user: str = "guest", password: str = "guest") -> str:
        user, password, vhost = (urllib.parse.quote(part, safe="") for part in (user, password, vhost))
        return f"amqp://{user}:{password}@{HOST}:{self.port}/{vhost}"

    def connect(
        self, vhost: str = "/", user: str = "guest", password: str = "guest", **parameters: Any
    ) -> pika.BlockingConnection:
        """`parameters` are those of `pika.ConnectionParameters`."""
        parameters = {"credentials": pika.PlainCredentials(user, password), "stack_timeout": PATIENCE_S, **parameters}
        return pika.BlockingConnection(pika.ConnectionParameters(HOST, self.port, vhost, **parameters))

    def api(
        self, path: str, user: str = "guest", password: str = "guest", method: str = "GET", body: object = None
    ) -> tuple[int, Any]:
        """The status and the JSON with which the HTTP API answers."""
        login = base64.b64encode(f"{user}:{password}".encode()).decode()
        headers = {"Authorization": f"Basic {login}", "Content-Type": "application/json"}
        with contextlib.closing(http.client.HTTPConnection(HOST, self.management_port, PATIENCE_S)) as connection:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, json.loads(response.read() or "null")

    def log(self) -> str:
        """All that it has printed, also before a restart."""
        return (self.folder / "log").read_text(errors="replace")

    def is_running(self) -> bool:
        return self.process.poll() is None

    def stop(self) -> int:
        """Stops it gracefully, and returns its exit code."""
        self.process.terminate()
        return self.process.wait(PATIENCE_S)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def close(self) -> None:
        """Kills it and frees its ports."""
        self._owned.close()

    def reserve_port(self) -> int:
        # Linux lets the server listen beside this socket, and gives the port to nobody who asks for a free one.
        holder = self._owned.enter_context(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind((HOST, 0))
        return int(holder.getsockname()[1])

    def _spawn(self, command: Sequence[str], env: Mapping[str, str]) -> subprocess.Popen[bytes]:
        with (self.folder / "log").open("ab") as log:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=env)
        self._owned.callback(process.wait)
        self._owned.callback(process.kill)
        return process

    def _listens(self, port: int) -> bool:
        assert self.is_running(), f"the server has ended:\n{self.log()}"
        with socket.socket() as probe:
            return probe.connect_ex((HOST, port)) == 0
