"""One node with TLS and logins for the SDK, and one cluster of three nodes without them, whose follower is used."""

import itertools
from collections.abc import Iterator

import pytest
from azure.servicebus import ServiceBusClient
from azure.servicebus.management import ServiceBusAdministrationClient
from bus import Bus
from support import Cluster, Node

NUMBERS = itertools.count(1)


@pytest.fixture(scope="session")
def bus(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Bus]:
    with Bus(tmp_path_factory.mktemp("bus")) as bus:
        yield bus


@pytest.fixture
def client(bus: Bus) -> Iterator[ServiceBusClient]:
    with bus.client() as client:
        yield client


@pytest.fixture
def admin(bus: Bus) -> Iterator[ServiceBusAdministrationClient]:
    with bus.administration() as admin:
        yield admin


@pytest.fixture(scope="session")
def node(cluster: Cluster) -> Node:
    return cluster.follower()


@pytest.fixture
def name() -> str:
    return f"orders{next(NUMBERS)}"
