"""Topics, their attributes and their tags."""

import json

import aws
import pytest
from aws import refused
from queues import texts
from support import objects
from topics import Topic

ALLOW = '{ "Statement": [{"Effect": "Allow", "Principal": "*", "Action": "SNS:Publish"}] }'


def arns(page):
    return [topic["TopicArn"] for topic in page["Topics"]]


def test_a_topic_is_an_exchange_and_a_subscription_is_a_binding(sns, topic, queue, cli):
    topic.subscribe(queue)
    assert topic.arn == aws.arn("orders", "sns") and arns(sns.list_topics()) == [topic.arn]
    assert "orders" in cli("exchange", "list").stdout
    (binding,) = objects(cli, "binding", "list")
    assert (binding["exchange"], binding["queue"]) == ("orders", "jobs")

    for _ in range(2):
        sns.delete_topic(TopicArn=topic.arn)
    assert (sns.list_topics()["Topics"], sns.list_subscriptions()["Subscriptions"]) == ([], [])
    for call in (topic.attributes, topic.publish, lambda: topic.subscribe(queue)):
        with refused("NotFound", "Topic does not exist", status=404):
            call()


def test_other_exchanges_are_no_topics(sns, create_topic, cli):
    cli("exchange", "create", "logs", "--type=fanout")
    assert sns.list_topics()["Topics"] == []
    with refused("InvalidParameter", "`logs` is an exchange"):
        create_topic("logs")
    sns.delete_topic(TopicArn=aws.arn("logs", "sns"))
    assert "logs" in cli("exchange", "list").stdout


def test_attributes_read_back_as_they_were_set(create_topic):
    given = {
        "DisplayName": "Grüße <&>",
        "Policy": ALLOW,
        "DeliveryPolicy": '{"http": {"disableSubscriptionOverrides": true}}',
        "SignatureVersion": 2,
        "TracingConfig": "PassThrough",
        "MaximumMessageSize": 1024,
        "ContentBasedDeduplication": True,
        "FifoThroughputScope": "MessageGroup",
        "SQSSuccessFeedbackSampleRate": 0,
        "LambdaFailureFeedbackRoleArn": "arn:aws:iam::000000000000:role/logs",
    }
    topic = create_topic("orders.fifo", **given)
    assert texts(given | {"FifoTopic": True, "SubscriptionsConfirmed": 0}).items() <= topic.attributes().items()

    topic.set(DisplayName="", Policy="", ContentBasedDeduplication=False, SignatureVersion=1)
    now = topic.attributes()
    assert (now["DisplayName"], now["ContentBasedDeduplication"], now["SignatureVersion"]) == ("", "false", "1")
    assert json.loads(now["Policy"])["Statement"][0]["Resource"] == topic.arn


def test_creating_a_topic_again_compares_what_it_gives(sns, create_topic):
    topic = create_topic("orders", DisplayName="Orders", Policy=ALLOW)
    assert create_topic("orders").arn == topic.arn
    assert create_topic("orders", Policy=json.loads(ALLOW), FifoTopic=False, SignatureVersion=1).arn == topic.arn
    with refused("InvalidParameter", "already exists with different attributes", "DisplayName"):
        create_topic("orders", DisplayName="Other")
    with refused("InvalidParameter", "already exists with different tags"):
        sns.create_topic(Name="orders", Tags=[{"Key": "team", "Value": "shop"}])
    assert topic.attributes()["Policy"] == ALLOW


def test_what_cannot_be_honoured_is_refused_by_name(sns, create_topic, topic):
    before = topic.attributes()
    for name, value, word in [
        ("Policy", ALLOW.replace("Allow", "Deny"), "Deny"),
        ("KmsMasterKeyId", "alias/key", "sqs.keep_encryption_attributes"),
        ("ArchivePolicy", {"MessageRetentionPeriod": 30}, "ArchivePolicy"),
        ("TracingConfig", "Active", "TracingConfig"),
        ("SQSFailureFeedbackRoleArn", "arn:aws:iam::000000000000:role/logs", "CloudWatch"),
        ("FifoTopic", True, ".fifo"),
        ("ContentBasedDeduplication", True, "FIFO"),
        ("MaximumMessageSize", 2**20 + 1, "1048576"),
        ("DeliveryPolicy", "{", "JSON"),
        ("Colour", "red", "Colour"),
    ]:
        with refused("InvalidParameter", word):
            create_topic("other", **{name: value})
        with refused("InvalidParameter", word):
            topic.set(**{name: value})
    for name in ["a b", "a.b", "a" * 256, "plain.fifo"]:
        with refused("InvalidParameter", "Topic Name"):
            sns.create_topic(Name=name)
    with refused("InvalidParameter", "AddPermission", "ticketrail user allow"):
        sns.add_permission(TopicArn=topic.arn, Label="a", AWSAccountId=["1"], ActionName=["Publish"])
    with refused("InvalidAction", "ListPlatformApplications"):
        sns.list_platform_applications()
    assert arns(sns.list_topics()) == [topic.arn] and topic.attributes() == before


def test_tags(sns):
    def tags():
        return {tag["Key"]: tag["Value"] for tag in sns.list_tags_for_resource(ResourceArn=arn)["Tags"]}

    def listed(**tags):
        return [{"Key": key, "Value": value} for key, value in tags.items()]

    arn = sns.create_topic(Name="orders", Tags=listed(team="shop", stage="test"))["TopicArn"]
    sns.tag_resource(ResourceArn=arn, Tags=listed(team="büro", empty=""))
    sns.untag_resource(ResourceArn=arn, TagKeys=["stage", "unknown"])
    with refused("TagLimitExceeded"):
        sns.tag_resource(ResourceArn=arn, Tags=listed(**{f"key{number}": "" for number in range(49)}))
    assert tags() == {"team": "büro", "empty": ""}
    with refused("ResourceNotFound", status=404):
        sns.list_tags_for_resource(ResourceArn=aws.arn("nothing", "sns"))


@pytest.mark.slow
def test_topics_and_subscriptions_come_in_pages(sns, queue, create):
    topics = [Topic.create(sns, f"topic-{number:03}") for number in range(101)]
    pages = list(sns.get_paginator("list_topics").paginate())
    assert [arns(page) for page in pages] == [[topic.arn for topic in topics[:100]], [topics[100].arn]]

    first = [topics[0].subscribe(create(f"queue-{n}"), FilterPolicy={"n": list(range(12))}).arn for n in range(101)]
    last = topics[100].subscribe(queue).arn
    for operation, parameters, wanted in [
        ("list_subscriptions", {}, [*first, last]),
        ("list_subscriptions_by_topic", {"TopicArn": topics[0].arn}, first),
    ]:
        pages = [page["Subscriptions"] for page in sns.get_paginator(operation).paginate(**parameters)]
        assert len(pages[0]) == 100 and [entry["SubscriptionArn"] for page in pages for entry in page] == wanted
    assert topics[0].attributes()["SubscriptionsConfirmed"] == "101"
    with refused("InvalidParameter", "NextToken"):
        sns.list_subscriptions(NextToken="nonsense")
