"""A policy reaches the queues that a protocol creates later, and makes no declaration fail."""

import aws
import grpc
import pika
import pytest
import rdkafka
import ticketrail
from adapters import Access, new_name
from adapters.amqp import Amqp
from adapters.kafka import Kafka, RawKafka
from adapters.sqs import Sqs
from botocore.exceptions import ClientError
from confluent_kafka import KafkaError
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource
from raw import ok
from support import PATIENCE_S
from ticketrail.v1.queue_admin_service_pb2_grpc import QueueAdminServiceStub
from ticketrail.v1.topology_service_pb2_grpc import TopologyServiceStub


@pytest.fixture
def channel(node):
    with grpc.insecure_channel(node.endpoint) as channel:
        yield channel


@pytest.fixture
def topology(channel):
    return TopologyServiceStub(channel)


@pytest.fixture
def policy(topology):
    """Sets a policy for this test."""
    name = new_name("policy")

    def set_policy(**fields):
        topology.SetPolicy(ticketrail.SetPolicyRequest(policy={"name": name, **fields}), timeout=PATIENCE_S)

    yield set_policy
    topology.DeletePolicy(ticketrail.DeletePolicyRequest(name=name), timeout=PATIENCE_S)


def test_a_new_queue_gets_the_limit_and_can_be_declared_again(protocol, node, channel, policy):
    if protocol.creates_streams:
        policy(pattern="^jobs-", applies_to="POLICY_SCOPE_STREAMS", settings={"max_messages": 2})
    else:
        policy(pattern="^(subscription:)?jobs-", settings={"max_messages": 2, "overflow": "OVERFLOW_POLICY_DROP_HEAD"})
    queue = protocol.create(Access(node))
    with protocol(Access(node), queue) as client:
        if not protocol.creates_streams:
            client.declare()
        for body in "abc":
            client.publish(body)
    request = ticketrail.GetQueueStatsRequest(queue=queue)
    stats = QueueAdminServiceStub(channel).GetQueueStats(request, timeout=PATIENCE_S).stats
    assert stats.ready + stats.kept == 2


def test_a_dry_run_judges_policies_by_the_declared_settings(node, topology, policy):
    name = new_name("jobs")
    topology.CreateQueue(ticketrail.CreateQueueRequest(name=name, settings={"max_messages": 99}), timeout=PATIENCE_S)
    with Sqs(Access(node), name) as client:
        client.calls.send_all(*range(10))

    def remove_limit(*policies):
        declared = {"queues": [{"name": name}], "policies": policies}
        request = ticketrail.ApplyTopologyRequest(topology=declared, validate_only=True)
        return topology.ApplyTopology(request, timeout=PATIENCE_S).changes

    short = {"pattern": f"^{name}$", "settings": {"max_messages": 3, "overflow": "OVERFLOW_POLICY_DROP_HEAD"}}
    assert remove_limit({"name": "short", **short})[-1].messages == 7
    policy(**short)
    with pytest.raises(grpc.RpcError, match="at least 10"):
        remove_limit()


def test_a_topic_keeps_a_retention_that_equals_that_of_its_policy(node, topology, policy):
    policy(pattern="^jobs-", applies_to="POLICY_SCOPE_STREAMS", settings={"max_age": {"seconds": 3600}})
    topic = Kafka.create(Access(node))
    entry = ConfigEntry("retention.ms", "3600000", incremental_operation=AlterConfigOpType.SET)
    resource = ConfigResource("topic", topic, incremental_configs=[entry])
    admin = rdkafka.admin(node)
    admin.incremental_alter_configs([resource])[resource].result(PATIENCE_S)
    queue = topology.GetQueue(ticketrail.GetQueueRequest(name=topic), timeout=PATIENCE_S).queue
    assert queue.policy.own_settings.max_age.seconds == 3600


def test_kafka_confirms_no_retention_that_a_policy_overrides(node, policy):
    retention = {"max_age": {"seconds": 3600}, "max_bytes": 1_000_000}
    policy(pattern="^jobs-", applies_to="POLICY_SCOPE_STREAMS", settings=retention)
    topic = new_name("jobs")
    with RawKafka(Access(node), topic) as client:
        raw = client.raw
        for validate_only in (True, False):
            created = ok(raw.try_create(topic, 3, {"retention.ms": 7_200_000}, validate_only=validate_only))
            shown = {it.name: it.value for it in created.configs if it.name.startswith("retention.")}
            assert shown == {"retention.ms": "3600000", "retention.bytes": "333334"}
        before = raw.configs(topic)
        longer = [{"retention.ms": 3_600_001}, {"retention.ms": -1}, {"retention.bytes": 333_335}]
        for other in [*longer, {"retention.ms": 1000}, {"retention.bytes": 1}]:
            refused = raw.alter(topic, {"segment.ms": 2_000_000, **other})
            assert refused.error_code == KafkaError.POLICY_VIOLATION
            assert "the policy `policy-" in refused.error_message
        assert raw.configs(topic) == before
        for allowed in ({"segment.ms": 2_000_000}, shown, {"retention.ms": None}):
            ok(raw.alter(topic, allowed))


def test_sqs_confirms_no_limit_that_a_policy_lowers(node, policy):
    policy(pattern="^jobs-", settings={"message_ttl": {"seconds": 3600}, "max_deliveries": 3})
    target = aws.arn(Sqs.create(Access(node)))
    with Sqs(Access(node), Sqs.create(Access(node))) as client:
        queue, redrive = client.calls, {"deadLetterTargetArn": target, "maxReceiveCount": 3}
        before = queue.attributes()
        for higher in ({"MessageRetentionPeriod": 3601}, {"RedrivePolicy": redrive | {"maxReceiveCount": 4}}):
            with pytest.raises(ClientError, match=r"InvalidAttributeValue.*policy `policy-"):
                queue.set(DelaySeconds=5, **higher)
        assert queue.attributes() == before
        queue.set(DelaySeconds=5)
        queue.set(MessageRetentionPeriod=3600, RedrivePolicy=redrive)


def test_amqp_declares_the_default_type_of_its_namespace(node, topology, policy):
    def label(**change):
        topology.UpdateLabels(ticketrail.UpdateLabelsRequest(namespace_itself=True, **change), timeout=PATIENCE_S)

    def has_policy(queue):
        return topology.GetQueue(ticketrail.GetQueueRequest(name=queue), timeout=PATIENCE_S).queue.HasField("policy")

    policy(pattern="^jobs-", applies_to="POLICY_SCOPE_QUORUM_QUEUES", settings={"max_deliveries": 51})
    older = Amqp.create(Access(node))
    label(set={"tr.amqp.default_queue_type": "quorum"})
    try:
        newer = Amqp.create(Access(node))
        with Amqp(Access(node), older) as client:
            client.declare()
    finally:
        label(remove=["tr.amqp.default_queue_type"])
    assert (has_policy(older), has_policy(newer)) == (False, True)
    with Amqp(Access(node), newer) as client:
        client.declare()
        client.channel.queue_declare(newer, durable=True, arguments={"x-queue-type": "quorum"})
        with pytest.raises(pika.exceptions.ChannelClosedByBroker, match="x-queue-type"):
            client.channel.queue_declare(newer, durable=True, arguments={"x-queue-type": "classic"})
