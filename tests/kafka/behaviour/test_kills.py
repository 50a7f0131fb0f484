"""The story of `support/kills.py`, with librdkafka."""

import rdkafka
from batches import Record
from confluent_kafka import KafkaException, TopicPartition
from raw import LATEST, Client, ok
from support.kills import check_kills

# It waits for longer than a leader without a majority takes to give up.
ONE_TRY = {"acks": 1, "retries": 0, "message.timeout.ms": 6000, "reconnect.backoff.max.ms": 200}


class Librdkafka:
    """Positions are raw requests, since librdkafka repeats a commit until its session ends."""

    errors = (KafkaException, ConnectionError)

    def __init__(self, node, queue):
        self.node, self.topic = node, queue
        self.producer = rdkafka.producer(node, ONE_TRY)

    @staticmethod
    def create(node):
        # The name decides to which node a producer is sent.
        with Client(node) as raw:
            topics = (raw.create(f"jobs-{number}", 1) for number in range(99))
            return next(topic for topic in topics if raw.describe(topic).partitions[0].leader_id == node.id)

    def publish(self, body):
        rdkafka.produce(self.producer, self.topic, [Record(body.encode())])

    def read(self, count=None):
        with Client(self.node) as raw, rdkafka.consumer(self.node, "reader", {"enable.auto.commit": False}) as consumer:
            self.position = max(raw.position("billing", self.topic), 0)
            count = count or ok(raw.list_offset(self.topic, LATEST)).offset - self.position
            consumer.assign([TopicPartition(self.topic, 0, self.position)])
            return [record.value().decode() for record in rdkafka.consume(consumer, count)]

    def take(self):
        return self.read(1)[0]

    def finish(self):
        with Client(self.node) as raw:
            if code := raw.commit("billing", self.topic, self.position + 1).error_code:
                raise KafkaException(code)

    def remaining(self):
        return self.read()

    def close(self):
        del self.producer


def test_all_that_was_answered_survives_kills(new_cluster):
    check_kills(new_cluster, Librdkafka)
