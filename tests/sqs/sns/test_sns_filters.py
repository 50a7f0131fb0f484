"""Filter policies on exact values of attributes."""

import json

from aws import refused
from queues import attribute, bodies, entries
from support import objects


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
    passing = [*map(number, ["5", "5.0", "05", "0.5e1", ".250", "301.5", "0.1234567890123456789"])]
    passing += [array(1, 5), array(True), array(None)]
    failing = [*map(number, ["5.01", "-5", "25"]), attribute("5"), attribute("true"), array("5", False)]
    assert_filters(topic, queue, [{"n": value} for value in passing], [{"n": value} for value in failing])


def test_a_changed_filter_replaces_the_old_one(topic, queue, cli):
    subscription = topic.subscribe(queue, RawMessageDelivery=True)
    subscription.set(FilterPolicy={"a": list(range(15)), "b": list(range(10))})
    assert_filters(topic, queue, [{"a": number("14"), "b": number("9")}], [{}, {"a": number("15"), "b": number("9")}])
    subscription.set(FilterPolicy="")
    assert_filters(topic, queue, [{"a": number("15")}], [])
    assert len(objects(cli, "binding", "list")) == 1


def test_other_filters_are_refused_by_name(topic, queue):
    subscription = topic.subscribe(queue, FilterPolicy={"kind": ["paid"]})
    before = subscription.attributes()
    operators = {"prefix": "a", "suffix": "a", "anything-but": "a", "exists": True, "numeric": [">", 1], "cidr": "::/0"}
    for word, policy in [
        *((f"`{name}`", {"kind": ["paid", {name: operand}]}) for name, operand in operators.items()),
        ("`$or`", {"$or": [{"a": ["b"]}, {"c": ["d"]}]}),
        ("nested", {"order": {"kind": ["paid"]}}),
        ("array", {"kind": "paid"}),
        ("array", {"kind": []}),
        ("JSON", "{"),
        ("5 keys", {name: ["a"] for name in "abcdef"}),
        ("150 combinations", {"a": list(range(76)), "b": [1, 2]}),
        ("4096", {"kind": ["paid", "a" * 4097]}),
    ]:
        with refused("InvalidParameter", word):
            subscription.set(FilterPolicy=policy)
    assert subscription.attributes() == before
