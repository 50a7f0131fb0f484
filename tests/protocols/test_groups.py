"""Workers for SQS and AMQP consume a stream's group by its queue name, and so get what Kafka's producers write."""

import json

import aws
import kombu
import pytest
import rdkafka
from adapters import Access, new_name
from adapters.amqp import Amqp
from adapters.kafka import RawKafka, checked
from adapters.sqs import Sqs
from batches import Record
from queues import attribute, bodies
from support import PATIENCE_S, Site, get, ready, refused, wait_for
from support.fixtures import ports

RECORDS = [
    Record(b"charged", b"customer-7", (("source", b"shop"), ("raw", b"\xff"))),
    Record(b"\xff\x00", b"\xfe"),
    Record(None, b"customer-8"),
    Record(b"poison"),
]
ONLY_CONSUMED = "this name only consumes it"

both = pytest.mark.parametrize("protocol", [Amqp, Sqs], ids=lambda protocol: protocol.name)


@pytest.fixture
def topic(node):
    return RawKafka.create(Access(node))


@pytest.fixture
def name(cluster, topic):
    """The queue name of a group with two deliveries, and the lease that the adapters declare."""
    cluster.cli("queue", "create", f"{topic}-dead")
    settings = f"--lease 10m --max-deliveries 2 --no-isolation --dead-letter {topic}-dead"
    cluster.cli("group", "create", topic, "billing", "--from", "earliest", *settings.split())
    return f"{topic}--group--billing"


@pytest.fixture(scope="module")
def site(tmp_path_factory, pytestconfig):
    with Site(tmp_path_factory.mktemp("closed"), **ports(pytestconfig)) as site:
        site.require_login()
        yield site


def produce(node, topic, records=RECORDS):
    rdkafka.produce(rdkafka.producer(node, {"compression.type": "gzip", "linger.ms": 50}), topic, records)


def shown(cluster, topic):
    return json.loads(cluster.cli("--output=json", "group", "show", topic, "billing").stdout)


def test_an_sqs_worker_works_off_records(node, topic, name, pool):
    with Sqs(Access(node), name) as worker, Sqs(Access(node), f"{topic}-dead") as dead:
        queue = worker.calls
        assert queue.sqs.get_queue_url(QueueName=name)["QueueUrl"].endswith(queue.url)
        polling = pool.submit(queue.receive, 1, WaitTimeSeconds=20)
        wait_for(worker.is_waiting)
        produce(node, topic)
        text, binary, tombstone, poison = messages = polling.result() + [queue.one() for _ in range(3)]

        assert bodies(messages) == ["charged", "/wA=", "", "poison"]
        assert text["Attributes"]["MessageGroupId"] == "customer-7"
        assert text["MessageAttributes"] == {"source": attribute("shop"), "raw": attribute(b"\xff")}
        assert binary["MessageAttributes"] == {
            "ticketrail.body_encoding": attribute("base64"),
            "ticketrail.key": attribute(b"\xfe"),
        }
        assert tombstone["MessageAttributes"] == {"ticketrail.tombstone": attribute("true", "String.boolean")}

        queue.delete(text, binary, tombstone)
        queue.hide(poison, 60)
        assert queue.counts() == (0, 1, 0)
        queue.hide(poison, 0)
        again = queue.one()
        assert (again["MessageId"], again["Attributes"]["ApproximateReceiveCount"]) == (poison["MessageId"], "2")
        queue.hide(again, 0)
        assert (queue.counts(), dead.calls.counts()) == ((0, 0, 0), (1, 0, 0))
        # The newest handle still deletes a dead letter.
        queue.delete(again)
        assert dead.calls.counts() == (0, 0, 0)


def test_kombu_finds_a_group_in_the_list_of_queues(cluster, node, topic, name):
    produce(node, topic, [Record(b'{"order": 7}')])
    url, options = f"sqs://any:any@{node.host}:{node.sqs_port}", {"is_secure": False, "region": "us-east-1"}
    with kombu.Connection(url, transport_options=options) as connection, connection.SimpleQueue(name) as queue:
        message = queue.get(timeout=PATIENCE_S)
        assert json.loads(message.body) == {"order": 7}
        message.ack()
    assert shown(cluster, topic)["stats"]["acknowledged"] == 1


def test_sqs_lists_groups_only_on_request_and_changes_none(cluster, node, topic, name):
    cluster.cli("group", "create", topic, "audit", "--from", "earliest")
    with Sqs(Access(node), name) as worker, Sqs(Access(node), topic) as stream:
        queue, sqs = worker.calls, worker.calls.sqs

        def listed(prefix):
            pages = sqs.get_paginator("list_queues").paginate(QueueNamePrefix=prefix, PaginationConfig={"PageSize": 1})
            return [url.rpartition("/")[2] for page in pages for url in page.get("QueueUrls", [])]

        assert listed(f"{topic}--group--") == [f"{topic}--group--audit", name]
        assert listed(f"{topic}-") == [f"{topic}-dead"]

        redrive = {"RedrivePolicy": json.dumps({"deadLetterTargetArn": queue.arn})}
        for change in [
            queue.send,
            queue.purge_queue,
            queue.delete_queue,
            lambda: queue.set(VisibilityTimeout=1),
            lambda: queue.tag_queue(Tags={"team": "a"}),
            lambda: sqs.create_queue(QueueName=new_name(), Attributes=redrive),
        ]:
            with aws.refused("UnsupportedOperation", ONLY_CONSUMED):
                change()
        with aws.refused("UnsupportedOperation", f"`{topic}--group--GROUP`", "ticketrail group create"):
            stream.calls.receive()


