"""What a node of Ticketrail and a RabbitMQ have in common: an AMQP port and an HTTP API."""

import base64
import contextlib
import http.client
import json
import urllib.parse
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pika

from support.process import HOST, Process
from support.waiting import PATIENCE_S


class Server(Process):
    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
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
        self,
        path: str,
        user: str = "guest",
        password: str = "guest",
        method: str = "GET",
        body: object = None,
        headers: Mapping[str, str] | None = None,
    ) -> tuple[int, Any]:
        """The status and the JSON with which the HTTP API answers."""
        login = base64.b64encode(f"{user}:{password}".encode()).decode()
        headers = {"Authorization": f"Basic {login}", "Content-Type": "application/json", **(headers or {})}
        with contextlib.closing(http.client.HTTPConnection(HOST, self.management_port, PATIENCE_S)) as connection:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, json.loads(response.read() or "null")
