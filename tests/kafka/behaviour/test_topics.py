"""Tools create, change and delete topics. Each setting works, is harmless, or is refused by its name."""

import time

import pytest
import rdkafka
from batches import Record, batch
from confluent_kafka import TopicCollection
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, NewPartitions, NewTopic
from members import Member, form
from raw import TOPIC_RESOURCE, Error, ok
from support import objects

# Each setting with a value that is not its default. This file and its neighbours test those that work.
WORKING = {
    **dict.fromkeys(["delete.retention.ms", "max.compaction.lag.ms", "min.compaction.lag.ms"], "7"),
    "cleanup.policy": "compact",
    "max.message.bytes": "2000000",
    "message.timestamp.after.max.ms": "3600000",
    "message.timestamp.before.max.ms": "7",
    "message.timestamp.type": "LogAppendTime",
    "retention.bytes": "5000000",
    "retention.ms": "-1",
}
HARMLESS = {
    **{f"compression.{codec}.level": "5" for codec in ("gzip", "lz4", "zstd")},
    **{f"segment.{name}": "2000000" for name in ("bytes", "index.bytes", "jitter.ms", "ms")},
    **dict.fromkeys(["file.delete.delay.ms", "flush.messages", "flush.ms", "index.interval.bytes"], "7"),
    **dict.fromkeys(["local.retention.bytes", "local.retention.ms", "min.insync.replicas"], "2"),
    **dict.fromkeys(["preallocate", "remote.log.copy.disable", "remote.log.delete.on.disable"], "true"),
    "compression.type": "zstd",
    "min.cleanable.dirty.ratio": "0.1",
    "unclean.leader.election.enable": "true",
}
REFUSED = {
    "follower.replication.throttled.replicas": "*",
    "leader.replication.throttled.replicas": "*",
    "remote.storage.enable": "true",
}
INVALID = {"retention.msec": "1", "retention.ms": "soon", "retention.bytes": "-7", "max.message.bytes": 2**31}
# These are shown only if they are set.
OF_KAFKA_3 = {
    "message.downconversion.enable": "false",
    "message.format.version": "2.8-IV1",
    "message.timestamp.difference.max.ms": "7",
}


def test_a_tool_creates_changes_enlarges_and_deletes_a_topic(node, client, name):
    admin = rdkafka.admin(node)
    admin.create_topics([NewTopic(name, 2, 3, config={"retention.bytes": "1000000"})])[name].result()
    change = ConfigEntry("retention.ms", "60000", incremental_operation=AlterConfigOpType.SET)
    resource = ConfigResource("topic", name, incremental_configs=[change])
    admin.incremental_alter_configs([resource])[resource].result()
    admin.create_partitions([NewPartitions(name, 5)])[name].result()

    assert len(admin.describe_topics(TopicCollection([name]))[name].result().partitions) == 5
    configs = admin.describe_configs([resource])[resource].result().values()
    own = {config.name: config.value for config in configs if not config.is_default}
    assert own == {"retention.bytes": "1000000", "retention.ms": "60000"}
    settings = client.get_queue(name).settings
    assert (settings.partitions, settings.max_age.seconds, settings.max_partition_bytes) == (5, 60, 1_000_000)
    assert name in admin.list_topics().topics
    admin.delete_topics([name])[name].result()
    assert name not in admin.list_topics().topics


def test_accepted_settings_are_shown_until_they_are_deleted_or_replaced(raw, topic):
    defaults = raw.configs(topic)
    assert defaults.keys() == {*WORKING, *HARMLESS, *REFUSED}
    ok(raw.alter(topic, WORKING | HARMLESS | OF_KAFKA_3))
    changed = raw.configs(topic)
    assert changed == defaults | WORKING | HARMLESS | OF_KAFKA_3 == raw.configs(raw.create(f"{topic}-copy", 1, changed))
    ok(raw.alter(topic, dict.fromkeys(WORKING | OF_KAFKA_3)))
    assert raw.configs(topic) == defaults | HARMLESS
    ok(*raw.call("AlterConfigs", resources=[{"resource_type": TOPIC_RESOURCE, "resource_name": topic}]).responses)
    assert raw.configs(topic) == defaults


def test_other_settings_are_refused_by_name_and_change_nothing(raw, topic):
    defaults, new = raw.configs(topic), f"{topic}-new"
    for setting, value in (REFUSED | INVALID).items():
        configs = WORKING | {setting: value}
        for answer in (raw.try_create(new, 1, configs), raw.alter(topic, configs)):
            assert answer.error_code == Error.INVALID_CONFIG and setting in answer.error_message
    assert (raw.configs(topic), raw.describe(new).error_code) == (defaults, Error.UNKNOWN_TOPIC_OR_PARTITION)


