"""Each version that the node lists works, in the layout that Kafka's own schemas give it."""

import pytest
from batches import batch, numbers
from kafka.protocol.api_key import ApiKey
from members import Member, form
from raw import MESSAGES, TOPIC_RESOURCE, Client, Error, ok
from transactional import Transactional

CALLS = {key.value: key.name for key in ApiKey}
NEWEST = 12
# The heartbeats of KIP-848 and of share groups, which kafka-python lacks: see `test_refusals.py`.
ALWAYS_REFUSED = {68, 76}
# Versions 0 to 2 are listed only because librdkafka would not compress otherwise.
OLDEST_PRODUCE = 3


class PinnedClient(Client):
    """Makes each call in the listed version that is nearest to `version`, and notes its calls."""

    def __init__(self, node, version):
        self.called = set()
        super().__init__(node)
        for key, (low, high) in self.listed.items():
            if key not in ALWAYS_REFUSED:
                self.versions[CALLS[key]] = min(max(version, low), high)
        self.versions["Produce"] = max(self.versions["Produce"], OLDEST_PRODUCE)

    def send(self, call, version=None, /, **fields):
        self.called.add(call)
        super().send(call, version, **fields)


@pytest.mark.parametrize("version", [0, *(pytest.param(n, marks=pytest.mark.slow) for n in range(1, NEWEST)), NEWEST])
def test_all_calls(cluster, node, name, group, version):
    with PinnedClient(node, version) as raw:
        greet(raw, cluster)
        use_topic(raw, name)
        use_group(raw, name, group)
        use_transaction(raw, name, f"{group}-transactional")
        ok(raw.delete(name))
        assert raw.fetch(name).error_code == Error.UNKNOWN_TOPIC_OR_PARTITION
        ask_for_acls(raw)
        assert raw.called == set(raw.versions) and max(high for _, high in raw.listed.values()) == NEWEST


def test_the_versions_that_kafka_4_has_dropped_are_served(raw):
    calls = ["OffsetCommit", "OffsetFetch", "CreateTopics", "DeleteTopics", "DescribeConfigs", "DescribeLogDirs"]
    assert {call: raw.listed[ApiKey[call]][0] for call in calls} == dict.fromkeys(calls, 0)


def test_a_member_commits_in_version_1(connect, node, topic, group):
    (member,) = form(Member(connect(node, versions={"OffsetCommit": 1}), group, topic))
    assert (member.commit(2), member.raw.position(group, topic)) == (0, 2)


def greet(raw, cluster):
    listed = ok(raw.call("ApiVersions", client_software_name="raw", client_software_version="1")).api_keys
    assert {row.api_key: (row.min_version, row.max_version) for row in listed} == raw.listed
    with Client(raw.node, versions=raw.versions) as other:
        assert "PLAIN" in ok(other.call("SaslHandshake", mechanism="PLAIN")).mechanisms
    ok(raw.call("SaslHandshake", 1, mechanism="PLAIN"))
    ok(raw.call("SaslAuthenticate", auth_bytes=b"\0guest\0guest"))
    brokers = ok(raw.call("DescribeCluster")).brokers
    assert {one.broker_id: one.port for one in brokers} == {node.id: node.kafka_port for node in cluster.nodes}


def use_topic(raw, topic):
    ok(raw.enlarge(raw.create(topic), 2))
    partitions = ok(raw.describe(topic)).partitions
    assert [one.partition_index for one in partitions] == [0, 1]
    configs = [{"name": "retention.ms", "value": "70000"}]
    resource = {"resource_type": TOPIC_RESOURCE, "resource_name": topic, "configs": configs}
    ok(*raw.call("AlterConfigs", resources=[resource]).responses)
    ok(raw.alter(topic, {"segment.ms": 80_000}))
    assert raw.configs(topic).items() >= {("retention.ms", "70000"), ("segment.ms", "80000")}

    ok(raw.produce(topic, batch(numbers(3), producer=raw.new_producer()), 1))
    assert ok(raw.delete_records(topic, 1, 1)).low_watermark == 1
    assert raw.values(topic, 1) == numbers(1, 3)
    assert ok(raw.end_of_epoch(topic, 0)).end_offset == 0
    (folder,) = raw.call("DescribeLogDirs", topics=[{"topic": topic, "partitions": [1]}]).results
    assert [(one.name, one.partitions[0].partition_size > 0) for one in ok(folder).topics] == [(topic, True)]


