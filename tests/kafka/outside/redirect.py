"""A pytest plugin that keeps kafka-python's own tests on the nodes of NODE_PORTS.

The tests connect to KAFKA_URI. A client without an address would connect to localhost:9092.
"""

import os
import sys
import types

from loopback import redirect_connections

PORTS = [int(port) for port in os.environ["NODE_PORTS"].split()]

# The source package lacks this module, which starts Kafka and keeps its log.
sys.modules["test.service"] = types.SimpleNamespace(ExternalService=lambda *_: None, SpawnedService=None)


def of_a_node(port: int) -> int:
    if port not in PORTS:
        raise ConnectionRefusedError(f"the tests may only connect to the ports {PORTS}, not to {port}")
    return port


def pytest_configure() -> None:
    redirect_connections(of_a_node)
