"""One cluster of three nodes for all tests. Each test has its own names for topics and groups."""

import contextlib
import itertools
from collections.abc import Callable, Iterator
from typing import Any

import pytest
import ticketrail
from members import LONG_MS
from raw import Client, ok
from sasl import authenticate
from support import Cluster, Node, Site
from transactional import Transactional

NUMBERS = itertools.count(1)


@pytest.fixture(scope="session")
def node(cluster: Cluster) -> Node:
    """Where clients connect: a follower, whose state lags and whose writes are forwarded."""
    return cluster.follower()


@pytest.fixture
def connect() -> Iterator[Callable[..., Client]]:
    """Opens raw connections, with the arguments of `Client`."""
    with contextlib.ExitStack() as opened:

        def connect(node: Node, **options: Any) -> Client:
            return opened.enter_context(Client(node, **options))

        yield connect


@pytest.fixture
def raw(connect: Callable[..., Client], node: Node) -> Client:
    return connect(node)


@pytest.fixture
def name() -> str:
    """A name that no topic has."""
    return f"topic-{next(NUMBERS)}"


@pytest.fixture
def topic(raw: Client, name: str) -> str:
    """Creates the topic `name`, with three partitions."""
    return raw.create(name, 3)


@pytest.fixture
def group() -> str:
    """A name that no group has."""
    return f"group-{next(NUMBERS)}"


@pytest.fixture
def transactional(
    request: pytest.FixtureRequest, connect: Callable[..., Client], name: str
) -> Callable[..., Transactional]:
    """Starts transactional producers. By default their id is `name`, and their node is that of `raw`."""

    def start(name: str = name, timeout_ms: int = LONG_MS, node: Node | None = None) -> Transactional:
        return Transactional(lambda: connect(node or request.getfixturevalue("node")), name, timeout_ms)

    return start


@pytest.fixture
def client(cluster: Cluster) -> Iterator[ticketrail.Cluster]:
    """The project's gRPC library."""
    with cluster.client() as client:
        yield client


@pytest.fixture(scope="session")
def closed(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    """A node of its own that requires a login, but not TLS."""
    with Site(tmp_path_factory.mktemp("closed"), kafka=True) as site:
        site.require_login()
        yield site


@pytest.fixture
def secure(closed: Site, connect: Callable[..., Client]) -> Callable[[], Client]:
    """Opens raw connections with TLS to that node."""
    return lambda: connect(closed.node, tls=closed.tls())


@pytest.fixture
def ops(closed: Site, secure: Callable[[], Client]) -> Client:
    """A connection of that node's administrator."""
    raw = secure()
    ok(authenticate(raw, "ops", closed.env["TICKETRAIL_TOKEN"]))
    return raw