def test_max_message_bytes_bounds_a_batch(raw, client, topic):
    large = batch([bytes(750_000)] * 2)
    assert raw.produce(topic, large).error_code == Error.MESSAGE_SIZE_TOO_LARGE
    for bound, error in [(len(large) - 1, Error.MESSAGE_SIZE_TOO_LARGE), (len(large), 0)]:
        ok(raw.alter(topic, {"max.message.bytes": bound}))
        assert raw.produce(topic, large).error_code == error
    assert raw.fetch(topic).records == large
    assert [len(message.body) for message in client.read_stream(topic)] == [750_000] * 2


@pytest.mark.parametrize("size, codec", [(5_000_000, "none"), (16_000_000, "zstd")])
def test_no_setting_of_the_node_bounds_a_record(raw, client, name, size, codec):
    ok(raw.produce(raw.create(name, 1, {"max.message.bytes": 10 << 20}), batch([bytes(size)], codec)))
    client.create_group(name, "billing", start="earliest")
    for messages in (client.read_stream(name), client.receive(name, group="billing", wait=10)):
        assert [len(message.body) for message in messages] == [size]
    ok(raw.delete(name))


@pytest.mark.parametrize("version", [3, 9])
def test_a_request_beyond_the_largest_frame_is_answered(connect, node, name, version):
    raw = connect(node, versions={"Produce": version})
    raw.create(name, 3, {"max.message.bytes": 2**31 - 1})
    raw.send_produce(name, {2: bytes(17 << 20), 0: batch([b"a"])})
    too_large = Error.MESSAGE_SIZE_TOO_LARGE
    assert [(part.index, part.error_code) for part in raw.produced()] == [(2, too_large), (0, too_large)]
    assert ok(raw.produce(name, batch([b"b"]))).base_offset == 0


def test_the_times_of_records_are_bounded(raw, name):
    hour_ms, wrong = 3_600_000, Error.INVALID_TIMESTAMP

    def errors():
        now_ms = int(time.time() * 1000)
        pairs = ([Record(b"", time_ms=now_ms + hours * hour_ms) for hours in (0, off)] for off in (-4, -2, 0, 2))
        return [raw.produce(name, batch(pair)).error_code for pair in pairs]

    raw.create(name, 1, {"message.timestamp.after.max.ms": hour_ms})
    assert errors() == [0, 0, 0, wrong]
    ok(raw.alter(name, {"message.timestamp.difference.max.ms": 3 * hour_ms}))
    assert errors() == [wrong, 0, 0, wrong]
    ok(raw.produce(name, batch([Record(b"no time", time_ms=-1)])))
    ok(raw.alter(name, {"message.timestamp.type": "LogAppendTime"}))
    assert errors() == [0] * 4


@pytest.mark.parametrize("partitions, configs", [(3, {"remote.storage.enable": "true"}), (10_001, {})])
def test_a_refused_topic_is_not_created_by_its_first_use(cluster, connect, raw, name, partitions, configs):
    for _ in range(2):
        assert raw.try_create(name, partitions, configs).error_code
    for node in cluster.nodes:
        assert connect(node).describe(name, create=True).error_code == Error.UNKNOWN_TOPIC_OR_PARTITION
    assert [row["name"] for row in objects(cluster.cli, "audit") if row["action"] == "RefuseTopic"].count(name) == 1
    ok(raw.delete(raw.create(name)))
    assert raw.try_create(name, partitions, configs, validate_only=True).error_code
    ok(raw.describe(name, create=True))


def test_only_the_names_in_use_are_reserved(cluster, raw, name):
    ok(raw.produce(topic := ok(raw.describe(f"tr.{name}", create=True)).name, batch([b"a"])))
    (member,) = form(Member(raw, "tr.com.shop.billing", topic))
    assert (member.commit(1), raw.position(member.group, topic)) == (0, 1)
    cluster.cli("group", "create", topic, "audit", "--from=earliest")
    for ours in ("tr.other", "tr.exclusive.1", "tr.delayed.a", "__consumer_offsets", "__transaction_state"):
        assert raw.try_create(ours).error_code == Error.INVALID_TOPIC
    assert raw.describe("__consumer_offsets", create=True).error_code == Error.UNKNOWN_TOPIC_OR_PARTITION


