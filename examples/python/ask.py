"""Asks COUNT questions at once and prints the answers of answer.py: python ask.py QUEUE COUNT"""

import sys
import uuid
from datetime import timedelta

import grpc
import ticketrail as tr

PATIENCE = timedelta(seconds=5)  # then a question is gone, and asked again


def main(queue, count):
    cluster = tr.Cluster()
    answers = f"answers-{uuid.uuid4()}"
    questions = {str(n): f"{n} * 7" for n in range(1, count + 1)}
    while questions:
        try:
            ask(cluster, queue, questions, answers)
        except grpc.RpcError as error:
            if tr.reason(error) != "QUEUE_NOT_FOUND":  # this machine slept, and its queue was deleted meanwhile
                raise


def ask(cluster: tr.Cluster, queue: str, questions: dict[str, str], answers: str) -> None:
    """Asks all open questions, and takes out those that are answered in time."""
    # The cluster deletes it when nobody has used it for so long.
    settings = tr.QueueSettings(idle_expiry=timedelta(seconds=20))
    cluster.topology.CreateQueue(tr.CreateQueueRequest(name=answers, settings=settings))
    cluster.publish(queue, *(asked(number, question, answers) for number, question in questions.items()))
    request = tr.ReceiveRequest(queue=answers, max_messages=1_000, wait=PATIENCE)
    while questions and (deliveries := cluster.consumer.Receive(request).deliveries):
        for delivery in deliveries:
            question = questions.pop(delivery.message.properties.correlation_id, None)
            if question:
                print(f"{question} = {delivery.message.body.decode()}", flush=True)
        cluster.acknowledge(deliveries)


def asked(number, question, answers):
    properties = tr.Properties(correlation_id=number, reply_to=answers, ttl=PATIENCE)
    return tr.Message(body=question.encode(), properties=properties)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(sys.argv[1], int(sys.argv[2]))
