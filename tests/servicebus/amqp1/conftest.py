import contextlib
from collections.abc import Callable, Iterator

import pytest
from proton.reactor import Container
from proton.utils import BlockingConnection
from support import PATIENCE_S, Node


@pytest.fixture
def connect(node: Node) -> Iterator[Callable[..., BlockingConnection]]:
    """Connects with Proton. The container's id is ActiveMQ's client id."""
    with contextlib.ExitStack() as opened:

        def run(client_id: str = "", at: Node = node) -> BlockingConnection:
            container = Container()
            container.container_id = client_id or container.container_id
            connection = BlockingConnection(f"{at.host}:{at.port}", PATIENCE_S, container)
            opened.callback(connection.close)
            return connection

        yield run


@pytest.fixture
def connection(connect: Callable[..., BlockingConnection]) -> BlockingConnection:
    return connect()
