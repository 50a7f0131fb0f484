"""The story of `support/kills.py` over gRPC, whose port has no pytest suite of its own."""

import grpc
import ticketrail
from support import PATIENCE_S, wait_for
from support.kills import check_kills
from ticketrail.v1.consumer_service_pb2_grpc import ConsumerServiceStub
from ticketrail.v1.publisher_service_pb2_grpc import PublisherServiceStub


class Stubs:
    """The library would repeat a refused call until its deadline."""

    errors = (grpc.RpcError,)

    def __init__(self, node, queue):
        self.channel, self.queue = grpc.insecure_channel(node.endpoint, [("grpc.use_local_subchannel_pool", 1)]), queue
        self.publisher, self.consumer = PublisherServiceStub(self.channel), ConsumerServiceStub(self.channel)

    @staticmethod
    def create(node):
        with ticketrail.Cluster(node.endpoint, timeout=PATIENCE_S) as client:
            client.create_queue("jobs")
        return "jobs"

    def publish(self, body):
        item = {"routing_key": self.queue, "message": {"body": body.encode()}}
        self.publisher.Publish(ticketrail.PublishRequest(items=[item]), PATIENCE_S)

    def receive(self, count, lease_s):
        request = ticketrail.ReceiveRequest(queue=self.queue, max_messages=count, lease_duration={"seconds": lease_s})
        return list(self.consumer.Receive(request, PATIENCE_S).deliveries)

    def take(self):
        # A late ack is valid until somebody else receives the message.
        (self.delivery,) = wait_for(lambda: self.receive(1, lease_s=1))
        return self.delivery.message.body.decode()

    def finish(self):
        item = {"receipt": self.delivery.receipt, "kind": "SETTLE_KIND_ACK"}
        self.consumer.Settle(ticketrail.SettleRequest(queue=self.queue, items=[item]), PATIENCE_S)

    def remaining(self):
        batches = iter(lambda: self.receive(1000, lease_s=600), [])
        return [delivery.message.body.decode() for batch in batches for delivery in batch]

    def close(self):
        self.channel.close()


def test_all_that_was_answered_survives_kills(new_cluster):
    check_kills(new_cluster, Stubs)
