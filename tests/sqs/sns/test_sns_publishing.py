"""What the subscribers of a topic get."""

import datetime
import hashlib
import json

import aws
import pytest
from aws import refused
from botocore.exceptions import ClientError
from queues import Queue, attribute, bodies, entries, outcomes
from topics import Topic, envelope

ATTRIBUTES = {"city": attribute("Zürich"), "price": attribute("1.50", "Number.euro"), "image": attribute(b"\x00\xff")}


@pytest.mark.parametrize("protocol", ["json", "forms"])
def test_each_subscription_chooses_between_the_envelope_and_raw_delivery(topic, create):
    wrapped, raw, text = create("wrapped"), create("raw"), 'a "b" <&>\r\n🙂'
    subscription = topic.subscribe(wrapped)
    topic.subscribe(raw, RawMessageDelivery=True)
    published = topic.publish(text, Subject="Grüße", MessageAttributes=ATTRIBUTES)

    message = raw.one()
    assert (message["Body"], message["MessageAttributes"]) == (text, ATTRIBUTES)
    message = wrapped.one()
    assert message["MD5OfBody"] == hashlib.md5(message["Body"].encode()).hexdigest()
    assert not {"MessageAttributes", "MD5OfMessageAttributes"} & message.keys()
    fields = json.loads(message["Body"])
    time = datetime.datetime.strptime(fields.pop("Timestamp"), "%Y-%m-%dT%H:%M:%S.%f%z")
    assert round(time.timestamp() * 1000) == int(message["Attributes"]["SentTimestamp"])
    assert fields.pop("UnsubscribeURL").endswith(f"/?Action=Unsubscribe&SubscriptionArn={subscription.arn}")
    assert fields == {
        "Type": "Notification",
        "MessageId": published["MessageId"],
        "TopicArn": topic.arn,
        "Subject": "Grüße",
        "Message": text,
        "MessageAttributes": {
            "city": {"Type": "String", "Value": "Zürich"},
            "price": {"Type": "Number.euro", "Value": "1.50"},
            "image": {"Type": "Binary", "Value": "AP8="},
        },
        "SignatureVersion": "1",
        "Signature": "bm90IHNpZ25lZA==",
        "SigningCertURL": "https://sns.invalid/not-signed.pem",
    }


def test_a_message_keeps_the_form_that_it_was_published_in(topic, queue):
    subscription = topic.subscribe(queue, RawMessageDelivery=True)
    topic.publish("first")
    subscription.set(RawMessageDelivery=False)
    topic.publish("second")
    assert queue.one()["Body"] == "first"
    subscription.end()
    assert envelope(queue)["Message"] == "second"


def test_a_dead_letter_keeps_its_envelope(topic, create):
    dead = create("dead")
    queue = create("jobs", RedrivePolicy={"deadLetterTargetArn": dead.arn, "maxReceiveCount": 1})
    topic.subscribe(queue)
    topic.publish("poison")
    message = queue.one()
    queue.hide(message, 0)
    assert dead.one()["Body"] == message["Body"] != "poison"


def test_each_copy_has_its_own_id_and_keeps_it_as_a_dead_letter(topic, create):
    dead = create("dead")
    queues = [create(name, RedrivePolicy={"deadLetterTargetArn": dead.arn, "maxReceiveCount": 1}) for name in "ab"]
    for queue in queues:
        topic.subscribe(queue)
    topic.publish()
    ids = {queue.one(VisibilityTimeout=0)["MessageId"] for queue in queues}
    assert len(ids) == 2 and {dead.one()["MessageId"] for _ in queues} == ids


def test_other_protocols_get_the_raw_message_and_can_publish(topic, queue, client, cli):
    topic.subscribe(queue, FilterPolicy={"cups": [2]})
    topic.publish("from SNS", MessageAttributes={"cups": attribute("2", "Number")})
    (message,) = client.receive("jobs", wait=5)
    assert (message.text(), message.headers) == ("from SNS", {"cups": 2})
    message.ack()

    client.publish_to_exchange("orders", "from gRPC", headers={"cups": 2})
    fields = envelope(queue)
    assert (fields["Message"], fields["TopicArn"]) == ("from gRPC", topic.arn)
    assert fields["MessageAttributes"] == {
        "cups": {"Type": "Number", "Value": "2"},
        "content_type": {"Type": "String", "Value": "text/plain; charset=utf-8"},
    }


def test_each_entry_of_a_batch_has_its_own_answer(topic, queue):
    topic.subscribe(queue)
    batch = entries(
        {"Message": "plain"},
        {"Message": "bad", "Subject": "two\nlines"},
        {"Message": json.dumps({"default": "other", "sqs": "chosen"}), "MessageStructure": "json"},
        {"Message": json.dumps({"sqs": "no default"}), "MessageStructure": "json"},
        {"Message": "bad", "MessageAttributes": {"n": attribute("one", "Number")}},
    )
    answer = topic.publish_batch(batch)
    assert outcomes(answer) == ["ok", "InvalidParameter", "ok", "InvalidParameter", "InvalidParameter"]
    got = [json.loads(body) for body in bodies(queue.receive())]
    assert [fields["Message"] for fields in got] == ["plain", "chosen"]
    assert [fields["MessageId"] for fields in got] == [entry["MessageId"] for entry in answer["Successful"]]


