"""Work that was rejected is looked at and sent back, once the worker is repaired: python replay.py"""

import time

from ticketrail.v1 import consumer_service_pb2 as consuming
from ticketrail.v1 import consumer_service_pb2_grpc as consuming_grpc
from ticketrail.v1 import dead_letter_service_pb2 as dead
from ticketrail.v1 import dead_letter_service_pb2_grpc as dead_grpc
from ticketrail.v1 import message_pb2 as messages
from ticketrail.v1 import publisher_service_pb2 as publishing
from ticketrail.v1 import publisher_service_pb2_grpc as publishing_grpc
from ticketrail.v1 import topology_service_pb2 as topology
from ticketrail.v1 import topology_service_pb2_grpc as topology_grpc

from connect import connect
from take import take

channel = connect()
declare = topology_grpc.TopologyServiceStub(channel)
declare.CreateQueue(topology.CreateQueueRequest(name="drinks.dead"), timeout=30)
settings = topology.QueueSettings(dead_letter=topology.DeadLetterTarget(routing_key="drinks.dead"))
declare.CreateQueue(topology.CreateQueueRequest(name="drinks", settings=settings), timeout=30)


def header(customer):
    return messages.Header(key="customer", value=messages.HeaderValue(text=customer))


items = [
    publishing.PublishItem(
        routing_key="drinks", message=messages.Message(body=drink, headers=[header(customer)])
    )
    for customer, drink in [("ann", b"coffee"), ("ben", b"tea"), ("ann", b"water")]
]
publishing_grpc.PublisherServiceStub(channel).Publish(publishing.PublishRequest(items=items), timeout=30)

# A worker that understands none of them.
consumer = consuming_grpc.ConsumerServiceStub(channel)
taken = consumer.Receive(consuming.ReceiveRequest(queue="drinks", max_messages=3), timeout=30).deliveries
hopeless = [
    consuming.SettleItem(receipt=d.receipt, kind=consuming.SETTLE_KIND_REJECT, failure_reason="not on the menu")
    for d in taken
]
if hopeless:  # another worker may have been quicker
    consumer.Settle(consuming.SettleRequest(queue="drinks", items=hopeless), timeout=30)

# Which are there? Nothing is taken, or changed, by looking. Many would come in pages.
of_ann = messages.MessageFilter(headers=[header("ann")], reasons=[messages.DEATH_REASON_REJECTED])
look = consuming.PeekRequest(queue="drinks.dead", filter=of_ann, dead_letters_only=True)
for letter in consumer.Peek(look, timeout=30).messages:
    death = next(death for death in letter.deaths if death.is_last)
    print(f"dead: {letter.message.body.decode(errors='replace')}, rejected in {death.queue}")

# Back to where each came from. This only begins it: the job goes on whatever becomes of us.
letters = dead_grpc.DeadLetterServiceStub(channel)
redrive = dead.RedriveDeadLettersRequest(queue="drinks.dead", filter=of_ann, messages_per_second=100)
job = letters.RedriveDeadLetters(redrive, timeout=30).job
while job.state == dead.JOB_STATE_RUNNING:
    time.sleep(0.1)
    job = letters.GetJob(dead.GetJobRequest(job_id=job.id), timeout=30).job
print(f"{job.moved} sent back")

take(channel, "drinks")
