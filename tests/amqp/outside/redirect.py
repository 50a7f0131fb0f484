"""A pytest plugin that points a client's own tests at the broker on BROKER_PORT, and at nothing else.

As they ship, these tests start containers, use fixed ports of this machine, or call hosts on the internet.
"""

import socket
import sys
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

import pytest
from aiormq_race import hold_back_close_ok
from inside_suite import PORT
from loopback import HOST, redirect_connections
from yarl import URL

# A node serves plain connections and TLS on one port.
BROKER_PORTS = (5671, 5672)
# Some tests expect that nobody listens on these.
CLOSED_PORTS = (9999, 12345, 59999)


def pytest_configure(config: pytest.Config) -> None:
    closed = socket.socket()
    config.add_cleanup(closed.close)
    closed.bind((HOST, 0))
    ports = dict.fromkeys(BROKER_PORTS, PORT) | dict.fromkeys(CLOSED_PORTS, closed.getsockname()[1])
    redirect_connections(lambda port: ports.get(port, port))
    hold_back_close_ok(pytest.MonkeyPatch())


def pytest_plugin_registered(plugin: Any) -> None:
    """Removes fixtures from the `conftest.py` of aio-pika and aiormq."""
    # It looks for leaks in the client, and takes most of the time.
    if hasattr(plugin, "memory_tracer"):
        del plugin.memory_tracer
    if hasattr(plugin, "check_docker_available"):
        plugin.check_docker_available = lambda: None
        del plugin.docker, plugin.rabbitmq_container


@pytest.fixture(scope="session")
def rabbitmq_container() -> SimpleNamespace:
    return SimpleNamespace(host=HOST, ports={f"{port}/tcp": PORT for port in BROKER_PORTS})


@pytest.fixture(scope="session")
def amqp_direct_url() -> URL:
    return URL(f"amqp://guest:guest@{HOST}:{PORT}//")


@pytest.fixture(scope="session", autouse=True)
def amqpstorm_cleans_up_over_amqp() -> Iterator[None]:
    """It would delete its queues and exchanges through the HTTP API, whose changes these nodes have turned off."""
    utility: Any = sys.modules.get("amqpstorm.tests.functional.utility")

    def clean(names: list[str], queue: bool, exchange: bool) -> None:
        with utility.Connection(HOST, "guest", "guest", PORT) as connection, connection.channel() as channel:
            for name in names:
                if queue:
                    channel.queue.delete(name)
                if exchange:
                    channel.exchange.delete(name)

    with pytest.MonkeyPatch.context() as patch:
        if utility:
            patch.setattr(utility, "clean", clean)
        yield
