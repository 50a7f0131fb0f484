"""Subscriptions and their attributes."""

import secrets
from concurrent.futures import ThreadPoolExecutor

import aws
import pytest
from aws import refused
from botocore.exceptions import ClientError
from queues import Queue, attribute, bodies, texts
from support import objects
from topics import Topic, envelope


def test_attributes_read_back_as_they_were_set(sns, topic, queue):
    endpoint = "arn:aws:sqs:eu-west-1:123456789012:jobs"
    given = texts(
        {
            "RawMessageDelivery": True,
            "FilterPolicy": '{ "kind": ["paid", 1.50] }',
            "FilterPolicyScope": "MessageAttributes",
            "RedrivePolicy": {"deadLetterTargetArn": aws.arn("dead")},
        }
    )
    arn = sns.subscribe(TopicArn=topic.arn, Protocol="sqs", Endpoint=endpoint, Attributes=given)["SubscriptionArn"]
    listed = {
        "SubscriptionArn": arn,
        "TopicArn": topic.arn,
        "Owner": aws.ACCOUNT,
        "Protocol": "sqs",
        "Endpoint": endpoint,
    }
    fixed = listed | {"PendingConfirmation": "false", "ConfirmationWasAuthenticated": "true"}
    subscription = topic.subscribe(queue)
    assert subscription.attributes() == fixed | given
    assert sns.list_subscriptions_by_topic(TopicArn=topic.arn)["Subscriptions"] == [listed]
    assert topic.attributes()["SubscriptionsConfirmed"] == "1"

    # This is how Terraform removes them.
    subscription.set(FilterPolicy="{}", RedrivePolicy="", RawMessageDelivery=False)
    assert subscription.attributes() == fixed | {"RawMessageDelivery": "false"}


def test_subscribing_again_compares_what_it_gives(topic, queue):
    subscription = topic.subscribe(queue, RawMessageDelivery=True, FilterPolicy='{"a":["b"]}')
    assert topic.subscribe(queue, RawMessageDelivery="True", FilterPolicy={"a": ["b"]}) == subscription
    with refused("InvalidParameter", "already exists with different attributes", "RawMessageDelivery"):
        topic.subscribe(queue, RawMessageDelivery=False)


def test_unsubscribing_removes_only_its_own_bindings(topic, queue, cli):
    subscription = topic.subscribe(queue, FilterPolicy={"kind": ["paid", "sent"]})
    cli("binding", "create", "orders", "jobs", "--header=kind=lost")
    subscription.end()
    subscription.end()
    with refused("NotFound", "Subscription does not exist", status=404):
        subscription.attributes()
    for kind in ("paid", "lost"):
        topic.publish(kind, MessageAttributes={"kind": attribute(kind)})
    assert bodies(queue.receive()) == ["lost"]


def test_only_queues_subscribe(sns, topic, queue, create):
    for protocol, endpoint, words in [
        ("https", "https://hooks.invalid/", ["`https`", "Only queues"]),
        ("lambda", aws.arn("function:resize", "lambda"), ["`lambda`"]),
        ("sqs", queue.url, ["SQS endpoint ARN"]),
        ("sqs", aws.arn("nothing"), ["`nothing` does not exist"]),
        ("sqs", create("jobs.fifo").arn, ["FIFO"]),
    ]:
        with refused("InvalidParameter", *words):
            sns.subscribe(TopicArn=topic.arn, Protocol=protocol, Endpoint=endpoint)
    for name, value in [
        ("RawMessageDelivery", "yes"),
        ("FilterPolicyScope", "Body"),
        ("ReplayPolicy", {"PointType": "Timestamp"}),
        ("RedrivePolicy", {"deadLetterTargetArn": "dead"}),
        ("Endpoint", queue.arn),
    ]:
        with refused("InvalidParameter", name):
            topic.subscribe(queue, **{name: value})
    assert sns.list_subscriptions()["Subscriptions"] == []


def test_a_binding_that_an_interrupted_change_of_release_0_4_0_left_is_removed(topic, queue, cli):
    subscription = topic.subscribe(queue, FilterPolicy={"kind": ["paid"]})
    cli("binding", "create", "orders", "jobs", "--key=sns.7.00000000", "--header=kind=sent")
    subscription.set(FilterPolicy={"kind": ["paid"]})
    for kind in ("sent", "paid"):
        topic.publish(kind, MessageAttributes={"kind": attribute(kind)})
    assert envelope(queue)["Message"] == "paid" and queue.counts() == (0, 1, 0)


@pytest.mark.slow
def test_concurrent_changes_lose_and_double_no_message_and_leave_one_filter(cluster, topic, queue, cli):
    subscription = topic.subscribe(queue, RawMessageDelivery=True)

    def change(node):
        sns = clients[node.id]
        for turn in range(15):
            policy = texts({"policy": {"kind": ["paid", *(f"{node.id}-{turn}-{n}" for n in range(9))]}})["policy"]
            sns.set_subscription_attributes(
                SubscriptionArn=subscription.arn, AttributeName="FilterPolicy", AttributeValue=policy
            )

    clients, published = {node.id: aws.client("sns", node.sqs_url) for node in cluster.nodes}, 0
    with ThreadPoolExecutor() as pool:
        changes = [pool.submit(change, node) for node in cluster.nodes]
        while not all(change.done() for change in changes):
            topic.publish(MessageAttributes={"kind": attribute("paid")})
            published += 1
    assert [change.result() for change in changes] == [None] * 3
    assert queue.counts() == (published, 0, 0)
    assert len(objects(cli, "binding", "list")) == 1


