"""Programs for SQS share queues with gRPC, the command line and RabbitMQ's clients."""

import base64

import aws
import pika
import pytest
from aws import refused
from queues import Queue, attribute, bodies, entries, outcomes
from support import get

pytestmark = aws.FORMS_ARE_SLOW

ATTRIBUTES = {"city": attribute("Bern"), "cups": attribute("2", "Number"), "raw": attribute(b"\xff")}
HEADERS = {"city": "Bern", "cups": 2, "raw": b"\xff"}


@pytest.fixture
def channel(node):
    with node.connect() as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        yield channel


def test_the_command_line_takes_what_boto3_sends_and_the_other_way_round(queue, cli):
    queue.send("resize 7")
    assert "resize 7" in cli("receive", "jobs", "--ack").stdout
    cli("publish", "jobs", "resize 8")
    assert bodies(queue.receive()) == ["resize 8"]


def test_grpc_gets_attributes_as_headers(queue, client):
    queue.send("é", MessageAttributes=ATTRIBUTES)
    (message,) = client.receive("jobs")
    assert (message.body, message.headers) == ("é".encode(), HEADERS)


def test_headers_and_properties_of_grpc_are_attributes(queue, client):
    client.publish("jobs", "é", headers=HEADERS | {"share": 0.5, "hot": True}, correlation_id="order-7")
    message = queue.one()
    attributes = message["MessageAttributes"]
    assert message["Body"] == "é" and {name: attributes[name] for name in ATTRIBUTES} == ATTRIBUTES
    assert (attributes["share"], attributes["hot"]["StringValue"]) == (attribute("0.5", "Number"), "true")
    assert attribute("order-7") in attributes.values()


def test_a_body_that_is_no_text_for_sqs_comes_as_base64_and_says_so(queue, client):
    client.publish("jobs", b"\xff\xfe", b"a\0b")
    messages = queue.receive()
    assert [base64.b64decode(body) for body in bodies(messages)] == [b"\xff\xfe", b"a\0b"]
    assert all(attribute("base64") in message["MessageAttributes"].values() for message in messages)


def test_a_header_that_is_no_text_for_sqs_breaks_no_answer(queue, client):
    client.publish("jobs", "a", headers={"nul": "\0", "<\1>": "a", "empty": "", "city": "Bern"})
    assert queue.one()["MessageAttributes"]["city"] == attribute("Bern")


def test_pika_gets_attributes_as_headers_and_the_other_way_round(queue, channel):
    queue.send("to pika", MessageAttributes=ATTRIBUTES)
    _, properties, body = get(channel, "jobs")
    assert (body, properties.headers) == (b"to pika", HEADERS)
    channel.basic_publish("", "jobs", b"to boto3", pika.BasicProperties(headers=HEADERS))
    message = queue.one()
    assert message["Body"] == "to boto3"
    for name, value in ATTRIBUTES.items():
        got = message["MessageAttributes"][name]
        assert got | {"DataType": got["DataType"].partition(".")[0]} == value


def test_a_queue_is_declared_from_both_sides(create, client):
    create("first")
    client.create_queue("first")
    client.create_queue("second", lease=45)
    assert create("second").attributes("VisibilityTimeout") == {"VisibilityTimeout": "45"}


def test_a_queue_whose_name_amazon_would_refuse_can_be_used(sqs, client):
    client.create_queue("jobs.dead")
    queue = Queue(sqs, sqs.get_queue_url(QueueName="jobs.dead")["QueueUrl"])
    queue.send("a")
    assert bodies(queue.receive()) == ["a"]


def test_a_queues_delay_holds_for_all_publishers(create, client, channel):
    queue = create(DelaySeconds=900)
    client.publish("jobs", "a")
    channel.basic_publish("", "jobs", b"b")
    assert queue.counts() == (0, 0, 2)


def test_groups_are_ordering_keys_and_ids_are_shared(create, client):
    fifo = create("jobs.fifo")
    fifo.send("first", MessageGroupId="ada", MessageDeduplicationId="1")
    for body, id in [("duplicate", "1"), ("second", "2")]:
        client.publish(fifo.name, body, group_key="ada", deduplication_id=id)
    (held,) = client.receive(fifo.name)
    assert (held.group_key, held.deduplication_id, fifo.receive()) == ("ada", "1", [])
    held.ack()
    assert [(one["Body"], one["Attributes"]["MessageGroupId"]) for one in fifo.receive()] == [("second", "ada")]


def test_a_full_queue_is_the_servers_fault_so_that_sdks_retry(queue, client):
    client.update_queue("jobs", max_messages=1)
    answer = queue.send_message_batch(Entries=entries({"MessageBody": "a"}, {"MessageBody": "b"}))
    assert (outcomes(answer), answer["Failed"][0]["SenderFault"]) == (["ok", "ServiceUnavailable"], False)
    with refused("ServiceUnavailable", "full", status=503):
        queue.send()
