"""Prints what is ready in a queue, and acknowledges it. The other examples show with it who got what."""

from ticketrail.v1 import consumer_service_pb2 as consuming
from ticketrail.v1 import consumer_service_pb2_grpc as consuming_grpc


def take(channel, queue, max_messages=100):
    consumer = consuming_grpc.ConsumerServiceStub(channel)
    request = consuming.ReceiveRequest(queue=queue, max_messages=max_messages)
    deliveries = consumer.Receive(request, timeout=30).deliveries
    for delivery in deliveries:
        print(f"{queue}: {delivery.message.body.decode(errors='replace')}", flush=True)
    done = [consuming.SettleItem(receipt=d.receipt, kind=consuming.SETTLE_KIND_ACK) for d in deliveries]
    if done:
        consumer.Settle(consuming.SettleRequest(queue=queue, items=done), timeout=30)
