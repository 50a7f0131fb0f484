"""A `Policy` that requires TLS is kept, and enforced wherever a secret would need TLS."""

import json

import aws
import pytest
from aws import refused
from queues import Queue, bodies, entries
from support import Site

WITHOUT_TLS = {"Bool": {"aws:SecureTransport": "false"}}


def policy(**fields):
    statement = {"Sid": "Tls", "Effect": "Deny", "Principal": "*", "Action": "sqs:*", "Resource": "*"}
    return json.dumps({"Version": "2012-10-17", "Statement": [statement | {"Condition": WITHOUT_TLS} | fields]})


@pytest.fixture
def protocol():
    return "json"


@pytest.fixture(scope="module")
def clients(tmp_path_factory):
    """A client with TLS and one without, of a node that treats loopback like another host."""
    with Site(tmp_path_factory.mktemp("site"), sqs=True) as site:
        url = site.node.sqs_url
        yield lambda service: (
            aws.client(service, url.replace("http:", "https:"), verify=str(site.ca)),
            aws.client(service, url),
        )


def test_loopback_needs_no_tls(create):
    queue = create(Policy=policy())
    queue.send("a")
    assert (queue.attributes()["Policy"], bodies(queue.receive())) == (policy(), ["a"])


def test_a_queue_refuses_plain_requests_until_its_policy_is_removed(clients):
    with_tls, plain = clients("sqs")
    queue = Queue.create(with_tls, Policy=policy())
    exposed = Queue(plain, queue.url)
    queue.send("a")
    for request in (exposed.send, exposed.receive, exposed.purge_queue, lambda: exposed.set(Policy="")):
        with refused("AccessDenied", "aws:SecureTransport", status=403):
            request()
    queue.set(Policy="")
    assert bodies(exposed.receive()) == ["a"]


@pytest.mark.parametrize(
    "fields",
    [
        {"Action": ["SQS:SendMessage"], "Principal": {"AWS": "*"}},
        {"Action": "sqs:Send*", "Condition": {"BoolIfExists": {"aws:SecureTransport": [False]}}},
    ],
)
def test_a_statement_binds_only_its_actions_and_their_batches(clients, fields):
    _, plain = clients("sqs")
    queue = Queue.create(plain, "senders")
    queue.set(Policy=policy(**fields))
    with refused("AccessDenied", "aws:SecureTransport", status=403):
        queue.send_message_batch(Entries=entries({"MessageBody": "a"}))
    assert queue.counts() == (0, 0, 0)


def test_a_topic_refuses_plain_publishes(clients):
    with_tls, plain = clients("sns")
    arn = with_tls.create_topic(Name="orders", Attributes={"Policy": policy(Action="SNS:Publish")})["TopicArn"]
    assert with_tls.publish(TopicArn=arn, Message="a")["MessageId"]
    with refused("AuthorizationError", "aws:SecureTransport", status=403):
        plain.publish(TopicArn=arn, Message="a")


def test_a_statement_that_says_more_is_refused(queue):
    for fields in [
        {"Principal": {"AWS": "arn:aws:iam::111122223333:root"}},
        {"NotResource": queue.arn},
        {"Action": "sqs:*Message"},
        {"Condition": {"Bool": {"aws:SecureTransport": "true"}}},
        {"Condition": WITHOUT_TLS | {"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}},
    ]:
        with refused("InvalidAttributeValue", "Policy", "Deny"):
            queue.set(Policy=policy(**fields))
