"""boto3, behind the fence of the tests for SQS."""

import aws
from botocore.exceptions import BotoCoreError, ClientError
from queues import Queue, bodies

from adapters.client import BATCH_MAX, WAIT_S, Client


class Sqs(Client):
    name = "sqs"
    proxy_setting = "sqs.proxy_protocol_from"
    publish_method = "sqs/SendMessage"
    receive_method = "sqs/ReceiveMessage"
    program = "Boto3"

    errors = (BotoCoreError, ClientError)
    at_full_quota = "ServiceUnavailable.*quota"
    at_short_disk = "ServiceUnavailable.*disk"
    without_right = "AccessDenied"
    without_tls = "InvalidSecurity.*https://"

    def __init__(self, access, queue):
        super().__init__(access, queue)
        sqs = aws.client(
            "sqs",
            f"{'https' if access.ca else 'http'}://{self.node.host}:{self.port}",
            config=aws.Config(read_timeout=access.timeout_s, connect_timeout=access.timeout_s),
            verify=access.ca and str(access.ca),
            aws_access_key_id="any",
            aws_secret_access_key="any",
            aws_session_token=access.token or None,
        )
        self.calls = Queue(sqs, f"/{aws.ACCOUNT}/{queue}")

    @staticmethod
    def port_of(node):
        return node.sqs_port

    def declare(self):
        Queue.create(self.calls.sqs, self.queue, VisibilityTimeout=600)

    def publish(self, body):
        self.calls.send(body)

    def receive(self):
        return bodies(self.calls.receive(BATCH_MAX, WaitTimeSeconds=WAIT_S))

    def take(self):
        # The handle is valid until somebody else receives the message.
        self.message = self.calls.one(VisibilityTimeout=1)
        return self.message["Body"]

    def finish(self):
        self.calls.delete(self.message)

    def remaining(self):
        return [body for batch in iter(self.calls.receive, []) for body in bodies(batch)]

    def close(self):
        self.calls.sqs.close()
