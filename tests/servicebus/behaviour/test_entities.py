"""The administration API, rules, and the emulator's file."""

import http.client
from datetime import UTC, datetime, timedelta

import pytest
from azure.core.exceptions import HttpResponseError, ResourceExistsError, ResourceNotFoundError
from azure.servicebus import ServiceBusMessage
from azure.servicebus.management import CorrelationRuleFilter, SqlRuleAction, SqlRuleFilter
from bus import emulator_client, emulator_config, peek, send


def test_a_queue_is_created_changed_listed_and_deleted(bus, admin, name):
    queue = admin.create_queue(name, lock_duration=timedelta(seconds=30), user_metadata="<a> & b")
    with pytest.raises(ResourceExistsError):
        admin.create_queue(name.upper())
    admin.update_queue(queue, max_delivery_count=3, dead_lettering_on_message_expiration=True)
    assert admin.get_queue(name).dead_lettering_on_message_expiration
    (listed,) = (it for it in admin.list_queues() if it.name.startswith(name))
    assert (listed.lock_duration.seconds, listed.max_delivery_count, listed.user_metadata) == (30, 3, "<a> & b")
    admin.delete_queue(name)
    with pytest.raises(ResourceNotFoundError):
        admin.get_queue(name)
    assert name not in bus.cli("queue", "list")


def test_each_subscription_gets_one_copy_of_what_its_rules_match(admin, client, name):
    admin.create_topic(name)
    rules = {
        "large": [SqlRuleFilter("amount > @least AND sys.Label LIKE 'order%'", {"@least": 100})],
        "red": [CorrelationRuleFilter(properties={"colour": "red"}), SqlRuleFilter("colour IN ('red')")],
        "none": [],
    }
    admin.create_subscription(name, "all")
    for subscription, filters in rules.items():
        admin.create_subscription(name, subscription)
        admin.delete_rule(name, subscription, "$Default")
        for number, rule in enumerate(filters):
            admin.create_rule(name, subscription, f"rule{number}", filter=rule)
    send(client, name, "large", subject="order-1", application_properties={"Amount": 101})
    send(client, name, "red", subject="order-2", application_properties={"amount": 1, "colour": "red"})
    for subscription, copies in {"all": ["large", "red"], "large": ["large"], "red": ["red"], "none": []}.items():
        with client.get_subscription_receiver(name, subscription) as receiver:
            assert peek(receiver) == copies, subscription


def test_a_topic_cancels_only_its_own_scheduled_messages(admin, client, name):
    admin.create_topic(name)
    admin.create_subscription(name, "all")
    admin.create_queue(other := f"{name}.other")
    later = datetime.now(UTC) + timedelta(hours=1)
    with client.get_topic_sender(name) as topic, client.get_queue_sender(other) as queue:
        numbers = [it.schedule_messages(ServiceBusMessage("one"), later)[0] for it in (topic, queue)]
        topic.cancel_scheduled_messages(numbers)
    with client.get_subscription_receiver(name, "all") as own, client.get_queue_receiver(other) as foreign:
        assert (peek(own), peek(foreign)) == ([], ["one"])


def test_what_is_not_supported_is_refused_by_name_and_changes_nothing(admin, name):
    admin.create_topic(name)
    admin.create_subscription(name, "all")
    with pytest.raises(HttpResponseError, match="action"):
        admin.create_rule(name, "all", "sets", action=SqlRuleAction("SET a = 1"))
    with pytest.raises(HttpResponseError, match="ForwardTo"):
        admin.create_queue(f"{name}-forwards", forward_to=name)
    assert [rule.name for rule in admin.list_rules(name, "all")] == ["$Default"]
    assert f"{name}-forwards" not in [queue.name for queue in admin.list_queues()]


USAGE = 2
ENTITIES = b'<!DOCTYPE entry [<!ENTITY a "aaaa"><!ENTITY b "&a;&a;&a;">]><entry>&b;</entry>'


@pytest.mark.parametrize("body", [ENTITIES, b"<a>" * 30_000, b"\xff<", b""], ids=["entities", "deep", "bytes", "empty"])
def test_bad_xml_is_refused(cluster, node, name, body):
    connection = http.client.HTTPConnection(node.host, node.servicebus_port)
    connection.request("PUT", f"/{name}", body)
    assert connection.getresponse().status == 400
    connection.close()
    assert name not in cluster.cli("queue", "list").stdout


def test_the_file_of_the_emulator_is_applied_once(cluster, node, tmp_path, name):
    rule = {"Name": "json", "Properties": {"FilterType": "Correlation", "CorrelationFilter": {"ContentType": "a/json"}}}
    subscriptions = [{"Name": "json", "Properties": {"LockDuration": "PT1M", "ForwardTo": ""}, "Rules": [rule]}]
    topic = {"Name": name, "Properties": {"DefaultMessageTimeToLive": "PT1H"}, "Subscriptions": subscriptions}
    file = emulator_config(tmp_path, [{"Name": f"{name}.queue", "Properties": {"MaxDeliveryCount": 3}}], [topic])
    assert "+" in cluster.cli("topology", "apply", file).stdout
    assert cluster.cli("topology", "apply", file, "--delete-others", "--dry-run", check=False).returncode != USAGE
    assert "+" not in cluster.cli("topology", "apply", file).stdout
    with emulator_client(node) as client, client.get_subscription_receiver(name, "json") as receiver:
        send(client, name, "other")
        send(client, name, "{}", content_type="a/json")
        assert peek(receiver) == ["{}"]
