"""One cluster of three nodes for all tests. Each test has a virtual host of its own, and connects to a follower.

With `--rabbitmq` the tests run against a RabbitMQ instead, except those that need Ticketrail or are marked `differs`.
"""

import contextlib
import functools
import itertools
import subprocess
from collections.abc import Callable, Iterator
from typing import Any

import pika
import pytest
import ticketrail
from pika.adapters.blocking_connection import BlockingChannel
from support import Cluster, RabbitMQ, Server

NUMBERS = itertools.count(1)


@pytest.fixture(scope="session")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """The shared cluster. Its HTTP API makes changes, as RabbitMQ's does."""
    with Cluster(tmp_path_factory.mktemp("shared"), flags=["--amqp-management-writes"]) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def rabbitmq(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RabbitMQ]:
    with contextlib.closing(RabbitMQ(tmp_path_factory.mktemp("rabbitmq"))) as rabbitmq:
        rabbitmq.start()
        yield rabbitmq


@pytest.fixture(scope="session")
def broker(request: pytest.FixtureRequest) -> Any:
    """The shared cluster, or RabbitMQ."""
    return request.getfixturevalue("rabbitmq" if request.config.getoption("--rabbitmq") else "cluster")


@pytest.fixture(scope="session")
def node(broker: Cluster | RabbitMQ) -> Server:
    """Where clients connect: a follower, whose state lags and whose writes are forwarded."""
    return broker.follower() if isinstance(broker, Cluster) else broker


@pytest.fixture
def vhost(broker: Cluster | RabbitMQ) -> str:
    """The name of an empty virtual host, which is also that of its namespace."""
    name = f"test-{next(NUMBERS)}"
    broker.create_vhost(name)
    return name


@pytest.fixture
def url(node: Server, vhost: str) -> str:
    return node.url(vhost)


@pytest.fixture
def connect(node: Server, vhost: str) -> Iterator[Callable[..., pika.BlockingConnection]]:
    """Opens connections that end with the test, with the arguments of `Server.connect`."""
    opened = []

    def connect(node: Server = node, vhost: str = vhost, **parameters: Any) -> pika.BlockingConnection:
        opened.append(node.connect(vhost, **parameters))
        return opened[-1]

    yield connect
    for connection in opened:
        with contextlib.suppress(pika.exceptions.AMQPError):
            connection.close()


@pytest.fixture
def connection(connect: Callable[..., pika.BlockingConnection]) -> pika.BlockingConnection:
    return connect()


@pytest.fixture
def channel(connection: pika.BlockingConnection) -> BlockingChannel:
    return connection.channel()


@pytest.fixture
def client(cluster: Cluster, vhost: str) -> Iterator[ticketrail.Cluster]:
    """The project's gRPC library, in the test's namespace."""
    with cluster.client(vhost) as client:
        yield client


@pytest.fixture
def cli(cluster: Cluster, vhost: str) -> Callable[..., subprocess.CompletedProcess[str]]:
    """Runs the command line in the test's namespace."""
    return functools.partial(cluster.cli, namespace=vhost)
