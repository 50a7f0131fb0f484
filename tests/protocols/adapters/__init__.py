"""One adapter for each protocol. A new protocol joins all tests of the table through `PROTOCOLS`."""

from adapters.amqp import Amqp
from adapters.amqp1 import Amqp1
from adapters.client import Access, Client, new_name
from adapters.grpc import Grpc
from adapters.kafka import Kafka
from adapters.mqtt import Mqtt
from adapters.openwire import OpenWire
from adapters.redis import Redis
from adapters.servicebus import ServiceBus
from adapters.sqs import Sqs
from adapters.stomp import Stomp

PROTOCOLS: list[type[Client]] = [Grpc, Amqp, Redis, Sqs, Kafka, OpenWire, Stomp, Amqp1, ServiceBus, Mqtt]

__all__ = ["PROTOCOLS", "Access", "Client", "new_name"]
