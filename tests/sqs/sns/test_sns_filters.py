"""Filter policies. The crate `filters` tests each operator, and so do moto's tests."""

import json

import aws
import pytest
from aws import refused
from botocore.exceptions import ClientError
from queues import Queue, attribute, bodies, entries
from support import objects
from topics import Topic


def number(text):
    return attribute(text, "Number")


def array(*elements):
    return attribute(json.dumps(elements), "String.Array")


def assert_filters(topic, queue, passing, failing):
    """Each case is the attributes of a message."""
    batch = [{"Message": repr(case), "MessageAttributes": case} for case in [*failing, *passing]]
    for start in range(0, len(batch), 10):
        assert not topic.publish_batch(entries(*batch[start : start + 10])).get("Failed")
    got = queue.receive()
    assert bodies(got) == [repr(case) for case in passing]
    assert [message["MessageAttributes"] for message in got] == passing


def test_a_message_needs_one_value_of_each_attribute(topic, queue):
    topic.subscribe(queue, RawMessageDelivery=True, FilterPolicy={"kind": ["paid", "sent"], "city": ["Bern", "5"]})
    paid, bern = attribute("paid"), attribute("Bern")
    passing = [
        {"kind": paid, "city": bern},
        {"kind": attribute("sent", "String.kind"), "city": attribute("5"), "more": paid},
        {"kind": array("lost", "sent", "paid"), "city": bern},
        {"kind": paid, "city": bern, "more": number("1.0")},
    ]
    failing = [
        {},
        {"kind": paid},
        {"kind": attribute("Paid"), "city": bern},
        {"kind": attribute(b"paid"), "city": bern},
        {"kind": paid, "city": number("5")},
        {"kind": array("lost"), "city": bern},
        {"kind": array("paid"), "city": attribute("Basel")},
    ]
    assert_filters(topic, queue, passing, failing)


def test_a_number_matches_in_any_spelling(topic, queue):
    policy = '{"n": [5.0, 0.25, {"numeric": ["=", 3.015e2]}, 0.1234567890123456789, true, null]}'
    topic.subscribe(queue, RawMessageDelivery=True, FilterPolicy=policy)
    passing = [*map(number, ["5", "5.0000001", "05", "0.5e1", ".250", "301.5", "0.1234567890123456789"])]
    passing += [array(1, 5), array(True), array(None)]
    failing = [*map(number, ["5.01", "-5", "25"]), attribute("5"), attribute("true"), array("5", False)]
    assert_filters(topic, queue, [{"n": value} for value in passing], [{"n": value} for value in failing])


def test_a_changed_filter_replaces_the_old_one(topic, queue, cli):
    subscription = topic.subscribe(queue, RawMessageDelivery=True)
    subscription.set(FilterPolicy={"a": list(range(15)), "b": list(range(10))})
    assert_filters(topic, queue, [{"a": number("14"), "b": number("9")}], [{}, {"a": number("15"), "b": number("9")}])
    assert len(objects(cli, "binding", "list")) == 1
    subscription.set(FilterPolicy="")
    assert_filters(topic, queue, [{"a": number("15")}], [])
    assert len(objects(cli, "binding", "list")) == 1


def test_operators_read_numbers_and_arrays_and_skip_binary_attributes(topic, queue):
    policy = {
        "n": [{"numeric": [">", 1, "<=", 5]}],
        "$or": [{"tag": [{"anything-but": "x"}]}, {"free": [{"exists": True}]}],
    }
    topic.subscribe(queue, RawMessageDelivery=True, FilterPolicy=policy)
    passing = [{"n": number("5.0"), "tag": array("x", "y")}, {"n": array(0, 2), "free": array()}]
    failing = [
        {"n": attribute("2"), "tag": attribute("y")},
        {"n": array(0, 9), "tag": attribute("y")},
        {"n": number("2"), "tag": attribute(b"y")},
        {"n": number("2")},
    ]
    assert_filters(topic, queue, passing, failing)


