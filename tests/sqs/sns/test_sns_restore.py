"""Consumers skip the ids that they know, so a restore must keep them."""

import json
import shutil

import aws
import pytest
from queues import Queue
from topics import Topic


def ids(queue):
    """Of each message, and of the envelope in it."""
    messages = queue.receive(VisibilityTimeout=0)
    return [(message["MessageId"], json.loads(message["Body"]).get("MessageId")) for message in messages]


@pytest.mark.slow
def test_messages_keep_their_ids_through_two_restores(new_cluster):
    cluster = new_cluster()
    (node,) = cluster.nodes
    queue = Queue.create(aws.client("sqs", node.sqs_url))
    topic = Topic.create(aws.client("sns", node.sqs_url), "orders")
    topic.subscribe(queue)
    for backup in ("first", "second"):
        sent, published = queue.send("{}")["MessageId"], topic.publish()["MessageId"]
        before = ids(queue)
        assert (before[-2][0], before[-1][1]) == (sent, published)
        cluster.cli("backup", f"--to={backup}")
        node.kill()
        shutil.rmtree(node.data)
        cluster.cli("restore", f"--from={backup}", *node.flags)
        node.start()
        queue, topic = (
            Queue(aws.client("sqs", node.sqs_url), queue.url),
            Topic(aws.client("sns", node.sqs_url), topic.arn),
        )
        assert ids(queue) == before
