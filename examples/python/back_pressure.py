"""A producer waits while its queue is full, and goes on when it takes messages again: python back_pressure.py"""

import threading
import time

import grpc
from google.protobuf.duration_pb2 import Duration
from ticketrail.v1 import consumer_service_pb2 as consuming
from ticketrail.v1 import consumer_service_pb2_grpc as consuming_grpc
from ticketrail.v1 import message_pb2 as messages
from ticketrail.v1 import publisher_service_pb2 as publishing
from ticketrail.v1 import publisher_service_pb2_grpc as publishing_grpc
from ticketrail.v1 import topology_service_pb2 as topology
from ticketrail.v1 import topology_service_pb2_grpc as topology_grpc

from connect import connect

PICTURES = 300

channel = connect()
declare = topology_grpc.TopologyServiceStub(channel)
settings = topology.QueueSettings(max_messages=100)
declare.CreateQueue(topology.CreateQueueRequest(name="pictures", settings=settings), timeout=30)


def work():
    """Takes and acknowledges all of them."""
    consumer = consuming_grpc.ConsumerServiceStub(channel)
    request = consuming.ReceiveRequest(queue="pictures", max_messages=20, wait=Duration(seconds=5))
    done = 0
    # Where none comes, another worker has taken the rest.
    while done < PICTURES and (deliveries := consumer.Receive(request, timeout=30).deliveries):
        items = [consuming.SettleItem(receipt=d.receipt, kind=consuming.SETTLE_KIND_ACK) for d in deliveries]
        consumer.Settle(consuming.SettleRequest(queue="pictures", items=items), timeout=30)
        done += len(items)


def has_capacity_for(items):
    """Publishes them, all or none."""
    try:
        publisher.Publish(publishing.PublishRequest(items=items), timeout=30)
        return True
    except grpc.RpcError as error:
        if dict(error.trailing_metadata()).get("ticketrail-reason") in ("QUEUE_FULL", "OVERLOADED"):
            return False  # the queue is full, or the cluster short of something: later
        raise


worker = None
publisher = publishing_grpc.PublisherServiceStub(channel)
for first in range(0, PICTURES, 10):
    items = [
        publishing.PublishItem(routing_key="pictures", message=messages.Message(body=f"picture {n}".encode()))
        for n in range(first, first + 10)
    ]
    while not has_capacity_for(items):
        if not (worker and worker.is_alive()):
            print(f"full after {first} pictures; now a worker begins", flush=True)
            worker = threading.Thread(target=work)
            worker.start()
        time.sleep(0.1)  # `RetryInfo` in the details of the error has a better time
print(f"{PICTURES} pictures published")
if worker:
    worker.join()
