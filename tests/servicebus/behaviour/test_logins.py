"""Shared access signatures, and permissions."""

import base64
import hmac
import http.client
import time
from urllib.parse import quote_plus

import pytest
from azure.core.credentials import AzureSasCredential
from azure.core.exceptions import ClientAuthenticationError
from azure.servicebus import ServiceBusClient
from azure.servicebus.exceptions import ServiceBusAuthorizationError, ServiceBusError
from bus import Policy, receive, send, texts
from support import wait_for

# The SDK's condition for a token that was refused.
REFUSED = {"expected_exception": ServiceBusError, "match": "amqp:client-error"}


def signature_for(bus, entity, lasts_s=3600):
    resource, expiry = quote_plus(f"sb://localhost/{entity}"), int(time.time()) + lasts_s
    signature = base64.b64encode(hmac.digest(bus.root.key.encode(), f"{resource}\n{expiry}".encode(), "sha256"))
    return f"SharedAccessSignature sr={resource}&sig={quote_plus(signature)}&se={expiry}&skn={bus.root.name}"


def signed_client(bus, entity, lasts_s):
    return ServiceBusClient("localhost", AzureSasCredential(signature_for(bus, entity, lasts_s)), **bus.options())


def test_a_wrong_key_and_the_key_of_the_emulator_are_refused(bus, admin, name):
    admin.create_queue(name)
    for policy in bus.root._replace(key="wrong"), Policy("RootManageSharedAccessKey", "SAS_KEY_VALUE"):
        with pytest.raises(**REFUSED), bus.client(policy) as client:
            send(client, name, "one")
        with pytest.raises(ClientAuthenticationError), bus.administration(policy) as stranger:
            stranger.delete_queue(name)
    assert admin.get_queue_runtime_properties(name).total_message_count == 0
    assert bus.root.key not in bus.cluster.log() and "sig=" not in bus.cluster.log()


def test_a_signature_is_valid_for_its_entity_until_it_expires(bus, admin, name):
    for queue in name, f"{name}0":
        admin.create_queue(queue)
    with signed_client(bus, name, 3600) as client:
        send(client, name, "one")
        with pytest.raises(**REFUSED):
            send(client, f"{name}0", "two")
    with pytest.raises(**REFUSED), signed_client(bus, name, -1) as client:
        send(client, name, "three")
    assert [admin.get_queue_runtime_properties(it).total_message_count for it in (name, f"{name}0")] == [1, 0]


def test_a_signature_reaches_no_other_entity_by_a_path_or_by_forwarding(bus, admin, name):
    for topic in name, f"{name}.other":
        admin.create_topic(topic)
    admin.create_subscription(f"{name}.other", "all")
    entry = '<entry xmlns="http://www.w3.org/2005/Atom"><content>{}</content></entry>'
    schema = "http://www.w3.org/2001/XMLSchema-instance"
    rule = f'<RuleDescription xmlns:i="{schema}"><Filter i:type="TrueFilter"/></RuleDescription>'
    forwarding = f"<SubscriptionDescription><ForwardTo>{name}.other</ForwardTo></SubscriptionDescription>"
    for path, body, status in [
        (f"/{name}.other/subscriptions/all/rules/x://y/{name}", rule, 400),
        (f"/{name}/subscriptions/new", forwarding, 401),
        ("/$servicebus/websocket/", "", 400),
        (f"/{name}/subscriptions/new", "<SubscriptionDescription/>", 201),
    ]:
        connection = http.client.HTTPSConnection("localhost", bus.node.servicebus_port, context=bus.tls())
        connection.request("PUT", path, entry.format(body), {"Authorization": signature_for(bus, name)})
        assert connection.getresponse().status == status, path
        connection.close()


def test_a_sender_cannot_receive_or_manage(bus, admin, name):
    admin.create_queue(name)
    policy = bus.policy(name, "publish", name)
    with bus.client(policy) as client, bus.administration(policy) as administration:
        send(client, name, "one")
        with pytest.raises(ServiceBusAuthorizationError), client.get_queue_receiver(name) as receiver:
            receiver.receive_messages(max_wait_time=1)
        with pytest.raises(ClientAuthenticationError):
            administration.delete_queue(name)


def test_a_receiver_ends_with_its_user(bus, admin, client, name):
    admin.create_queue(name)
    send(client, name, "one")
    with bus.client(bus.policy(name, "consume", name)) as own, own.get_queue_receiver(name) as receiver:
        assert texts(receive(receiver)) == ["one"]
        bus.cli("user", "delete", name, "--yes")
        send(client, name, "two")
        with pytest.raises(ServiceBusError):
            wait_for(lambda: receiver.receive_messages(max_wait_time=1))
