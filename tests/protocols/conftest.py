"""A test that takes `protocol` runs for each protocol. Most talk to a follower of one cluster of three nodes."""

import contextlib
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import buckets
import pytest
from adapters import PROTOCOLS, Access, Client
from support import Cluster, Node
from support.relay import Relay

pytest.register_assert_rewrite("steps")


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        if item.path.name.startswith("test_shard"):
            item.add_marker(pytest.mark.direct("it has shards of its own"))


@pytest.fixture(params=PROTOCOLS, ids=lambda protocol: protocol.name)
def protocol(request: pytest.FixtureRequest) -> type[Client]:
    return request.param


@pytest.fixture(scope="session")
def node(cluster: Cluster) -> Node:
    """Where clients connect: a follower, whose state lags and whose writes are forwarded."""
    return cluster.follower()


@pytest.fixture
def queue(protocol: type[Client], node: Node) -> str:
    return protocol.create(Access(node))


@pytest.fixture
def client(protocol: type[Client], node: Node, queue: str) -> Iterator[Client]:
    with protocol(Access(node), queue) as client:
        yield client


@pytest.fixture
def relay(protocol: type[Client], node: Node) -> Iterator[Relay]:
    with Relay(protocol.port_of(node)) as relay:
        yield relay


@pytest.fixture
def relayed(protocol: type[Client], node: Node, queue: str, relay: Relay) -> Iterator[Client]:
    """A second client of the queue, whose one connection goes through `relay`."""
    with protocol.on_one_connection()(Access(node, relay.port), queue) as client:
        yield client


@pytest.fixture
def pool() -> Iterator[ThreadPoolExecutor]:
    with ThreadPoolExecutor() as pool:
        yield pool


@pytest.fixture
def seaweed(tmp_path: Path) -> Iterator[buckets.SeaweedFS]:
    with contextlib.closing(buckets.SeaweedFS(tmp_path / "weed")) as store:
        store.start()
        yield store
