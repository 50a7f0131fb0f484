"""Work that fails is tried again after waits that grow, and put aside in the end: python retry.py"""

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
from take import take

channel = connect()
declare = topology_grpc.TopologyServiceStub(channel)
declare.CreateQueue(topology.CreateQueueRequest(name="mail.dead"), timeout=30)
backoff = topology.RetryBackoff(
    base=Duration(nanos=200_000_000), max=Duration(seconds=600), first_at_once=True
)
settings = topology.QueueSettings(
    max_deliveries=4,
    dead_letter=topology.DeadLetterTarget(routing_key="mail.dead"),
    retry_backoff=backoff,
)
declare.CreateQueue(topology.CreateQueueRequest(name="mail", settings=settings), timeout=30)

item = publishing.PublishItem(routing_key="mail", message=messages.Message(body=b"to nobody"))
publishing_grpc.PublisherServiceStub(channel).Publish(publishing.PublishRequest(items=[item]), timeout=30)

consumer = consuming_grpc.ConsumerServiceStub(channel)
request = consuming.ReceiveRequest(queue="mail", wait=Duration(seconds=5), consumer_name="mailer")
failed_at = time.monotonic()
for _ in range(settings.max_deliveries):
    deliveries = consumer.Receive(request, timeout=30).deliveries
    if not deliveries:
        break  # another worker has taken it
    delivery = deliveries[0]
    print(f"try {delivery.delivery_count}, after {time.monotonic() - failed_at:.1f}s", flush=True)
    # With `delay=Duration(...)` the worker says when to try again, where it knows better than the queue.
    failed = consuming.SettleItem(
        receipt=delivery.receipt, kind=consuming.SETTLE_KIND_NACK, failure_reason="no such address"
    )
    consumer.Settle(consuming.SettleRequest(queue="mail", items=[failed]), timeout=30)
    failed_at = time.monotonic()

take(channel, "mail.dead")