def test_mistakes_and_validations_change_nothing(raw, topic):
    defaults, new = raw.configs(topic), f"{topic}-new"
    for error, answers in {
        Error.TOPIC_ALREADY_EXISTS: [raw.try_create(topic), raw.try_create(topic, validate_only=True)],
        Error.INVALID_TOPIC: [raw.try_create(bad) for bad in ("", "..", "a b", "ä", "a" * 250)],
        Error.INVALID_PARTITIONS: [raw.try_create(new, 0), *(raw.enlarge(topic, count) for count in (2, 3, 10_001))],
        Error.NO_ERROR: [
            raw.try_create(new, validate_only=True),
            raw.enlarge(topic, 4, validate_only=True),
            raw.alter(topic, WORKING, validate_only=True),
        ],
        Error.UNKNOWN_TOPIC_OR_PARTITION: [raw.enlarge(new, 2), raw.alter(new, WORKING), raw.delete(new)],
    }.items():
        assert {answer.error_code for answer in answers} == {error}, answers
    assert (len(raw.describe(topic).partitions), raw.configs(topic)) == (3, defaults)


def test_a_work_queue_is_no_topic(raw, client, name):
    client.create_queue(name)
    client.publish(name, b"job")
    for answer in [
        *(raw.describe(name, create=True), raw.try_create(name), raw.produce(name, batch([b"a"]))),
        *(raw.fetch(name), raw.commit("billing", name, 0), raw.delete_records(name, -1), raw.delete(name)),
    ]:
        assert answer.error_code, answer
    assert name not in [topic.name for topic in raw.call("Metadata", topics=None).topics]
    assert client.stats(name).ready == 1


def test_a_topic_that_is_created_again_is_another(raw, topic):
    old_id = raw.describe(topic).topic_id
    ok(raw.produce(topic, batch([b"old"])))
    ok(*raw.call("DeleteTopics", topics=[{"name": None, "topic_id": old_id}]).responses)
    new = ok(raw.describe(topic, create=True))
    assert new.topic_id != old_id and (len(new.partitions), raw.bounds(topic)) == (1, (0, 0))
    assert raw.configs(topic)["retention.ms"] == str(7 * 24 * 3600 * 1000)


@pytest.mark.slow
def test_one_request_serves_10_000_partitions(raw, name, group):
    partitions, sent = range(10_000), batch([b"a"])
    raw.send_produce(raw.create(name, len(partitions)), dict.fromkeys(partitions, sent))
    assert [ok(part).index for part in raw.produced()] == list(partitions)
    unread = set(partitions)
    while unread:
        raw.send_fetch(name, dict.fromkeys(unread, 0), max_wait_ms=1000)
        unread -= {part.partition_index for part in raw.fetched() if ok(part).records == sent}
    positions = [{"partition_index": partition, "committed_offset": 1} for partition in partitions]
    raw.call("OffsetCommit", group_id=group, topics=[{"name": name, "partitions": positions}])
    assert {part.committed_offset for part in raw.positions(group, name, partitions)} == {1}
    ok(raw.delete(name))


@pytest.mark.slow
def test_metadata_is_answered_however_many_partitions_there_are(new_cluster, connect):
    cluster = new_cluster()
    raw = connect(*cluster.nodes)
    topics = [{"name": f"t{n:03}", "num_partitions": 10_000, "replication_factor": 1} for n in range(101)]
    errors = [topic.error_code for topic in raw.call("CreateTopics", topics=topics).topics]
    assert sorted(errors) == [0] * 100 + [Error.POLICY_VIOLATION]
    with cluster.client() as client:
        client.create_stream("t999", keep_forever=True)
    # Decoding it all would take Python a minute.
    raw.send("Metadata", 1, topics=None)
    assert raw.read_frame().endswith(b"\0\x2c\0\4t999\0\0\0\0\0")


@pytest.mark.slow
def test_the_settings_of_the_node_govern_new_topics(new_cluster, connect):
    settings = {"auto_create_topics": False, "default_partitions": 4, "default_retention_ms": -1, "namespace": "shop"}
    cluster = new_cluster(kafka=settings)
    cluster.create_vhost("shop")
    raw = connect(*cluster.nodes)
    assert raw.describe("events", create=True).error_code == Error.UNKNOWN_TOPIC_OR_PARTITION
    ok(raw.produce(raw.create("events", -1), batch([b"a"]), 3))
    with cluster.client("shop") as client:
        stream = client.get_queue("events").settings
    assert (stream.partitions, stream.keep_forever, raw.values("events", 3)) == (4, True, [b"a"])