def test_concurrent_changes_all_take_effect_and_none_revives_a_subscription(sns, topic, queue, cli):
    with ThreadPoolExecutor() as pool:
        for _ in range(10):
            subscription = topic.subscribe(queue)
            raw = pool.submit(subscription.set, RawMessageDelivery=True)
            subscription.set(FilterPolicy={"kind": ["paid"]})
            raw.result()
            assert subscription.attributes()["RawMessageDelivery"] == "true"
            assert "FilterPolicy" in subscription.attributes()

            change = pool.submit(subscription.set, FilterPolicy={"floor": list(range(150))})
            subscription.end()
            assert change.exception() is None or "does not exist" in str(change.exception())
            assert sns.list_subscriptions()["Subscriptions"] == []
    assert objects(cli, "binding", "list") == []


@pytest.mark.slow
@pytest.mark.parametrize("creator", ["SQS", "command line", "topology"])
def test_a_subscription_outlives_its_queue_and_serves_the_next_one_of_that_name(sqs, sns, topic, queue, cli, creator):
    def publish(*kinds):
        for kind in kinds:
            topic.publish(kind, MessageAttributes={"kind": attribute(kind)})

    subscription = topic.subscribe(queue, RawMessageDelivery=True, FilterPolicy={"kind": ["paid", "sent"]})
    sqs.delete_queue(QueueUrl=queue.url)
    publish("paid")
    listed = sns.list_subscriptions_by_topic(TopicArn=topic.arn)["Subscriptions"]
    assert [one["SubscriptionArn"] for one in listed] == [subscription.arn]
    subscription.set(FilterPolicy={"kind": ["sent", "lost"]})

    if creator == "topology":
        cli("topology", "apply", "-", input="[queues.jobs]")
    else:
        Queue.create(sqs) if creator == "SQS" else cli("queue", "create", "jobs")
    publish("paid", "sent", "lost")
    assert bodies(queue.receive()) == ["sent", "lost"]
    assert "amq.deleted" not in cli("exchange", "list").stdout


@pytest.mark.parametrize("end", ["unsubscribe", "delete the topic"])
def test_a_subscription_without_its_queue_can_end_and_leaves_nothing(sqs, sns, create_topic, queue, cli, end):
    topics = [create_topic(name) for name in ("orders", "refunds")]
    subscriptions = [topic.subscribe(queue) for topic in topics]
    sqs.delete_queue(QueueUrl=queue.url)
    for topic, subscription in zip(topics, subscriptions, strict=True):
        assert "amq.deleted.jobs" in cli("exchange", "list").stdout
        subscription.end() if end == "unsubscribe" else sns.delete_topic(TopicArn=topic.arn)
    assert "amq.deleted" not in cli("exchange", "list").stdout
    Queue.create(sqs)
    assert sns.list_subscriptions()["Subscriptions"] == []


def test_a_queue_stays_whole_if_the_quota_has_no_room_for_its_subscriptions(new_cluster):
    cluster = new_cluster()
    sqs, sns = (aws.client(service, cluster.nodes[0].sqs_url) for service in ("sqs", "sns"))
    topic, queue, cli = Topic.create(sns, "orders"), Queue.create(sqs), cluster.cli
    subscription = topic.subscribe(queue, RawMessageDelivery=True, FilterPolicy={"kind": ["paid", "sent"]})
    cli("namespace", "quota", "default", "--max-routes", 3)
    with pytest.raises(ClientError, match="unsubscribe it first"):
        sqs.delete_queue(QueueUrl=queue.url)
    assert "amq.deleted" not in cli("exchange", "list").stdout
    topic.publish("sent", MessageAttributes={"kind": attribute("sent")})
    assert queue.one()["Body"] == "sent"
    subscription.end()
    sqs.delete_queue(QueueUrl=queue.url)


def test_publishers_and_consumers_need_no_rights_on_each_others_names(new_cluster, tmp_path):
    (tmp_path / "signing.key").write_text(secrets.token_hex(32))
    cluster = new_cluster(config=f"sqs.signing_key_file = '{tmp_path}/signing.key'")
    url = cluster.nodes[0].sqs_url

    def user(name, service, **rights):
        printed = cluster.cli("user", "create", name, "--access-key").stdout
        for resource, allowed in rights.items():
            cluster.cli("user", "allow", name, allowed, resource)
        key = {variable.lower(): value for variable, value in (line.split("=") for line in printed.split())}
        return aws.client(service, url, **key)

    topic, queue = Topic.create(aws.client("sns", url), "orders"), Queue.create(aws.client("sqs", url))
    publisher = Topic(user("shop", "sns", orders="publish"), topic.arn)
    subscriber = Topic(user("setup", "sns", orders="consume", jobs="configure,publish"), topic.arn)
    consumer = Queue(user("worker", "sqs", jobs="consume"), queue.url)

    with refused("AuthorizationError", "jobs", status=403):
        publisher.subscribe(queue)
    with refused("AuthorizationError", "publish", status=403):
        subscriber.publish()
    subscription = subscriber.subscribe(queue)
    subscription.set(FilterPolicy={"kinds": ["paid"]})
    with refused("NotFound", "may not watch", status=404):
        publisher.sns.unsubscribe(SubscriptionArn=subscription.arn)
    assert Topic.create(publisher.sns, "orders").arn == topic.arn
    assert publisher.sns.list_subscriptions()["Subscriptions"] == []
    publisher.publish("paid", MessageAttributes={"kinds": attribute('["paid"]', "String.Array")})
    assert envelope(consumer)["Message"] == "paid"

    # Replacing the queue needs no right on the topic.
    owner = user("deploy", "sqs", jobs="configure")
    owner.delete_queue(QueueUrl=queue.url)
    assert subscription.attributes()["Endpoint"] == queue.arn
    assert Queue.create(owner).url == queue.url
    publisher.publish("again", MessageAttributes={"kinds": attribute("paid")})
    assert envelope(consumer)["Message"] == "again"