def test_an_amqp_consumer_works_off_records(cluster, node, topic, name):
    with node.connect() as connection:
        channel = connection.channel()
        channel.queue_declare(name, durable=True)
        produce(node, topic)
        assert ready(channel, name) == len(RECORDS)

        method, properties, body = get(channel, name, auto_ack=False)
        headers = {"x-group-key": "customer-7", "source": "shop", "raw": b"\xff"}
        assert (body, properties.headers) == (b"charged", headers)
        channel.basic_ack(method.delivery_tag)

        deliveries = channel.consume(name, inactivity_timeout=PATIENCE_S)
        methods, properties, values = zip(*(next(deliveries) for _ in range(3)), strict=True)
        assert values == (b"\xff\x00", b"", b"poison")
        assert [one.headers for one in properties] == [
            {"x-record-key": b"\xfe"},
            {"x-group-key": "customer-8", "x-record-tombstone": True},
            None,
        ]
        channel.basic_ack(methods[1].delivery_tag, multiple=True)
        channel.basic_nack(methods[2].delivery_tag)
        method, _, body = next(deliveries)
        assert (body, method.redelivered) == (b"poison", True)
        channel.basic_nack(method.delivery_tag)

        _, properties, body = get(channel, f"{topic}-dead")
        (death,) = properties.headers["x-death"]
        assert (body, death["queue"], death["reason"]) == (b"poison", topic, "delivery_limit")
        assert shown(cluster, topic)["stats"]["acknowledged"] == 3

        cluster.cli("group", "delete", topic, "billing", "--yes")
        assert next(deliveries, "cancelled") == "cancelled" and channel.is_open


def test_amqp_changes_no_group(node, name):
    with node.connect() as connection:
        for change, words in [
            (lambda channel: channel.basic_publish("", name, "job"), ONLY_CONSUMED),
            (lambda channel: channel.queue_bind(name, "amq.direct"), ONLY_CONSUMED),
            (lambda channel: channel.queue_purge(name), ONLY_CONSUMED),
            (lambda channel: channel.queue_delete(name), ONLY_CONSUMED),
            (lambda channel: channel.queue_declare(name, arguments={"x-message-ttl": 5}), "inequivalent"),
        ]:
            channel = connection.channel()
            channel.confirm_delivery()
            with refused(406, words):
                change(channel)


@both
def test_no_declare_hides_a_group_and_an_existing_queue_wins(protocol, cluster, node, topic, name):
    with RawKafka(Access(node), topic) as kafka:
        checked(kafka.raw.commit("of-" + topic, topic, 0))
    for group, why in [("missing", "ticketrail group create"), ("of-" + topic, "belongs to Kafka's consumers")]:
        with protocol(Access(node), f"{topic}--group--{group}") as client, pytest.raises(protocol.errors, match=why):
            client.declare()

    with protocol(Access(node), name) as client:
        client.declare()
        group = shown(cluster, topic)
        assert (group["queue_name"], group["queue_name_is_taken"]) == (name, False)

        cluster.cli("queue", "create", name, "--lease", "10m")
        client.declare()
        client.publish("for the queue")
        assert client.receive() == ["for the queue"]
    assert f"none until the queue `{name}` is deleted" in cluster.cli("group", "show", topic, "billing").stdout
    cluster.cli("queue", "create", f"{topic}--group--late")
    created = cluster.cli("group", "create", topic, "late", "--from", "earliest")
    assert f"none until the queue `{topic}--group--late` is deleted" in created.stderr


@both
def test_the_permission_is_that_of_the_group(protocol, site):
    topic, user = new_name(), new_name("user")
    access = Access(site.node, ca=site.ca, user=user, token=site.cli("user", "create", user))
    site.cli("queue", "create", topic, "--kind", "stream", "--keep-age", "1d")
    site.cli("publish", topic, "job")
    for group in ["billing", "mail"]:
        site.cli("group", "create", topic, group, "--from", "earliest", "--lease", "10m")
    site.cli("user", "allow", user, "consume", topic, "--group", "billing")
    # A permission on the queue name neither reaches the group, nor lets a declare hide it.
    site.cli("user", "allow", user, "configure,consume", f"{topic}--group--mail")

    with protocol(access, f"{topic}--group--billing") as client:
        client.declare()
        assert client.receive() == ["job"]
    for call in [protocol.declare, protocol.receive]:
        with protocol(access, f"{topic}--group--mail") as client, pytest.raises(protocol.errors, match="not consume"):
            call(client)
