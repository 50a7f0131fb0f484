"""The story of `support/kills.py`, with boto3."""

import aws
from botocore.exceptions import BotoCoreError, ClientError
from queues import Queue, bodies
from support.kills import check_kills


class Boto3:
    errors = (BotoCoreError, ClientError)

    def __init__(self, node, queue):
        self.queue = Queue(aws.client("sqs", node.sqs_url), f"/{aws.ACCOUNT}/{queue}")

    @staticmethod
    def create(node):
        return Queue.create(aws.client("sqs", node.sqs_url), VisibilityTimeout=600).name

    def publish(self, body):
        self.queue.send(body)

    def take(self):
        # The handle is valid until somebody else receives the message.
        self.message = self.queue.one(VisibilityTimeout=1)
        return self.message["Body"]

    def finish(self):
        self.queue.delete(self.message)

    def remaining(self):
        return [body for batch in iter(self.queue.receive, []) for body in bodies(batch)]

    def close(self):
        self.queue.sqs.close()


def test_all_that_was_answered_survives_kills(new_cluster):
    check_kills(new_cluster, Boto3)
