"""librdkafka, and raw requests where a test needs one connection. A queue is a topic with one partition."""

import contextlib
import functools
import ssl
from types import SimpleNamespace

import raw
import rdkafka
from batches import Record, batch, decode
from confluent_kafka import KafkaError, KafkaException, TopicPartition
from sasl import authenticate

from adapters.client import BATCH_MAX, WAIT_S, Client, new_name

# It waits for longer than a leader without a majority takes to give up.
ONE_TRY = {"acks": 1, "retries": 0, "message.timeout.ms": 6000, "message.max.bytes": 2 << 20}


class RawKafka(Client):
    name = "kafka"
    proxy_setting = "kafka.proxy_protocol_from"
    publish_method = "kafka/Produce"
    receive_method = "kafka/Fetch"
    program = "mailer"

    errors = (KafkaException, OSError)
    at_full_quota = "NOT_ENOUGH_REPLICAS"
    at_short_disk = "KafkaError"
    without_right = "TOPIC_AUTHORIZATION_FAILED"
    without_tls = "AUTHENTICATION_FAILED"

    right_to_receive = "peek"  # A fetch removes nothing.
    creates_streams = True
    stops_waiting_without_its_right = False  # The right is checked when records arrive.

    def __init__(self, access, queue):
        super().__init__(access, queue)
        self.opened, self.received = contextlib.ExitStack(), 0

    @staticmethod
    def port_of(node):
        return node.kafka_port

    @classmethod
    def on_one_connection(cls):
        return RawKafka

    def declare(self):
        # The name decides to which node a producer is sent, unless it comes through a proxy.
        for _ in range(99):
            (partition,) = self.raw.describe(self.raw.create(self.queue, 1)).partitions
            if self.access.port or partition.leader_id == self.node.id:
                return
            self.queue = new_name(self.access.user or "jobs")
        raise AssertionError("the node leads no topic")

    def publish(self, body):
        checked(self.raw.produce(self.queue, batch([body.encode()])))

    def receive(self):
        answer = self.raw.fetch(self.queue, self.received, each_max=BATCH_MAX << 20, max_wait_ms=WAIT_S * 1000)
        records = decode(checked(answer).records or b"")
        self.received += len(records)
        return [record.value.decode() for record in records.values()]

    def take(self):
        return self._read(1)[0]

    def finish(self):
        checked(self.raw.commit(self.queue, self.queue, self.position + 1))

    def remaining(self):
        return self._read()

    def close(self):
        self.opened.close()

    @functools.cached_property
    def raw(self):
        access, address = self.access, SimpleNamespace(host=self.node.host, kafka_port=self.port)
        tls = access.ca and ssl.create_default_context(cafile=access.ca)
        connection = self.opened.enter_context(raw.Client(address, self.program, tls))
        connection.socket.settimeout(access.timeout_s)
        if access.token:
            checked(authenticate(connection, access.user, access.token, "PLAIN"))
        return connection

    def _read(self, count=None):
        """From the position of the group that is named like the topic."""
        self.position = max(self.raw.position(self.queue, self.queue), 0)
        count = count or raw.ok(self.raw.list_offset(self.queue, raw.LATEST)).offset - self.position
        return [value.decode() for value in self._values(self.position, count)] if count else []

    def _values(self, first, count):
        return self.raw.values(self.queue)[first : first + count]


class Kafka(RawKafka):
    """librdkafka opens several connections, to the addresses that the nodes advertise.

    Positions are still raw requests, since it repeats a commit until its session ends.
    """

    def publish(self, body):
        rdkafka.produce(self.producer, self.queue, [Record(body.encode())])

    def receive(self):
        return [record.value().decode() for record in rdkafka.checked(self.consumer.consume(1, WAIT_S))]

    def close(self):
        super().close()
        vars(self).pop("producer", None)

    @functools.cached_property
    def producer(self):
        return rdkafka.producer(self.node, self._settings() | ONE_TRY)

    @functools.cached_property
    def consumer(self):
        return self.opened.enter_context(self._consumer(0))

    def _values(self, first, count):
        with self._consumer(first) as consumer:
            return [record.value() for record in rdkafka.consume(consumer, count)]

    @contextlib.contextmanager
    def _consumer(self, offset):
        with rdkafka.consumer(self.node, self.queue, self._settings() | {"enable.auto.commit": False}) as consumer:
            consumer.assign([TopicPartition(self.queue, 0, offset)])
            yield consumer

    def _settings(self):
        access = self.access
        settings = {
            "bootstrap.servers": f"{self.node.host}:{self.port}",
            "client.id": self.program,
            "reconnect.backoff.max.ms": 200,
            "security.protocol": ("SASL_" if access.token else "") + ("SSL" if access.ca else "PLAINTEXT"),
        }
        if access.ca:
            settings["ssl.ca.location"] = str(access.ca)
        if access.token:
            settings |= {"sasl.mechanism": "PLAIN", "sasl.username": access.user, "sasl.password": access.token}
        return settings


def checked(answer):
    if answer.error_code:
        raise KafkaException(KafkaError(answer.error_code))
    return answer
