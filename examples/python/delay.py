"""A reminder that comes later, and one that is cancelled before: python delay.py"""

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
declare.CreateQueue(topology.CreateQueueRequest(name="reminders"), timeout=30)

items = [
    publishing.PublishItem(
        routing_key="reminders",
        message=messages.Message(
            # Or `deliver_at`, a time of day. With `ttl` it is of no use any more so long after that.
            body=text, properties=messages.Properties(delay=Duration(seconds=seconds))
        ),
    )
    for text, seconds in [(b"pay the bill", 1), (b"your table is free", 2)]
]
publisher = publishing_grpc.PublisherServiceStub(channel)
bill, _ = publisher.Publish(publishing.PublishRequest(items=items), timeout=30).results

# The bill is paid.
cancel = publishing.CancelDelayedRequest(queue="reminders", message_ids=[bill.message_id])
missing = publisher.CancelDelayed(cancel, timeout=30).missing_message_ids
print("too late to cancel" if missing else "cancelled")

consumer = consuming_grpc.ConsumerServiceStub(channel)
request = consuming.ReceiveRequest(queue="reminders", wait=Duration(seconds=20))
for delivery in consumer.Receive(request, timeout=30).deliveries:
    print("reminders:", delivery.message.body.decode(errors="replace"))
    done = consuming.SettleItem(receipt=delivery.receipt, kind=consuming.SETTLE_KIND_ACK)
    consumer.Settle(consuming.SettleRequest(queue="reminders", items=[done]), timeout=30)
