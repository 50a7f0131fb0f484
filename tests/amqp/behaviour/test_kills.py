"""The story of `support/kills.py`, with pika."""

import contextlib
import itertools

from pika.exceptions import AMQPError
from support import PATIENCE_S, get, ready
from support.kills import check_kills


class Pika:
    errors = (AMQPError,)

    def __init__(self, node, queue):
        self.node, self.queue = node, queue
        self.connect()

    def connect(self):
        self.channel = self.node.connect().channel()
        self.channel.confirm_delivery()

    @staticmethod
    def create(node):
        with node.connect() as connection:
            return connection.channel().queue_declare("jobs", durable=True).method.queue

    def publish(self, body):
        # A node disconnects its clients if an election takes long.
        if self.channel.is_closed:
            self.connect()
        self.channel.basic_publish("", self.queue, body)

    def take(self):
        self.delivery, _, body = get(self.channel, self.queue, auto_ack=False)
        return body.decode()

    def finish(self):
        self.channel.basic_ack(self.delivery.delivery_tag)
        # An ack has no answer. It is final once a later call has returned.
        ready(self.channel, self.queue)

    def remaining(self):
        count = ready(self.channel, self.queue)
        deliveries = self.channel.consume(self.queue, auto_ack=True, inactivity_timeout=PATIENCE_S)
        return [body.decode() for _, _, body in itertools.islice(deliveries, count)]

    def close(self):
        with contextlib.suppress(AMQPError):
            self.channel.connection.close()


def test_all_that_was_answered_survives_kills(new_cluster):
    check_kills(new_cluster, Pika)