def test_a_policy_on_the_body_applies_to_every_protocols_messages(topic, queue, cli):
    policy = {"order": {"items": {"name": [{"prefix": "caf"}]}, "gift": [{"exists": False}]}}
    subscription = topic.subscribe(queue, RawMessageDelivery=True, FilterPolicy=policy, FilterPolicyScope="MessageBody")
    assert subscription.attributes()["FilterPolicyScope"] == "MessageBody"
    passing = json.dumps({"order": {"items": [{"name": "tea"}, {"name": "café"}]}})
    for body in ("café", passing[:-1], json.dumps({"order": {"items": {"name": "café"}, "gift": True}}), passing):
        topic.publish(body)
        cli("publish", "--exchange=orders", "--optional", "key", body)
    assert bodies(queue.receive()) == [passing] * 2
    with refused("InvalidParameter", "nested"):
        subscription.set(FilterPolicyScope="MessageAttributes")


def test_a_full_quota_refuses_a_whole_subscription_and_allows_a_change(new_cluster):
    cluster = new_cluster()
    sqs, sns = (aws.client(service, cluster.nodes[0].sqs_url) for service in ("sqs", "sns"))
    topic, queue = Topic.create(sns, "orders"), Queue.create(sqs)
    cluster.cli("namespace", "quota", "default", "--max-routes", 1)
    with pytest.raises(ClientError, match="max_routes"):
        topic.subscribe(queue, FilterPolicy={"n": list(range(10))})
    assert sns.list_subscriptions()["Subscriptions"] == []
    cluster.cli("namespace", "quota", "default", "--max-routes", 2)
    subscription = topic.subscribe(queue, RawMessageDelivery=True, FilterPolicy={"n": [99]})
    subscription.set(FilterPolicy={"n": list(range(10))})
    assert_filters(topic, queue, [{"n": number(str(n))} for n in range(9)], [{"n": number("99")}])


def test_a_subscription_in_the_form_of_release_0_4_0_works_until_a_change_replaces_it(topic, queue, cli):
    subscription = topic.subscribe(queue)
    subscription.end()
    attributes = {"Endpoint": queue.arn, "RawMessageDelivery": "true", "FilterPolicy": '{"kind": ["paid", "sent"]}'}
    labels = [f"--label=tr.sns.attribute.{name}={value}" for name, value in attributes.items()]
    mark = "AWS.SNS.Passed." + subscription.arn.rsplit(":", 1)[1]
    for options in ([f"--header={mark}", *labels], ["--header=kind=paid"], ["--header=kind=sent"]):
        cli("binding", "create", "orders", "jobs", "--key=sns.1.00000000", *options)
    passing = [{"kind": attribute("sent")}, {"kind": array("lost", "paid")}]

    assert topic.subscribe(queue) == subscription and len(objects(cli, "binding", "list")) == 3
    assert_filters(topic, queue, passing, [{"kind": array("lost")}])
    subscription.set(DeliveryPolicy={"healthyRetryPolicy": None})
    assert len(objects(cli, "binding", "list")) == 1
    assert_filters(topic, queue, passing, [{"kind": array("lost")}])


def test_a_wrong_policy_is_refused_by_name(topic, queue):
    subscription = topic.subscribe(queue, FilterPolicy={"kind": ["paid"]})
    before = subscription.attributes()
    for word, policy in [
        ("regex", {"kind": [{"regex": "a"}]}),
        ("nested", {"order": {"kind": ["paid"]}}),
        ("array", {"kind": "paid"}),
        ("array", {"kind": []}),
        ("JSON", "{"),
        ("5 keys", {name: ["a"] for name in "abcdef"}),
        ("150 combinations", {"a": list(range(76)), "b": [1, 2]}),
    ]:
        with refused("InvalidParameter", word):
            subscription.set(FilterPolicy=policy)
    assert subscription.attributes() == before
