"""Rights hold for Kafka's clients as they do for gRPC. `test_logins.py` has the logins and TLS."""

import json

import pytest
import rdkafka
from batches import batch
from confluent_kafka import KafkaError
from members import Member, form
from raw import LATEST, TOPIC_RESOURCE, Error, ok
from sasl import authenticate
from support import PATIENCE_S

TOPIC, GROUP = Error.TOPIC_AUTHORIZATION_FAILED, Error.GROUP_AUTHORIZATION_FAILED
ALL_RIGHTS = "publish,peek,consume,operate,configure"


def resource(topic, **fields):
    return [{"resource_type": TOPIC_RESOURCE, "resource_name": topic, **fields}]


def join_and_leave(raw, topic):
    member = Member(raw, topic, topic)
    answer = member.join()
    return answer if answer.error_code else member.leave()


# All that each right allows on a topic, and on the group of the same name. Every right includes `watch`.
CALLS = {
    "watch": {
        "Metadata": lambda raw, t: raw.describe(t),
        "ListOffsets": lambda raw, t: raw.list_offset(t, LATEST),
        "DescribeConfigs": lambda raw, t: raw.call("DescribeConfigs", resources=resource(t)).results[0],
        "DescribeGroups": lambda raw, t: raw.describe_group(t),
    },
    "publish": {"Produce": lambda raw, t: raw.produce(t, batch([b"b"]))},
    "peek": {"Fetch": lambda raw, t: raw.fetch(t)},
    "consume": {"OffsetCommit": lambda raw, t: raw.commit(t, t, 0), "JoinGroup": join_and_leave},
    "operate": {
        "OffsetCommit": lambda raw, t: raw.commit(t, t, 0),
        "DeleteRecords": lambda raw, t: raw.delete_records(t, 1),
        "OffsetDelete": lambda raw, t: raw.delete_position(t, t),
        "DeleteGroups": lambda raw, t: raw.delete_group(t),
    },
    "configure": {
        "CreateTopics": lambda raw, t: raw.try_create(f"{t}.new"),
        "CreatePartitions": lambda raw, t: raw.enlarge(t, 3),
        "IncrementalAlterConfigs": lambda raw, t: raw.alter(t, {"retention.ms": 90_000, "segment.ms": 80_000}),
        "AlterConfigs": lambda raw, t: raw.call("AlterConfigs", resources=resource(t, configs=[])).responses[0],
        "DeleteTopics": lambda raw, t: raw.delete(t),
    },
}


@pytest.fixture
def user(closed, secure):
    """Connects as a new user, who has these rights on the names that begin with its own."""

    def user(name, rights):
        raw = secure()
        ok(authenticate(raw, name, closed.user(name, rights=rights)))
        return raw

    return user


@pytest.fixture
def topic(ops, name):
    """A topic with one record, and a group of the same name with positions in it."""
    ok(ops.produce(ops.create(name, 2), batch([b"a"])))
    ok(ops.commit(name, name, 1))
    ok(ops.commit(name, name, 0, partition=1))
    return name


def listed(site, *command):
    return [json.loads(line) for line in site.cli("--output=json", *command).splitlines()]


def state_of(ops, topic):
    partitions = len(ops.describe(topic).partitions)
    return ops.values(topic), ops.position(topic, topic), ops.configs(topic), partitions


@pytest.mark.parametrize("right", CALLS)
def test_each_call_needs_its_right(closed, ops, user, topic, right):
    raw, before, lacking = user(topic, right), state_of(ops, topic), CALLS.keys() - {right, "watch"}
    for needed in sorted(lacking):
        for method, call in CALLS[needed].items():
            assert method in CALLS[right] or call(raw, topic).error_code in (TOPIC, GROUP), method
    assert state_of(ops, topic) == before and raw.position(topic, topic) == 1
    for method, call in (CALLS["watch"] | CALLS[right]).items():
        assert call(raw, topic).error_code == 0, method
    refusals = listed(closed, "audit", "--refused", f"--user={topic}")
    assert {one["right"] for one in refusals if one["name"] == topic} == lacking
    assert all(one["program"].startswith("over kafka") for one in refusals)


def test_a_topic_is_created_at_its_first_use_only_with_configure(ops, user, name):
    assert user(name, "publish").describe(name, create=True).error_code == TOPIC
    assert ops.describe(name).error_code == Error.UNKNOWN_TOPIC_OR_PARTITION


