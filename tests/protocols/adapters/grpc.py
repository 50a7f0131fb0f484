"""The stubs of the project's Python library. The library itself would repeat a refused call until its deadline."""

import grpc
import ticketrail
from support import wait_for
from ticketrail.v1.consumer_service_pb2_grpc import ConsumerServiceStub
from ticketrail.v1.publisher_service_pb2_grpc import PublisherServiceStub
from ticketrail.v1.topology_service_pb2_grpc import TopologyServiceStub

from adapters.client import BATCH_MAX, WAIT_S, Client

OPTIONS = [("grpc.use_local_subchannel_pool", 1), ("grpc.max_receive_message_length", -1)]


class Grpc(Client):
    name = "grpc"
    proxy_setting = "proxy_protocol_from"
    publish_method = "PublisherService/Publish"
    receive_method = "ConsumerService/Receive"
    program = "grpc-python"

    errors = (grpc.RpcError,)
    at_full_quota = "RESOURCE_EXHAUSTED.*quota"
    at_short_disk = "RESOURCE_EXHAUSTED.*disk"
    without_right = "PERMISSION_DENIED"
    without_tls = "UNAUTHENTICATED.*https://"

    is_multiplexed = True

    def __init__(self, access, queue):
        super().__init__(access, queue)
        target = f"{self.node.host}:{self.port}"
        if access.ca:
            self.channel = grpc.secure_channel(target, grpc.ssl_channel_credentials(access.ca.read_bytes()), OPTIONS)
        else:
            self.channel = grpc.insecure_channel(target, OPTIONS)
        self.publisher, self.consumer = PublisherServiceStub(self.channel), ConsumerServiceStub(self.channel)
        login = [("authorization", f"Bearer {access.token}")] if access.token else []
        self.options = {"timeout": access.timeout_s, "metadata": login}

    @staticmethod
    def port_of(node):
        return node.grpc_port

    def declare(self):
        TopologyServiceStub(self.channel).CreateQueue(ticketrail.CreateQueueRequest(name=self.queue), **self.options)

    def publish(self, body):
        item = {"routing_key": self.queue, "message": {"body": body.encode()}}
        self.publisher.Publish(ticketrail.PublishRequest(items=[item]), **self.options)

    def receive(self):
        return bodies(self._receive(BATCH_MAX, wait={"seconds": WAIT_S}))

    def take(self):
        # A late ack is valid until somebody else receives the message.
        (self.delivery,) = wait_for(lambda: self._receive(1, lease_s=1))
        return self.delivery.message.body.decode()

    def finish(self):
        item = {"receipt": self.delivery.receipt, "kind": "SETTLE_KIND_ACK"}
        self.consumer.Settle(ticketrail.SettleRequest(queue=self.queue, items=[item]), **self.options)

    def remaining(self):
        return [body for batch in iter(lambda: self._receive(1000), []) for body in bodies(batch)]

    def close(self):
        self.channel.close()

    def _receive(self, count, lease_s=600, **fields):
        fields |= {"queue": self.queue, "max_messages": count, "lease_duration": {"seconds": lease_s}}
        return list(self.consumer.Receive(ticketrail.ReceiveRequest(**fields), **self.options).deliveries)


def bodies(deliveries):
    return [delivery.message.body.decode() for delivery in deliveries]
