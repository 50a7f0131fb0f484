"""Attributes of queues read back as they were set. What cannot be enforced is refused. Nothing expires unasked."""

import json
import time

import aws
import pytest
from aws import refused
from queues import Queue, texts
from support import wait_for

pytestmark = aws.FORMS_ARE_SLOW

DEFAULTS = {
    "DelaySeconds": "0",
    "MaximumMessageSize": "1048576",
    "MessageRetentionPeriod": "345600",
    "ReceiveMessageWaitTimeSeconds": "0",
    "VisibilityTimeout": "30",
}
LEAST = texts(dict(zip(DEFAULTS, [0, 1024, 60, 0, 0], strict=True)))
GREATEST = texts(dict(zip(DEFAULTS, [900, 1048576, 1209600, 20, 43200], strict=True)))
ENCRYPTION = [{"KmsMasterKeyId": "alias/aws/sqs"}, {"SqsManagedSseEnabled": "true"}]


def policy(*effects):
    statements = [{"Effect": effect, "Principal": "*", "Action": "sqs:*", "Sid": "<é&>"} for effect in effects]
    return {"Version": "2012-10-17", "Statement": statements}


def test_a_new_queue_has_amazons_defaults(queue):
    attributes = queue.attributes()
    for name in ("CreatedTimestamp", "LastModifiedTimestamp"):
        assert abs(int(attributes.pop(name)) - time.time()) < 60
    counts = {f"ApproximateNumberOfMessages{kind}": "0" for kind in ("", "NotVisible", "Delayed")}
    assert attributes == DEFAULTS | counts | {"QueueArn": queue.arn, "SqsManagedSseEnabled": "false"}


def test_only_the_attributes_that_were_asked_for_and_are_set_come_back(queue):
    assert queue.attributes("DelaySeconds", "Policy", "RedrivePolicy") == {"DelaySeconds": "0"}
    assert "Attributes" not in queue.get_queue_attributes()


def test_the_ends_of_each_range_read_back(create):
    queue = create(**LEAST)
    assert queue.attributes(*DEFAULTS) == LEAST
    for values in (GREATEST, DEFAULTS, LEAST):
        queue.set(**values)
        assert queue.attributes(*DEFAULTS) == values
        create(**values)


def test_a_change_leaves_the_other_attributes_alone(create):
    queue = create(**GREATEST)
    queue.set(VisibilityTimeout=5)
    assert queue.attributes(*DEFAULTS) == GREATEST | {"VisibilityTimeout": "5"}


@pytest.mark.slow
def test_a_change_has_its_time(queue):
    before = queue.attributes()
    wait_for(lambda: time.time() > int(before["LastModifiedTimestamp"]) + 1)
    queue.set(DelaySeconds=1)
    after = queue.attributes()
    assert after["CreatedTimestamp"] == before["CreatedTimestamp"]
    assert int(after["LastModifiedTimestamp"]) > int(before["LastModifiedTimestamp"])


def test_the_attributes_of_a_fifo_queue_read_back(create):
    queue = create("jobs.fifo")
    defaults = {"ContentBasedDeduplication": "false", "DeduplicationScope": "queue", "FifoThroughputLimit": "perQueue"}
    assert queue.attributes("FifoQueue", *defaults) == {"FifoQueue": "true", **defaults}
    changed = dict(zip(defaults, ["true", "messageGroup", "perMessageGroupId"], strict=True))
    queue.set(**changed)
    assert queue.attributes(*changed) == changed


def test_what_terraform_sends_for_a_plain_queue_is_taken(create):
    unset = {"Policy": "", "RedrivePolicy": "", "RedriveAllowPolicy": "", "KmsMasterKeyId": ""}
    queue = create(**DEFAULTS, SqsManagedSseEnabled=False)
    queue.set(**unset)
    assert queue.attributes(*DEFAULTS, *unset) == DEFAULTS


def test_a_policy_that_allows_is_kept_until_it_is_emptied(create):
    queue = create(Policy=policy("Allow"))
    assert json.loads(queue.attributes()["Policy"]) == policy("Allow")
    # Amazon takes 8,192 bytes.
    long = json.dumps(policy(*["Allow"] * 90))
    queue.set(Policy=long)
    assert queue.attributes()["Policy"] == long
    queue.set(Policy="")
    assert "Policy" not in queue.attributes()


def test_a_policy_that_denies_is_refused(queue, create):
    alone = {"Statement": policy("Deny")["Statement"][0]}
    for denying in (policy("Allow", "Deny"), alone, json.dumps(alone).replace("Deny", r"\u0044eny")):
        with refused("InvalidAttributeValue", "Policy", "Deny"):
            queue.set(Policy=denying, DelaySeconds=1)
    with refused("InvalidAttributeValue", "Policy", "Deny"):
        create("other", Policy=policy("Deny"))
    assert queue.attributes("Policy", "DelaySeconds") == {"DelaySeconds": "0"}


def test_permissions_are_refused_by_name(queue):
    with refused("UnsupportedOperation", "AddPermission"):
        queue.add_permission(Label="a", AWSAccountIds=["111122223333"], Actions=["SendMessage"])
    with refused("UnsupportedOperation", "RemovePermission"):
        queue.remove_permission(Label="a")


def test_encryption_is_refused_by_name(queue, create):
    for attributes in ENCRYPTION:
        with refused("InvalidAttributeValue", *attributes, "keep_encryption_attributes"):
            create("secret", **attributes)
        with refused("InvalidAttributeValue", *attributes, "keep_encryption_attributes"):
            queue.set(**attributes)


@pytest.mark.slow
def test_a_setting_keeps_the_attributes_of_encryption(new_cluster, protocol):
    (node,) = new_cluster(config="sqs.keep_encryption_attributes = true").nodes
    sqs = aws.client("sqs", node.sqs_url, protocol)
    by_key = {"KmsMasterKeyId": "alias/aws/sqs", "KmsDataKeyReusePeriodSeconds": "600"}
    for name, attributes in {"a": by_key, "b": {"SqsManagedSseEnabled": "true"}}.items():
        assert Queue.create(sqs, name, **attributes).attributes(*attributes) == attributes


def test_an_operators_change_shows_in_the_attributes(create, client):
    queue = create(VisibilityTimeout=0, MessageRetentionPeriod=60)
    client.update_queue("jobs", lease=45, message_ttl=7200)
    changed = {"VisibilityTimeout": "45", "MessageRetentionPeriod": "7200"}
    assert queue.attributes(*changed) == changed


def test_only_a_retention_that_somebody_set_is_a_time_to_live(queue, client):
    queue.set(VisibilityTimeout=5)
    assert not client.get_queue("jobs").settings.HasField("message_ttl")
    queue.set(MessageRetentionPeriod=345600)
    assert client.get_queue("jobs").settings.message_ttl.seconds == 345600