def test_a_user_sees_no_other_topic_or_group(ops, user, topic):
    raw = user("nosy", ALL_RIGHTS)
    ok(raw.commit("nosy", raw.create("nosy"), 0))
    assert [one.name for one in raw.call("Metadata", topics=None).topics] == ["nosy"]
    assert [one.name for one in raw.call("DescribeLogDirs", topics=None).results[0].topics] == ["nosy"]
    assert [one.group_id for one in raw.call("ListGroups").groups] == ["nosy"]
    assert not raw.call("OffsetFetch", 7, group_id=topic, topics=None).topics
    asked = raw.call("OffsetFetch", 7, group_id=topic, topics=[{"name": topic, "partition_indexes": [0]}])
    assert (asked.error_code or asked.topics[0].partitions[0].error_code) in (TOPIC, GROUP)
    (by_id,) = raw.call("Metadata", topics=[{"name": None, "topic_id": ops.describe(topic).topic_id}]).topics
    assert by_id.error_code and not by_id.name
    before = state_of(ops, topic)
    for calls in CALLS.values():
        for method, call in calls.items():
            code = call(raw, topic).error_code
            assert code == GROUP or code == call(raw, "absent").error_code == TOPIC, method
    assert state_of(ops, topic) == before


@pytest.mark.parametrize("has_positions", [False, True])
def test_a_user_cannot_disturb_the_group_of_another(user, topic, group, has_positions):
    (member,) = form(Member(user(topic, "consume"), group, topic, instance="first"))
    assert not has_positions or member.commit(1) == 0
    raw = user(f"other-{topic}", ALL_RIGHTS)
    own = raw.create(f"other-{topic}")
    assert not raw.describe_group(group).members
    for instance in (None, "first"):
        assert Member(raw, group, own, instance).join().error_code == GROUP
    double = Member(raw, group, own, "first")
    double.id, double.generation = member.id, member.generation
    answers = [double.sync(), double.leave(), raw.delete_group(group)]
    assert {double.heartbeat(), double.commit(0), *(one.error_code for one in answers)} == {GROUP}
    assert (member.heartbeat(), member.commit(1)) == (0, 0)


def test_a_user_cannot_take_a_group_whose_members_are_away(user, topic):
    raw = user(f"other-{topic}", ALL_RIGHTS)
    own = raw.create(f"other-{topic}")
    assert Member(raw, topic, own).join().error_code == raw.commit(topic, own, 0).error_code == GROUP


def test_a_right_can_be_limited_to_some_groups(closed, user, topic):
    raw = user(topic, "peek")
    closed.cli("user", "allow", topic, "consume", topic, "--group=reports*")
    (member,) = form(Member(raw, "reports-1", topic))
    assert member.commit(1) == 0
    assert Member(raw, "billing", topic).join().error_code == raw.commit("billing", topic, 1).error_code == GROUP
    closed.cli("user", "disallow", topic, "consume")
    assert (member.heartbeat(), member.commit(0)) == (GROUP, GROUP)


@pytest.mark.slow
def test_a_consumer_needs_peek_and_consume_and_learns_of_a_revoked_right(closed, ops, topic, group):
    login = {"sasl.username": topic, "sasl.password": closed.user(topic, rights="peek,consume")}
    login |= {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512"}
    with rdkafka.consumer(closed.node, group, login) as consumer:
        consumer.subscribe([topic])
        consumer.commit(*rdkafka.consume(consumer, 1), asynchronous=False)
        assert ops.position(group, topic) == 1 and not listed(closed, "audit", "--refused", f"--user={topic}")
        closed.cli("user", "disallow", topic, "peek")
        assert consumer.poll(PATIENCE_S).error().code() == KafkaError.TOPIC_AUTHORIZATION_FAILED


def test_the_list_of_clients_and_the_audit_log_know_the_user_and_the_protocol(closed, user, topic):
    raw = user(topic, ALL_RIGHTS)
    assert [one["protocol"] for one in listed(closed, "cluster", "clients") if one["user"] == topic] == ["kafka"]
    for calls in CALLS.values():
        for call in calls.values():
            ok(call(raw, topic))
    entries = listed(closed, "audit", f"--user={topic}")
    actions = {"CreateQueue", "UpdateQueue", "DeleteQueue", "DeleteRecords", "DeletePositions", "DeleteGroup"}
    assert {one["action"] for one in entries} >= actions
    assert all(one["detail"].startswith("over kafka") for one in entries)
