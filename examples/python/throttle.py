"""A queue that gives its workers no more than five messages a second: python throttle.py"""

import time

from google.protobuf.duration_pb2 import Duration
from ticketrail.v1 import consumer_service_pb2 as consuming
from ticketrail.v1 import consumer_service_pb2_grpc as consuming_grpc
from ticketrail.v1 import message_pb2 as messages
from ticketrail.v1 import publisher_service_pb2 as publishing
from ticketrail.v1 import publisher_service_pb2_grpc as publishing_grpc
from ticketrail.v1 import topology_service_pb2 as topology
from ticketrail.v1 import topology_service_pb2_grpc as topology_grpc

from connect import connect

channel = connect()
declare = topology_grpc.TopologyServiceStub(channel)
settings = topology.QueueSettings(messages_per_second=5)
declare.CreateQueue(topology.CreateQueueRequest(name="texts", settings=settings), timeout=30)

items = [
    publishing.PublishItem(routing_key="texts", message=messages.Message(body=f"text {n}".encode()))
    for n in range(1, 5)
]
publishing_grpc.PublisherServiceStub(channel).Publish(publishing.PublishRequest(items=items), timeout=30)

consumer = consuming_grpc.ConsumerServiceStub(channel)
request = consuming.ReceiveRequest(queue="texts", max_messages=10, wait=Duration(seconds=5))
began = time.monotonic()
sent = 0
# Where none comes, another worker has taken the rest.
while sent < len(items) and (deliveries := consumer.Receive(request, timeout=30).deliveries):
    for delivery in deliveries:
        print(f"{delivery.message.body.decode(errors='replace')} after {time.monotonic() - began:.1f}s", flush=True)
        done = consuming.SettleItem(receipt=delivery.receipt, kind=consuming.SETTLE_KIND_ACK)
        consumer.Settle(consuming.SettleRequest(queue="texts", items=[done]), timeout=30)
        sent += 1
