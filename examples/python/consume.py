"""Consumes a queue through a subscription: python consume.py QUEUE

The node pushes while fewer than `prefetch` messages are unsettled; acknowledgements go back on the same
stream, each as soon as its message is done: that renews the leases of those behind it. gRPC repeats calls
but not streams that broke: the loop in `main` opens the next one, and `session_id` takes the leases along.
Messages may come twice then. Ends with Ctrl-C.
"""

import queue
import sys
import time

import grpc
from ticketrail import connect, reason  # `connect` gives a gRPC channel to all nodes
from ticketrail.v1 import consumer_service_pb2 as consuming
from ticketrail.v1 import consumer_service_pb2_grpc as consuming_grpc


def consume(consumer: consuming_grpc.ConsumerServiceStub, open_frame: consuming.ConsumeOpen) -> None:
    """Processes the deliveries of one subscription until it breaks."""
    requests: queue.SimpleQueue[consuming.ConsumeRequest | None] = queue.SimpleQueue()  # what we send
    requests.put(consuming.ConsumeRequest(open=open_frame))
    try:
        for frame in consumer.Consume(iter(requests.get, None)):
            if frame.HasField("opened"):
                open_frame.session_id = frame.opened.session_id
            elif frame.HasField("deliveries"):
                for delivery in frame.deliveries.deliveries:
                    print("worked on", delivery.message.body.decode(errors="replace"), flush=True)
                    done = consuming.SettleRange(first_delivery_id=delivery.delivery_id, kind=consuming.SETTLE_KIND_ACK)
                    settlement = consuming.ConsumeSettlement(ranges=[done])
                    requests.put(consuming.ConsumeRequest(settlement=settlement))
            elif frame.HasField("go_away"):
                return  # the node stops; the leases go along to the next
    finally:
        requests.put(None)  # nothing more to send


def main(queue_name: str) -> None:
    consumer = consuming_grpc.ConsumerServiceStub(connect())
    open_frame = consuming.ConsumeOpen(queue=queue_name, prefetch=50, consumer_name="example consumer")
    while True:
        try:
            consume(consumer, open_frame)
        except grpc.RpcError as error:
            if error.code() == grpc.StatusCode.NOT_FOUND and open_frame.session_id:
                open_frame.session_id = b""  # away for too long: what was leased is delivered again by itself
            elif error.code() not in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.ABORTED):
                raise
            elif reason(error) == "TLS_FAILED" and not open_frame.session_id:
                raise  # it was never connected, so TICKETRAIL_CA is probably wrong
            print("the stream broke; once more:", error.details(), file=sys.stderr)
            time.sleep(0.1)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