def use_group(raw, topic, group):
    answer = raw.call("FindCoordinator", key=group, coordinator_keys=[group])
    found = ok(answer.coordinators[0] if answer.coordinators else answer)
    # Version 0 names no member.
    if raw.versions["OffsetCommit"] == 0:
        ok(raw.commit(group, topic, 1))
        raw.versions["OffsetCommit"] = 1
    (member,) = form(Member(raw, group, topic))
    assert (member.heartbeat(), member.commit(2), raw.position(group, topic)) == (0, 0, 2)
    described = ok(raw.describe_group(group))
    assert (described.group_state, described.protocol_data) == ("Stable", "range")
    assert [(one.member_id, one.member_metadata) for one in described.members] == [(member.id, member.subscription)]
    is_listed = group in [one.group_id for one in ok(raw.call("ListGroups")).groups]
    assert is_listed == (found.port == raw.node.kafka_port)
    ok(member.leave())
    ok(raw.delete_position(group, topic))
    assert raw.position(group, topic) == -1
    ok(raw.delete_group(group))


def use_transaction(raw, topic, group):
    if raw.versions["FindCoordinator"] > 0:
        answer = raw.call("FindCoordinator", key=topic, coordinator_keys=[topic], key_type=1)
        ok(answer.coordinators[0] if answer.coordinators else answer)
    producer = Transactional(lambda: raw, topic)
    producer.write(topic, b"a")
    producer.move(group, topic, 1)
    assert ok(producer.describe()).transaction_state == "Ongoing"
    is_listed = topic in [one.transactional_id for one in ok(raw.call("ListTransactions")).transaction_states]
    # The coordinator of a group of this name is that of the transactional id.
    answer = raw.call("FindCoordinator", key=topic, coordinator_keys=[topic])
    assert is_listed == (ok(answer.coordinators[0] if answer.coordinators else answer).port == raw.node.kafka_port)
    (part,) = raw.call("DescribeProducers", topics=[{"name": topic, "partition_indexes": [0]}]).topics[0].partitions
    assert [one.producer_id for one in ok(part).active_producers] == [producer.id]
    assert (producer.commit(), raw.committed(topic), raw.position(group, topic)) == (0, [b"a"], 1)


def ask_for_acls(raw):
    created, deleted = raw.call("CreateAcls", creations=[{}]), raw.call("DeleteAcls", filters=[{}])
    for answer in (raw.call("DescribeAcls"), created.results[0], deleted.filter_results[0]):
        assert answer.error_code == Error.SECURITY_DISABLED and "ticketrail user allow" in answer.error_message


@pytest.mark.parametrize("version", range(OLDEST_PRODUCE))
def test_produce_for_old_record_formats_is_refused(connect, node, topic, version):
    raw = connect(node, versions={"Produce": version})
    assert raw.produce(topic, batch([b"a"])).error_code == Error.UNSUPPORTED_VERSION
    assert raw.bounds(topic) == (0, 0)


def test_a_newer_client_is_told_the_versions(raw):
    raw.socket.sendall(bytes.fromhex("0000000b 0012 0063 00000007 ffff 00"))
    answer = MESSAGES["ApiVersionsResponse"].decode(raw.read_frame(), version=0, header=True)
    assert answer.error_code == Error.UNSUPPORTED_VERSION and 0x12 in [row.api_key for row in answer.api_keys]
    ok(raw.call("ApiVersions", 0))


def test_unknown_tagged_fields_are_skipped(raw):
    raw.socket.sendall(bytes.fromhex("00000017 0012 0003 00000007 ffff 016301ff 0261 0231 016302ffff"))
    ok(MESSAGES["ApiVersionsResponse"].decode(raw.read_frame(), version=3, header=True))
