"""One cluster of three nodes for all tests. Each test has a virtual host of its own, and connects to a follower.

With `--rabbitmq` the tests run against a RabbitMQ instead, except those that need Ticketrail or are marked `differs`.
"""

import contextlib
import functools
import itertools
import os
import subprocess
from collections.abc import Callable, Iterator
from typing import Any

import pika
import pytest
import ticketrail
from pika.adapters.blocking_connection import BlockingChannel
from support import Cluster, RabbitMQ, Server

NUMBERS = itertools.count(1)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--rabbitmq", action="store_true", help="start Debian's RabbitMQ, and run the tests against it")
    parser.addoption("--outside-test", default="", metavar="WORD", help="run only the clients' tests with this word")


def pytest_configure() -> None:
    # No address or login of the developer's own cluster may reach a test.
    for name in list(os.environ):
        if name.startswith(("TICKETRAIL_", "CELERY_")) and name != "TICKETRAIL_BIN":
            del os.environ[name]


def pytest_runtest_setup(item: pytest.Function) -> None:
    needs_ticketrail = item.get_closest_marker("differs") or {"cluster", "new_cluster"} & set(item.fixturenames)
    if needs_ticketrail and item.config.getoption("rabbitmq"):
        pytest.skip("only for Ticketrail")


@contextlib.contextmanager
def running(cluster: Cluster) -> Iterator[Cluster]:
    with contextlib.closing(cluster):
        cluster.start()
        yield cluster
    assert "panicked" not in cluster.log(), f"a node panicked: see the logs in {cluster.folder}"


@pytest.fixture(scope="session")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """The shared cluster. A test that stops nodes or creates users takes `new_cluster`."""
    with running(Cluster(tmp_path_factory.mktemp("shared"))) as cluster:
        yield cluster


@pytest.fixture
def new_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Callable[..., Cluster]]:
    """Starts a cluster for this test alone, with the arguments of `Cluster`."""
    with contextlib.ExitStack() as started:

        def start(nodes: int = 1, **settings: Any) -> Cluster:
            return started.enter_context(running(Cluster(tmp_path_factory.mktemp("own"), nodes, **settings)))

        yield start


@pytest.fixture(scope="session")
def rabbitmq(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RabbitMQ]:
    with contextlib.closing(RabbitMQ(tmp_path_factory.mktemp("rabbitmq"))) as rabbitmq:
        rabbitmq.start()
        yield rabbitmq


@pytest.fixture(scope="session")
def broker(request: pytest.FixtureRequest) -> Any:
    """The shared cluster, or RabbitMQ."""
    return request.getfixturevalue("rabbitmq" if request.config.getoption("rabbitmq") else "cluster")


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
