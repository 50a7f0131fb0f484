"""Asks COUNT questions at once and prints the answers of answer.py: python ask.py QUEUE COUNT"""

import sys
import uuid

import ticketrail

PATIENCE_S = 5  # then a question expires, and is asked again


def main(queue: str, count: int) -> None:
    cluster, answers = ticketrail.Cluster(), f"answers-{uuid.uuid4()}"
    questions = {str(n): f"{n} * 7" for n in range(1, count + 1)}
    while questions:
        cluster.create_queue(answers, idle_expiry=20)  # the cluster deletes it when nobody has used it for so long
        messages = (
            ticketrail.Message(body=question.encode(), properties=ticketrail.Properties(correlation_id=number))
            for number, question in questions.items()
        )
        cluster.publish(queue, *messages, reply_to=answers, ttl=PATIENCE_S)
        try:
            while questions and (replies := cluster.receive(answers, max_messages=1_000, wait=PATIENCE_S)):
                for reply in replies:
                    if question := questions.pop(reply.correlation_id, None):
                        print(f"{question} = {reply.text()}", flush=True)
                cluster.acknowledge(replies)
        except ticketrail.NotFound:
            continue  # this machine slept, and its queue was deleted meanwhile


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(sys.argv[1], int(sys.argv[2]))
