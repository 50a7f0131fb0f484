"""Groups of librdkafka's consumers, and its tools for them."""

import contextlib

import pytest
import rdkafka
from batches import batch, numbers
from confluent_kafka import ConsumerGroupState, ConsumerGroupTopicPartitions, TopicPartition
from raw import ok
from support import wait_for


class Group:
    """Consumers of a topic with three partitions. It notes what they read, and which partitions they give up."""

    def __init__(self, cluster, name, topic):
        self.cluster, self.name, self.topic = cluster, name, topic
        self.consumers, self.values, self.revoked = [], [], []

    def add(self, settings):
        # After an automatic commit, librdkafka would refuse ours for having nothing new.
        settings = {"heartbeat.interval.ms": 200, "enable.auto.commit": False, **settings}
        consumer = rdkafka.consumer(self.cluster, self.name, settings).thing
        consumer.subscribe([self.topic], on_revoke=lambda _, partitions: self.revoked.extend(partitions))
        self.consumers.append(consumer)
        self.poll_until(self.is_balanced)

    def is_balanced(self):
        shares = [[one.partition for one in consumer.assignment()] for consumer in self.consumers]
        return all(shares) and sorted(sum(shares, [])) == [0, 1, 2]

    def poll_until(self, condition):
        def poll():
            for consumer in self.consumers:
                self.values += [message.value() for message in rdkafka.checked(consumer.consume(100, 0.01))]
            return condition()

        wait_for(poll)

    def reads_a_new_record_of_each_partition(self, raw):
        expected = numbers(len(self.values) + 3)
        for partition, value in enumerate(expected[-3:]):
            ok(raw.produce(self.topic, batch([value]), partition))
        self.poll_until(lambda: len(self.values) >= len(expected))
        assert sorted(self.values, key=int) == expected
        for consumer in self.consumers:
            consumer.commit(asynchronous=False)

    def close(self):
        while self.consumers:
            self.consumers.pop().close()


@pytest.fixture
def readers(cluster, group, topic):
    with contextlib.closing(Group(cluster, group, topic)) as readers:
        yield readers


@pytest.mark.slow
@pytest.mark.parametrize(("assignor", "revoked"), [("range", 6), ("cooperative-sticky", 2)])
def test_consumers_come_and_go_and_read_each_record_once(raw, readers, assignor, revoked):
    for _ in range(3):
        readers.add({"partition.assignment.strategy": assignor})
        readers.reads_a_new_record_of_each_partition(raw)
    assert len(readers.revoked) == revoked
    readers.consumers.pop(0).close()
    readers.poll_until(readers.is_balanced)
    readers.reads_a_new_record_of_each_partition(raw)


@pytest.mark.slow
def test_static_consumers_restart_without_a_rebalance(raw, readers):
    for instance in "ab":
        readers.add({"group.instance.id": instance})
    for instance in "ab":
        readers.consumers.pop(0).close()
        readers.revoked.clear()
        readers.add({"group.instance.id": instance})
        readers.reads_a_new_record_of_each_partition(raw)
        assert readers.revoked == []


@pytest.mark.slow
def test_the_death_of_no_node_causes_a_rebalance(new_cluster, connect):
    cluster = new_cluster(3)
    with contextlib.closing(Group(cluster, "billing", connect(cluster.leader()).create("events", 3))) as readers:
        for _ in range(2):
            readers.add({})
        readers.revoked.clear()
        for node in cluster.nodes:
            node.kill()
            readers.reads_a_new_record_of_each_partition(connect(cluster.leader()))
            node.start()
        assert readers.revoked == []


def test_a_tool_lists_describes_moves_and_deletes_a_group(node, readers, group, topic):
    admin = rdkafka.admin(node)

    def states(**filters):
        listed = admin.list_consumer_groups(**filters).result()
        assert listed.errors == []
        return [one.state for one in listed.valid if one.group_id == group]

    readers.add({"client.id": "ada"})
    assert (states(), states(states={ConsumerGroupState.EMPTY})) == ([ConsumerGroupState.STABLE], [])
    (member,) = admin.describe_consumer_groups([group])[group].result().members
    assert (member.client_id, len(member.assignment.topic_partitions)) == ("ada", 3) and node.host in member.host
    readers.close()

    admin.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(group, [TopicPartition(topic, 1, 7)])])[
        group
    ].result()
    found = admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)])[group].result()
    assert [(one.topic, one.partition, one.offset) for one in found.topic_partitions] == [(topic, 1, 7)]
    assert states() == [ConsumerGroupState.EMPTY]
    admin.delete_consumer_groups([group])[group].result()
    assert states() == []
