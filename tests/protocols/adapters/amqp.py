"""pika, with confirms."""

import contextlib
import itertools
import ssl

import pika
from pika.adapters.utils.connection_workflow import AMQPConnectorException
from pika.exceptions import AMQPError
from support import get, ready

from adapters.client import BATCH_MAX, Client


class Amqp(Client):
    name = "amqp"
    proxy_setting = "amqp.proxy_protocol_from"
    publish_method = "amqp/basic.publish"
    program = "Pika"

    errors = (AMQPError, AMQPConnectorException, OSError)
    at_full_quota = "NackError"
    at_short_disk = "ConnectionBlockedTimeout"  # The publish waits, until this client gives up.
    without_right = "403"
    without_tls = "403.*amqps://"

    may_hide_its_last_confirm = True  # pika raises the close that arrives together with it.
    may_pause_reading_for_ever = True  # pika reads nothing while a job runs.

    answers_in_one_piece = False

    def __init__(self, access, queue):
        super().__init__(access, queue)
        self.deliveries = None
        self._connect()

    @staticmethod
    def port_of(node):
        return node.port

    def declare(self):
        self.channel.queue_declare(self.queue, durable=True)

    def publish(self, body):
        # A node disconnects its clients if an election takes long.
        if self.channel.is_closed:
            self._connect()
        self.channel.basic_publish("", self.queue, body)

    def receive(self):
        if not self.deliveries:
            self.channel.basic_qos(prefetch_count=BATCH_MAX)
            self.deliveries = self.channel.consume(self.queue, inactivity_timeout=self.access.timeout_s)
        _, _, body = next(self.deliveries)
        return [] if body is None else [body.decode()]

    def is_waiting(self):
        with Amqp(self.access._replace(port=0), self.queue) as other:
            return other.channel.queue_declare(self.queue, passive=True).method.consumer_count > 0

    def take(self):
        self.delivery, _, body = get(self.channel, self.queue, auto_ack=False)
        return body.decode()

    def finish(self):
        self.channel.basic_ack(self.delivery.delivery_tag)
        # An ack has no answer. It is final once a later call has returned.
        ready(self.channel, self.queue)

    def remaining(self):
        count = ready(self.channel, self.queue)
        deliveries = self.channel.consume(self.queue, auto_ack=True, inactivity_timeout=self.access.timeout_s)
        bodies = [body.decode() for _, _, body in itertools.islice(deliveries, count)]
        self.channel.cancel()
        return bodies

    def close(self):
        with contextlib.suppress(AMQPError):
            self.channel.connection.close()

    def _connect(self):
        access, host = self.access, self.node.host
        parameters = pika.ConnectionParameters(
            host,
            self.port,
            credentials=pika.PlainCredentials(access.user or "guest", access.token or "guest"),
            ssl_options=access.ca and pika.SSLOptions(ssl.create_default_context(cafile=access.ca), host),
            heartbeat=0,
            socket_timeout=access.timeout_s,
            stack_timeout=access.timeout_s,
            blocked_connection_timeout=2,
        )
        self.channel = pika.BlockingConnection(parameters).channel()
        self.channel.confirm_delivery()
