"""docs/migrating/rabbitmq.md, followed by an operator who has a RabbitMQ and a node that requires a login."""

import contextlib
import os
import subprocess
from collections.abc import Iterable, Iterator
from http import HTTPStatus
from itertools import islice
from pathlib import Path

import pika
from support import PATIENCE_S, RabbitMQ, Site, ready
from support.cluster import program

TEXT = (Path(__file__).resolve().parents[3] / "docs/migrating/rabbitmq.md").read_text()
FUNCTIONS = TEXT.partition("```sh\n")[2].partition("```")[0]
VHOST = "shop"
QUEUES = ("jobs", "jobs.DQ", "jobs.XQ")
PASSWORD = "as-it-was"

Message = tuple[bytes, pika.BasicProperties]


class Page:
    """`host` is the address on which the node listens for AMQP."""

    def __init__(self, rabbitmq: RabbitMQ, site: Site, host: str) -> None:
        self.rabbitmq, self.site, self.address = rabbitmq, site, f"{host}:{site.node.port}"
        programs = site.folder / "programs"
        programs.mkdir()
        (programs / "ticketrail").symlink_to(program())
        self.env = rabbitmq.tools_env() | site.env
        self.env["PATH"] = f"{programs}{os.pathsep}{self.env['PATH']}"
        self.env["TICKETRAIL_ENDPOINTS"] = site.cluster.endpoints
        self.env["TICKETRAIL_CONTEXTS_FILE"] = str(site.folder / "contexts.toml")

    def run(self, command: str, **placeholders: str) -> str:
        """Runs a command that the page shows, and returns what it prints."""
        assert f"`{command}`" in TEXT, f"the page no longer shows `{command}`"
        script = f"{FUNCTIONS}{command}" if command.startswith("shovel ") else command
        own = {"node1:5672": self.address, "/etc/rabbitmq/ticketrail-ca.pem": str(self.site.ca)}
        for shown, real in (own | placeholders).items():
            script = script.replace(shown, real)
        options = {"env": self.env, "cwd": self.site.folder, "stdin": subprocess.DEVNULL, "timeout": 4 * PATIENCE_S}
        done = subprocess.run(["bash", "-ec", script], capture_output=True, text=True, **options)
        assert done.returncode == 0, f"`{command}` failed:\n{done.stdout}{done.stderr}"
        return done.stdout

    def prepare_shovels(self) -> None:
        self.run("rabbitmq-plugins enable rabbitmq_shovel")
        self.run("ticketrail user create shovel --write-token shovel.token")
        self.run("ticketrail user allow shovel publish,consume '*' --namespace shop")
        self.run("ticketrail user allow shovel impersonate")

    def is_rabbitmq_empty(self) -> bool:
        lines = self.run("rabbitmqctl -p shop list_queues name messages").splitlines()
        counts = dict(line.split("\t") for line in lines if "\t" in line)
        return all(counts[queue] == "0" for queue in QUEUES)

    def connect(self, user: str, password: str) -> pika.BlockingConnection:
        """A connection to the node."""
        parameters = pika.URLParameters(f"amqps://{user}:{password}@{self.address}/{VHOST}")
        parameters.ssl_options = pika.SSLOptions(self.site.tls())
        return pika.BlockingConnection(parameters)


@contextlib.contextmanager
def rabbitmq_with_a_user(folder: Path, *more_hosts: str) -> Iterator[RabbitMQ]:
    with contextlib.closing(RabbitMQ(folder)) as rabbitmq:
        rabbitmq.start(*more_hosts)
        rabbitmq.create_vhost(VHOST)
        put(rabbitmq, "users/shop", {"password": PASSWORD, "tags": ""})
        put(rabbitmq, f"permissions/{VHOST}/shop", dict.fromkeys(["configure", "write", "read"], ".*"))
        yield rabbitmq


def put(rabbitmq: RabbitMQ, path: str, body: object) -> None:
    status, answer = rabbitmq.api(f"/api/{path}", method="PUT", body=body)
    assert status == HTTPStatus.CREATED, answer


def fill(connection: pika.BlockingConnection, queue: str, messages: Iterable[Message]) -> None:
    """Returns when all are stored."""
    with connection.channel() as channel:
        channel.tx_select()
        for number, (body, properties) in enumerate(messages, 1):
            channel.basic_publish("", queue, body, properties)
            if number % 500 == 0:
                channel.tx_commit()
        channel.tx_commit()


def drain(connection: pika.BlockingConnection, queue: str) -> list[Message]:
    """Takes the messages that are ready."""
    messages = []
    with connection.channel() as channel:
        channel.basic_qos(prefetch_count=1000)
        count = ready(channel, queue)
        for method, properties, body in islice(channel.consume(queue, inactivity_timeout=PATIENCE_S), count):
            assert method, f"only {len(messages)} of {count} messages came"
            channel.basic_ack(method.delivery_tag)
            messages.append((body, properties))
    return messages
