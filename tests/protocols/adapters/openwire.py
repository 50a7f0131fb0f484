"""ActiveMQ's Java client, whose acks wait for their answers."""

import contextlib
from collections.abc import Iterator

import jms

from adapters.amqp import Amqp
from adapters.client import BATCH_MAX, Client


class OpenWire(Client):
    name = "openwire"
    proxy_setting = "activemq.proxy_protocol_from"
    publish_method = "openwire/send"
    program = "ActiveMQ"

    errors = (jms.JMSException,)
    at_full_quota = "ResourceAllocationException.*quota"
    at_short_disk = "ResourceAllocationException.*disk"
    without_right = "JMSSecurityException"
    without_tls = "ssl://"

    may_hide_its_last_confirm = True  # The client fails its calls when it reads the end of the connection.
    may_pause_reading_for_ever = True
    answers_in_one_piece = False

    is_waiting = Amqp.is_waiting

    def __init__(self, access, queue):
        super().__init__(access, queue)
        self._connect()

    @staticmethod
    def port_of(node):
        return node.openwire_port

    def declare(self):
        self._consumer(0)

    def publish(self, body):
        # A node disconnects its clients if an election takes long.
        if self.jms.connection.isTransportFailed():
            self.close()
            self._connect()
        self.jms.send(jms.to_queue(self.queue), body)

    def receive(self):
        body = self._next(BATCH_MAX)
        return [] if body is None else [body]

    def take(self):
        return self._next(0)

    def finish(self):
        self.message.acknowledge()

    def remaining(self):
        return [body_of(message) for message in iter(self._consumer(0).receiveNoWait, None)]

    def close(self):
        self.jms.close()

    def _connect(self):
        access, wait_ms = self.access, int(self.access.timeout_s * 1000)
        options = {"userName": access.user, "password": access.token, "sendAcksAsync": False}
        options |= {"connectResponseTimeout": wait_ms, "closeTimeout": wait_ms}
        address = jms.url(self.port, "ssl" if access.ca else "tcp")
        # By default it gives up after 30 s without a byte.
        address += f"?wireFormat.maxInactivityDuration={max(wait_ms, 30_000)}"
        self.jms, self.consumers = jms.Program(address, jms.INDIVIDUAL, access.ca, **options), {}

    def _consumer(self, prefetch):
        if prefetch not in self.consumers:
            self.consumers[prefetch] = self.jms.consumer(jms.to_queue(f"{self.queue}?consumer.prefetchSize={prefetch}"))
        return self.consumers[prefetch]

    def _next(self, prefetch):
        with self._with_the_cause():
            self.message = self._consumer(prefetch).receive(int(self.access.timeout_s * 1000))
        return None if self.message is None else body_of(self.message)

    @contextlib.contextmanager
    def _with_the_cause(self) -> Iterator[None]:
        """Only the `ExceptionListener` hears why a connection has ended."""
        try:
            yield
        finally:
            if self.jms.connection.isTransportFailed():
                raise jms.JMSException(self.jms.errors())


def body_of(message):
    return message.getText() if hasattr(message, "getText") else jms.bytes_of(message).decode()
