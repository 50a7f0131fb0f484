"""One cluster of three nodes for all tests, which connect to a follower, and name their destinations after `name`.

With `--activemq` the tests run against an ActiveMQ instead, except those that need Ticketrail or are marked `differs`.
"""

import contextlib
import itertools
from collections.abc import Callable, Iterator
from typing import Any

import pytest

pytest.register_assert_rewrite("jms", "stomping")

import jms  # noqa: E402
from debian_activemq import ActiveMQ  # noqa: E402
from stomping import Stomper  # noqa: E402
from support import Node  # noqa: E402

NUMBERS = itertools.count(1)


@pytest.fixture(scope="session")
def original(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ActiveMQ]:
    with ActiveMQ(tmp_path_factory.mktemp("activemq")) as broker:
        yield broker


@pytest.fixture(scope="session")
def node(request: pytest.FixtureRequest) -> Node | ActiveMQ:
    """Where clients connect: a follower, whose state lags and whose writes are forwarded."""
    if request.config.getoption("original"):
        return request.getfixturevalue("original")
    return request.getfixturevalue("cluster").follower()


@pytest.fixture
def name() -> str:
    return f"orders{next(NUMBERS)}"


@pytest.fixture
def queue(name: str) -> Any:
    return jms.to_queue(name)


@pytest.fixture
def topic(name: str) -> Any:
    return jms.to_topic(name)


@pytest.fixture
def opened() -> Iterator[contextlib.ExitStack]:
    with contextlib.ExitStack() as opened:
        yield opened


@pytest.fixture
def connect(node: Node, opened: contextlib.ExitStack) -> Callable[..., jms.Program]:
    """Starts a JMS program, with the arguments of `Program` behind the address."""
    return lambda *mode, at=node, **more: opened.enter_context(jms.Program(jms.url(at.openwire_port), *mode, **more))


@pytest.fixture
def program(connect: Callable[..., jms.Program]) -> jms.Program:
    return connect()


@pytest.fixture
def stomp(node: Node, opened: contextlib.ExitStack) -> Callable[..., Stomper]:
    """Connects with STOMP, with the arguments of `Stomper` behind the port."""
    return lambda *version, at=node, **more: opened.enter_context(Stomper(at.stomp_port, *version, **more))
