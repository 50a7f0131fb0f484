"""ActiveMQ's addresses, with Qpid Proton."""

import uuid

import pytest
from proton import Delivery, Message, int32, symbol
from proton.reactor import DurableSubscription, Selector
from proton.utils import ConnectionClosed, LinkDetached
from support import get, objects, wait_for


def send(connection, address, *bodies, **fields):
    sender = connection.create_sender(address)
    for body in bodies:
        sender.send(Message(body, **fields))
    sender.close()


def take(receiver):
    body = receiver.receive().body
    receiver.accept()
    return body


def bodies_in(cluster, queue):
    return [message["body"] for message in objects(cluster.cli, "queue", "peek", queue)]


@pytest.mark.parametrize("body", ["größe", b"\x00\xff", {"a": [1, None]}, [1, "b"], 7, None, "x" * 300_000], ids=type)
def test_a_message_keeps_its_body_and_the_types_of_its_fields(connection, name, body):
    fields = {
        "id": uuid.uuid4(),
        "correlation_id": 7,
        "subject": "about",
        "reply_to": "answers",
        "group_id": "a",
        "properties": {"small": int32(1), "name": symbol("b"), "id": uuid.uuid4()},
    }
    send(connection, name, body, **fields)
    message = connection.create_receiver(name).receive()
    assert (message.body, {field: getattr(message, field) for field in fields}) == (body, fields)
    assert [type(value) for value in message.properties.values()] == [int32, symbol, uuid.UUID]


def test_a_receiver_gets_no_more_than_its_credit_and_a_drain_uses_it_up(connection, name):
    send(connection, name, "one", "two", "three")
    receiver = connection.create_receiver(name, credit=0)
    for credit, received in (2, 2), (5, 3):
        receiver.link.drain(credit)
        connection.wait(lambda: receiver.link.credit == 0)
        assert receiver.fetcher.has_message == received


def test_only_a_failed_delivery_counts(cluster, connection, name):
    send(connection, name, "one")
    receiver = connection.create_receiver(name, credit=0)
    assert receiver.receive().delivery_count == 0
    receiver.release(delivered=False)
    assert receiver.receive().delivery_count == 0
    receiver.fetcher.unsettled[0].local.failed = True
    receiver.settle(Delivery.MODIFIED)
    assert receiver.receive().delivery_count == 1
    receiver.reject()
    receiver.close()
    wait_for(lambda: bodies_in(cluster, "ActiveMQ.DLQ") == ["one"])


def test_a_selector_leaves_the_other_messages(cluster, connection, name):
    for colour in "red", "green":
        send(connection, name, colour, properties={"colour": colour})
    receiver = connection.create_receiver(name, options=Selector("colour = 'green'"))
    assert take(receiver) == "green"
    receiver.close()
    assert bodies_in(cluster, name) == ["red"]


def test_a_durable_subscription_collects_until_its_link_is_closed(cluster, connect, connection, name):
    def subscribe(at):
        client = connect(name, at)
        return client, client.create_receiver(f"topic://{name}", name="mine", options=DurableSubscription())

    first, _ = subscribe(cluster.follower())
    first.close()
    send(connection, f"topic://{name}", "while away")
    _, receiver = subscribe(cluster.leader())
    assert take(receiver) == "while away"
    receiver.close()
    wait_for(lambda: name not in cluster.cli("queue", "list").stdout)


def test_a_temporary_queue_gets_replies_and_ends_with_its_connection(cluster, connect, connection):
    client = connect()
    replies = client.create_receiver(None, dynamic=True)
    address = replies.link.remote_source.address
    connection.create_sender(None).send(Message("reply", address=address))
    assert take(replies) == "reply"
    client.close()
    wait_for(lambda: address not in cluster.cli("queue", "list").stdout)


def test_a_refused_link_leaves_its_connection_open(connection, name):
    with pytest.raises(LinkDetached, match="selector"):
        connection.create_receiver(name, options=Selector("a = = 1"))
    send(connection, name, "one")


def test_messages_pass_to_and_from_amqp_0_9_1_on_the_same_port(node, connection, name):
    send(connection, name, "out", properties={"n": 1})
    with node.connect() as other:
        channel = other.channel()
        _, properties, body = get(channel, name)
        assert (body, properties.headers) == (b"out", {"n": 1})
        channel.basic_publish("", name, b"in")
    assert connection.create_receiver(name).receive().body == b"in"


def test_a_client_beyond_the_limit_of_connections_is_told_why(new_cluster, connect):
    limit = 8
    (node,) = new_cluster(config=f"limits.connections_max = {limit}").nodes
    with pytest.raises(ConnectionClosed, match="limits.connections_max"):
        for _ in range(2 * limit):
            connect(at=node)
