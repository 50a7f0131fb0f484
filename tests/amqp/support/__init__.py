"""The brokers that the tests start, and ways to wait for them. `conftest.py` makes fixtures of these."""

from support.cluster import Cluster, Node
from support.rabbitmq import RabbitMQ
from support.server import Server
from support.waiting import PATIENCE_S, get, ready, refused, wait_for

__all__ = ["PATIENCE_S", "Cluster", "Node", "RabbitMQ", "Server", "get", "ready", "refused", "wait_for"]
