"""One cluster of three nodes for all tests. Each test gets an empty database, and connects to a follower.

With `--redis` the tests run against a Redis instead, except those that need Ticketrail or are marked `differs`.
"""

import contextlib
import functools
import itertools
import subprocess
from collections.abc import Callable, Iterator

import pytest
import ticketrail
from debian_redis import Redis
from resp import Address, Client
from support import Cluster

DATABASES = itertools.cycle(range(1, 16))


@pytest.fixture(scope="session")
def node(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Address]:
    """Where clients connect: a follower, whose state lags and whose writes are forwarded."""
    if request.config.getoption("--redis"):
        with Redis(tmp_path_factory.mktemp("redis")) as redis:
            yield redis
    else:
        yield request.getfixturevalue("cluster").follower()


@pytest.fixture(params=[2, 3], ids="resp{}".format)
def protocol(request: pytest.FixtureRequest) -> int:
    return int(request.param)


@pytest.fixture
def database(node: Address, request: pytest.FixtureRequest) -> Iterator[int]:
    """The number of an empty database. Its namespace does not exist yet."""
    number = next(DATABASES)
    cluster = None if isinstance(node, Redis) else request.getfixturevalue("cluster")
    yield number
    if cluster:
        cluster.delete_namespace(f"db{number}")
    else:
        with Client(node, database=number) as client:
            client("FLUSHDB")


@pytest.fixture
def url(node: Address, database: int) -> str:
    return f"redis://{node.host}:{node.redis_port}/{database}"


@pytest.fixture
def connect(node: Address, protocol: int, database: int) -> Iterator[Callable[..., Client]]:
    """Opens connections. The server has seen them end before the next test counts its blocked clients."""
    opened = []

    def connect(node: Address = node) -> Client:
        opened.append(Client(node, protocol, database))
        return opened[-1]

    yield connect
    for client in opened:
        with client, contextlib.suppress(OSError):
            client.leave()


@pytest.fixture
def r(connect: Callable[..., Client]) -> Client:
    return connect()


@pytest.fixture
def block(connect: Callable[..., Client]) -> Callable[[str], Client]:
    """Returns a new connection that waits in this command."""
    return lambda command: connect().block(command)


@pytest.fixture
def namespace(cluster: Cluster, database: int) -> str:
    """Creates the namespace of the test's database."""
    cluster.create_vhost(name := f"db{database}")
    return name


@pytest.fixture
def client(cluster: Cluster, namespace: str) -> Iterator[ticketrail.Cluster]:
    """The project's gRPC library, in the test's database."""
    with cluster.client(namespace) as client:
        yield client


@pytest.fixture
def cli(cluster: Cluster, namespace: str) -> Callable[..., subprocess.CompletedProcess[str]]:
    """Runs the command line in the test's database."""
    return functools.partial(cluster.cli, namespace=namespace)
