"""Debian's AWS CLI speaks forms and XML, and boto3 speaks JSON. They make the same calls, and get the same answers."""

import functools
import hashlib
import json
import re
import subprocess

import aws
import pytest
from botocore import xform_name
from botocore.exceptions import ClientError
from queues import Queue, attribute, bodies, entries, outcomes, texts
from support import PATIENCE_S, empty_namespace, wait_for

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("protocol", ["json"])]

# The first `aws` on the PATH may be a newer one, which speaks JSON.
DEBIANS_CLI = "/usr/bin/aws"
BODIES = [f"<größe> & {number}+1\r\n" for number in range(10)]
VARIES = re.compile("MessageId|ReceiptHandle|.*Timestamp")


def by_cli(url, operation, parameters):
    command = [DEBIANS_CLI, f"--endpoint-url={url}", "--output=json", "--debug", "sqs", xform_name(operation, "-")]
    command += ["--cli-input-json", json.dumps(parameters)]
    done = subprocess.run(command, env=aws.environment(url), capture_output=True, text=True, timeout=PATIENCE_S)
    assert aws.FORM_TYPE in done.stderr, f"the CLI sent no form:\n{done.stderr}"
    if done.returncode == 0:
        return json.loads(done.stdout or "{}")
    error = re.search(r"^An error occurred \((?P<Code>.+?)\) when .*? operation: (?P<Message>.*)", done.stderr, re.M)
    assert error, done.stderr
    return error.groupdict()


def by_boto3(sqs, operation, parameters):
    try:
        answer = getattr(sqs, xform_name(operation))(**parameters)
    except ClientError as error:
        return {field: error.response["Error"][field] for field in ("Code", "Message")}
    assert answer.pop("ResponseMetadata")["HTTPHeaders"]["content-type"] == aws.JSON_TYPE
    return answer


def comparable(value):
    """Without ids and times, and without empty lists, which XML cannot tell from absent ones."""
    if isinstance(value, dict):
        return {key: "varies" if VARIES.fullmatch(key) else comparable(one) for key, one in value.items() if one != []}
    return [comparable(one) for one in value] if isinstance(value, list) else value


def story(client):
    """Returns each operation with its answer. It leaves the last three messages as dead letters."""
    answers = []

    def call(operation, **parameters):
        answer = client(operation, parameters)
        answers.append((operation, comparable(answer)))
        return answer

    def receive(url, **parameters):
        everything = {"MaxNumberOfMessages": 10, "AttributeNames": ["All"], "MessageAttributeNames": ["All"]}
        return call("ReceiveMessage", QueueUrl=url, **everything, **parameters).get("Messages", [])

    def for_each(operation, messages, **fields):
        batch = entries(*({"ReceiptHandle": message["ReceiptHandle"], **fields} for message in messages))
        assert outcomes(call(operation, QueueUrl=jobs, Entries=batch)) == ["ok"] * len(messages)

    assert call("GetQueueUrl", QueueName="jobs")["Code"] == "AWS.SimpleQueueService.NonExistentQueue"
    dead = call("CreateQueue", QueueName="dead")["QueueUrl"]
    policy = {"deadLetterTargetArn": aws.arn("dead"), "maxReceiveCount": 2}
    settings = texts({"VisibilityTimeout": 600, "RedrivePolicy": policy})
    jobs = call("CreateQueue", QueueName="jobs", Attributes=settings)["QueueUrl"]

    attributes = {"width": attribute("640", "Number.int")}
    batch = entries(*({"MessageBody": body, "MessageAttributes": attributes} for body in BODIES))
    sent = call("SendMessageBatch", QueueUrl=jobs, Entries=batch)["Successful"]
    assert [one["MD5OfMessageBody"] for one in sent] == [hashlib.md5(body.encode()).hexdigest() for body in BODIES]
    first = receive(jobs, WaitTimeSeconds=20)
    assert bodies(first) == BODIES
    assert [one["MessageId"] for one in first] == [one["MessageId"] for one in sent]
    assert all(one["MessageAttributes"] == attributes for one in first)

    hidden = {"QueueUrl": jobs, "ReceiptHandle": first[0]["ReceiptHandle"]}
    assert call("ChangeMessageVisibility", **hidden, VisibilityTimeout=3600) == {}
    assert call("ChangeMessageVisibility", **hidden, VisibilityTimeout=43_201)["Code"] == "InvalidParameterValue"
    assert receive(jobs) == []
    assert call("DeleteMessage", **hidden) == {}
    for_each("DeleteMessageBatch", first[1:7])

    for_each("ChangeMessageVisibilityBatch", first[7:], VisibilityTimeout=0)
    second = receive(jobs, WaitTimeSeconds=20)
    assert bodies(second) == BODIES[7:]
    assert [one["Attributes"]["ApproximateReceiveCount"] for one in second] == ["2"] * 3
    for_each("ChangeMessageVisibilityBatch", second, VisibilityTimeout=0)
    # At Amazon it is this receive that moves them.
    assert receive(jobs) == []

    letters = receive(dead, WaitTimeSeconds=20, VisibilityTimeout=0)
    assert bodies(letters) == BODIES[7:]
    assert {one["Attributes"]["DeadLetterQueueSourceArn"] for one in letters} == {aws.arn("jobs")}
    assert call("ListDeadLetterSourceQueues", QueueUrl=dead) == {"queueUrls": [jobs]}
    left = call("GetQueueAttributes", QueueUrl=jobs, AttributeNames=["All"])["Attributes"]
    assert (left["ApproximateNumberOfMessages"], left["ApproximateNumberOfMessagesNotVisible"]) == ("0", "0")
    return answers


def test_the_cli_and_boto3_get_the_same_answers(node, sqs, follower_channel):
    of_boto3 = story(functools.partial(by_boto3, sqs))
    empty_namespace(follower_channel)
    assert story(functools.partial(by_cli, node.sqs_url)) == of_boto3

    # Debian's CLI is older than move tasks, so boto3 moves its dead letters back.
    jobs, dead = (Queue(sqs, sqs.get_queue_url(QueueName=name)["QueueUrl"]) for name in ("jobs", "dead"))
    sqs.start_message_move_task(SourceArn=dead.arn)

    def ended():
        tasks = sqs.list_message_move_tasks(SourceArn=dead.arn)["Results"]
        return [task for task in tasks if task["Status"] != "RUNNING"]

    (task,) = wait_for(ended)
    assert (task["Status"], task["ApproximateNumberOfMessagesMoved"]) == ("COMPLETED", 3)
    assert (bodies(jobs.receive()), dead.counts()) == (BODIES[7:], (0, 0, 0))
