"""Tools create, change and delete topics. Each setting works, is harmless, or is refused by its name."""

import pytest
import rdkafka
from batches import batch
from confluent_kafka import TopicCollection
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, NewPartitions, NewTopic
from raw import TOPIC_RESOURCE, Error, ok

# Each setting with a value that is not its default. This file and `test_records.py` test those that work.
WORKING = {
    "max.message.bytes": "2000000",
    "message.timestamp.type": "LogAppendTime",
    "retention.bytes": "5000000",
    "retention.ms": "-1",
}
HARMLESS = {
    **{f"compression.{codec}.level": "5" for codec in ("gzip", "lz4", "zstd")},
    **{f"segment.{name}": "2000000" for name in ("bytes", "index.bytes", "jitter.ms", "ms")},
    **dict.fromkeys(["delete.retention.ms", "max.compaction.lag.ms", "min.compaction.lag.ms"], "7"),
    **dict.fromkeys(["file.delete.delay.ms", "flush.messages", "flush.ms", "index.interval.bytes"], "7"),
    **dict.fromkeys(["local.retention.bytes", "local.retention.ms", "min.insync.replicas"], "2"),
    **dict.fromkeys(["preallocate", "remote.log.copy.disable", "remote.log.delete.on.disable"], "true"),
    "min.cleanable.dirty.ratio": "0.1",
    "unclean.leader.election.enable": "true",
}
REFUSED = {
    "cleanup.policy": "compact",
    "compression.type": "gzip",
    "follower.replication.throttled.replicas": "*",
    "leader.replication.throttled.replicas": "*",
    "message.timestamp.after.max.ms": "7",
    "message.timestamp.before.max.ms": "7",
    "remote.storage.enable": "true",
}
INVALID = {"retention.msec": "1", "retention.ms": "soon", "retention.bytes": "-7", "max.message.bytes": 2**31 - 1}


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
    assert (settings.partitions, settings.max_age.seconds, settings.max_bytes) == (5, 60, 5_000_000)
    assert name in admin.list_topics().topics
    admin.delete_topics([name])[name].result()
    assert name not in admin.list_topics().topics


def test_accepted_settings_are_shown_until_they_are_deleted_or_replaced(raw, topic):
    defaults = raw.configs(topic)
    assert defaults.keys() == {*WORKING, *HARMLESS, *REFUSED}
    ok(raw.alter(topic, WORKING | HARMLESS))
    changed = raw.configs(topic)
    assert changed == defaults | WORKING | HARMLESS == raw.configs(raw.create(f"{topic}-copy", 1, changed))
    ok(raw.alter(topic, dict.fromkeys(WORKING)))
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


def test_max_message_bytes_bounds_a_batch_and_the_node_bounds_a_record(raw, client, topic):
    large = batch([bytes(750_000)] * 2)
    assert raw.produce(topic, large).error_code == Error.MESSAGE_SIZE_TOO_LARGE
    for bound, error in [(len(large) - 1, Error.MESSAGE_SIZE_TOO_LARGE), (len(large), 0)]:
        ok(raw.alter(topic, {"max.message.bytes": bound}))
        assert raw.produce(topic, large).error_code == error
    assert raw.fetch(topic).records == large
    assert [len(message.body) for message in client.read_stream(topic)] == [750_000] * 2
    refusal = raw.produce(topic, batch([bytes(1_400_000)]))
    assert refusal.error_code == Error.MESSAGE_SIZE_TOO_LARGE and "limits.body_bytes_max" in refusal.error_message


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
