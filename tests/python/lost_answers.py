"""Programs whose answers are lost by tests/tests/processes/lost_answers/python.rs: `lost_answers.py FUNCTION QUEUE`."""

import os
import sys
import threading
from unittest.mock import patch

import grpc
import ticketrail as tr
from ticketrail.v1.publisher_service_pb2_grpc import PublisherServiceStub


class Clock:
    """Time that passes only for who sleeps, and at once."""

    now_s = 0.0

    def monotonic(self) -> float:
        return self.now_s

    def sleep(self, seconds: float) -> None:
        self.now_s += seconds


def publish_150(queue: str) -> None:
    tr.Cluster().publish(queue, *(b"%d" % number for number in range(150)))


def publish_each_request_twice(queue: str) -> None:
    publisher = tr.Cluster().publisher
    opened = publisher.OpenProducer(tr.OpenProducerRequest())
    sequence = tr.ProducerSequence(producer_id=opened.producer_id, epoch=opened.epoch, first_sequence=1)
    items = [tr.PublishItem(routing_key=queue, message=tr.Message(body=b"the same"))]
    for request in (
        tr.PublishRequest(items=items),
        tr.PublishRequest(items=items, request_id="order-7"),
        tr.PublishRequest(items=items, producer=sequence),
    ):
        for _ in range(2):
            print("stored", publisher.Publish(request).results[0].message_id)


def publish_while_time_flies(queue: str) -> None:
    clock = Clock()
    with patch("time.monotonic", clock.monotonic), patch("time.sleep", clock.sleep):
        try:
            tr.Cluster().publish(queue, b"once")
            print("stored")
        except grpc.RpcError:
            print("given up")


def publish_impatiently(queue: str) -> None:
    with patch("ticketrail.retry.ANSWERED_WITHIN_S", 0.3):
        tr.Cluster().publish(queue, b"once")


def publish_large_by_stubs(queue: str) -> None:
    item = tr.PublishItem(routing_key=queue, message=tr.Message(body=bytes(600_000)))
    PublisherServiceStub(tr.connect()).Publish(tr.PublishRequest(items=[item], request_id="large"), timeout=50)


def purge(queue: str) -> None:
    try:
        tr.Cluster().queues.PurgeQueue(tr.PurgeQueueRequest(queue=queue))
        print("purged")
    except grpc.RpcError:
        print("unknown")


def receive_6(queue: str) -> None:
    cluster = tr.Cluster()
    plain = tr.ReceiveRequest(queue=queue, max_messages=2)
    named = tr.ReceiveRequest(queue=queue, max_messages=2, receive_attempt_id=f"process-{os.getpid()}")
    first, second, _, third = (cluster.consumer.Receive(request) for request in (plain, plain, named, named))
    for answer in (first, second, third):
        for delivery in answer.deliveries:
            print("received", delivery.message.body.decode())
        cluster.acknowledge(answer.deliveries)


def work_on_6(queue: str) -> None:
    last_has_come = threading.Event()

    def handle(delivery: tr.Delivery) -> None:
        os.write(1, b"began %s\n" % delivery.message.body)  # in one piece, whatever other threads write
        match delivery.message.body:
            case b"0":
                last_has_come.wait()  # so it runs while streams break
            case b"1":
                raise ValueError("broken")
            case b"2":
                raise tr.Reject
            case b"5":
                last_has_come.set()

    tr.work(queue, handle, threads=3)


if __name__ == "__main__":
    globals()[sys.argv[1]](sys.argv[2])
