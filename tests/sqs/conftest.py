"""One cluster of three nodes for all tests. Each test finds it without queues and topics, and talks to a follower."""

import contextlib
import functools
import subprocess
from collections.abc import Callable, Iterator
from typing import Any

import aws
import grpc
import pytest
import ticketrail
from queues import Queue
from support import Cluster, Node, empty_namespace, wait_for


@pytest.fixture(scope="session")
def follower(cluster: Cluster) -> Node:
    """Its state lags, and its writes are forwarded."""
    return cluster.follower()


@pytest.fixture(scope="session")
def follower_channel(follower: Node) -> Iterator[grpc.Channel]:
    with grpc.insecure_channel(follower.endpoint) as channel:
        yield channel


@pytest.fixture
def node(follower: Node, follower_channel: grpc.Channel) -> Iterator[Node]:
    """The follower. What the test creates is deleted at its end."""
    yield follower
    empty_namespace(follower_channel)


@pytest.fixture(scope="session")
def kept_client() -> Callable[..., Any]:
    """Making a client takes longer than most tests."""
    return functools.cache(aws.client)


@pytest.fixture(params=["json", "forms"])
def protocol(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture
def sqs(node: Node, protocol: str, kept_client: Callable[..., Any]) -> Any:
    return kept_client("sqs", node.sqs_url, protocol)


@pytest.fixture
def sns(node: Node, kept_client: Callable[..., Any]) -> Any:
    return kept_client("sns", node.sqs_url)


@pytest.fixture
def create(sqs: Any) -> Callable[..., Queue]:
    """Creates a queue with a name and attributes."""
    return functools.partial(Queue.create, sqs)


@pytest.fixture
def queue(create: Callable[..., Queue]) -> Queue:
    return create("jobs")


@pytest.fixture
def connect(node: Node) -> Iterator[Callable[..., aws.Http]]:
    """Opens plain connections that end with the test."""
    with contextlib.ExitStack() as opened:
        yield lambda node=node: opened.enter_context(contextlib.closing(aws.Http(node)))


@pytest.fixture
def http(connect: Callable[..., aws.Http]) -> aws.Http:
    return connect()


@pytest.fixture
def poll(connect: Callable[..., aws.Http], node: Node) -> Callable[..., aws.Http]:
    """Returns a new connection whose long poll waits at a node."""

    def poll(queue: Queue, node: Node = node, **parameters: object) -> aws.Http:
        http, before = connect(node), aws.long_polls(node)
        http.begin_json("ReceiveMessage", {"QueueUrl": queue.url, "WaitTimeSeconds": 20, **parameters})
        wait_for(lambda: aws.long_polls(node) > before)
        return http

    return poll


@pytest.fixture
def client(cluster: Cluster, node: Node) -> Iterator[ticketrail.Cluster]:
    """The project's gRPC library."""
    with cluster.client() as client:
        yield client


@pytest.fixture
def cli(cluster: Cluster, node: Node) -> Callable[..., subprocess.CompletedProcess[str]]:
    return cluster.cli
