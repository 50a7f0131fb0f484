"""The brokers that the tests of all gateways start, and ways to wait for them. `fixtures.py` makes fixtures."""

from support.cluster import Cluster, Node, empty_namespace, objects
from support.process import Process
from support.rabbitmq import RabbitMQ
from support.server import Server
from support.site import PASSWORD, Site
from support.waiting import PATIENCE_S, get, ready, refused, wait_for

__all__ = [
    "PASSWORD",
    "PATIENCE_S",
    "Cluster",
    "Node",
    "Process",
    "RabbitMQ",
    "Server",
    "Site",
    "empty_namespace",
    "get",
    "objects",
    "ready",
    "refused",
    "wait_for",
]