def test_bad_publishes_store_nothing(sns, topic, queue):
    topic.subscribe(queue)
    topic.set(MaximumMessageSize=1024)
    for code, batch in [
        ("TooManyEntriesInBatchRequest", entries(*[{"Message": "a"}] * 11)),
        ("BatchEntryIdsNotDistinct", [{"Id": "a", "Message": "a"}] * 2),
        ("InvalidBatchEntryId", [{"Id": "a b", "Message": "a"}]),
        ("EmptyBatchRequest", []),
        ("BatchRequestTooLong", entries(*[{"Message": "a" * 513}] * 2)),
    ]:
        with refused(code):
            topic.publish_batch(batch)
    for word, parameters in [
        ("MaximumMessageSize", {"Message": "a" * 1025}),
        ("Message", {"Message": ""}),
        ("MessageDeduplicationId", {"MessageDeduplicationId": "a"}),
        ("Subject", {"Subject": "a" * 101}),
        ("SMS", {"PhoneNumber": "+15550100"}),
        ("TopicArn", {"TopicArn": "orders"}),
    ]:
        with refused("InvalidParameter", word):
            sns.publish(**{"TopicArn": topic.arn, "Message": "a"} | parameters)
    topic.publish("a" * 1024)
    assert queue.counts() == (1, 0, 0)


def test_a_fifo_topic_keeps_the_order_of_a_group_and_stores_a_duplicate_once(create_topic, create):
    topic, early, late = create_topic("orders.fifo"), create("early.fifo"), create("late.fifo")
    topic.subscribe(early, RawMessageDelivery=True)
    with refused("InvalidParameter", "MessageGroupId"):
        topic.publish(MessageDeduplicationId="1")
    with refused("InvalidParameter", "MessageDeduplicationId"):
        topic.publish(MessageGroupId="a")
    first = topic.publish("a1", MessageGroupId="a", MessageDeduplicationId="1")
    again = topic.publish("other", MessageGroupId="b", MessageDeduplicationId="1")
    assert again["MessageId"] == first["MessageId"]

    topic.subscribe(late)
    topic.set(ContentBasedDeduplication=True)
    batch = entries(*({"Message": body, "MessageGroupId": body[0]} for body in ["a2", "a2", "b1"]))
    numbers = [entry["SequenceNumber"] for entry in topic.publish_batch(batch)["Successful"]]
    assert int(first["SequenceNumber"]) < int(numbers[0]) == int(numbers[1]) < int(numbers[2])
    assert (early.counts(), late.counts()) == ((3, 0, 0), (2, 0, 0))

    held = early.one()
    assert (held["Body"], held["Attributes"]["MessageDeduplicationId"]) == ("a1", "1")
    assert bodies(early.receive()) == ["b1"]
    early.delete(held)
    assert bodies(early.receive()) == ["a2"]
    fields = envelope(late)
    assert (fields["Message"], fields["SequenceNumber"]) == ("a2", numbers[0]) and "Signature" not in fields


def test_a_fifo_topic_can_deduplicate_in_each_group(create_topic, create):
    topic, queue = create_topic("orders.fifo", FifoThroughputScope="MessageGroup"), create("jobs.fifo")
    topic.subscribe(queue, RawMessageDelivery=True)
    topic.publish_batch(entries(*({"Message": g, "MessageGroupId": g, "MessageDeduplicationId": "1"} for g in "aba")))
    assert bodies(queue.receive()) == ["a", "b"]


def test_two_fifo_topics_do_not_share_their_deduplication_ids(create_topic, queue):
    for name in ("created", "paid"):
        topic = create_topic(f"{name}.fifo")
        topic.subscribe(queue)
        topic.publish(name, MessageGroupId="a", MessageDeduplicationId="order-7")
    assert queue.counts() == (2, 0, 0)


def test_a_fifo_topic_that_uses_all_deduplication_ids_stops_no_other_queue(new_cluster):
    cluster = new_cluster()
    sqs, sns = (aws.client(service, cluster.nodes[0].sqs_url) for service in ("sqs", "sns"))
    topic, other = Topic.create(sns, "orders.fifo"), Queue.create(sqs, "other.fifo")
    for number in range(10):
        topic.subscribe(Queue.create(sqs, f"subscriber-{number}.fifo"))
    cluster.cli("namespace", "quota", "default", "--max-deduplication-ids", 100)
    for number in range(10):
        topic.publish(MessageGroupId="a", MessageDeduplicationId=str(number))
    with pytest.raises(ClientError, match="--max-deduplication-ids"):
        topic.publish(MessageGroupId="a", MessageDeduplicationId="one-more")
    other.send(MessageGroupId="a", MessageDeduplicationId="1")
    cluster.cli("namespace", "quota", "default", "--max-deduplication-ids", "none")
    topic.publish(MessageGroupId="a", MessageDeduplicationId="one-more")
