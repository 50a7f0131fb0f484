"""Topics, durable subscriptions, virtual topics and temporary destinations."""

import pytest
from jms import CLIENT_ACK, JMSException, receive, refused, take, texts, to_queue, to_topic
from support import wait_for


def test_each_subscriber_gets_what_is_sent_after_its_start(program, connect, topic, queue):
    program.send(topic, "early")
    subscribers = [connect().consumer(topic) for _ in range(2)]
    program.send(topic, *"ab")
    assert [take(one, 2) for one in subscribers] == [["a", "b"]] * 2
    assert program.drain(queue) == [], "a queue of the same name is another destination"


@pytest.mark.parametrize(
    ("pattern", "matched"), [(".*", [".a", ".b"]), (".>", ["", ".a", ".a.x", ".b"]), (".*.x", [".a.x"])]
)
def test_wildcards(program, name, pattern, matched):
    subscriber = program.consumer(to_topic(f"{name}{pattern},{name}-end"))
    for suffix in "", ".a", ".a.x", ".b", "-end":
        program.send(to_topic(name + suffix), suffix)
    received = [receive(subscriber) for _ in range(len(matched) + 1)]
    assert [one.getJMSDestination().getTopicName() for one in received] == [name + one for one in (*matched, "-end")]


def test_a_subscriber_has_a_selector_and_may_skip_its_own_messages(program, connect, topic):
    subscriber, other = program.session.createConsumer(topic, "region = 'eu'", True), connect()
    program.send(topic, "own", region="eu")
    other.send(topic, "far", region="us")
    other.send(topic, "wanted", region="eu")
    assert take(subscriber, 1) == ["wanted"]


def test_a_durable_subscription_collects_while_its_program_is_away(program, connect, topic, name):
    with connect(CLIENT_ACK, clientID=name) as worker:
        subscriber = worker.session.createDurableSubscriber(topic, "billing", "n > 0", False)
        program.send(topic, *"ab", n=1)
        receive(subscriber).acknowledge()
        receive(subscriber)
    program.send(topic, "filtered", n=0)
    program.send(topic, "c", n=1)
    subscriber = connect(clientID=name).session.createDurableSubscriber(topic, "billing", "n > 0", False)
    assert take(subscriber, 2) == ["b", "c"]


@pytest.mark.parametrize("change", ["selector", "unsubscribe"])
def test_a_durable_subscription_begins_anew(program, connect, topic, name, change):
    session = connect(clientID=name).session
    session.createDurableSubscriber(topic, "billing").close()
    program.send(topic, "old", n=1)
    if change == "unsubscribe":
        session.unsubscribe("billing")
    subscriber = session.createDurableSubscriber(topic, "billing", "n = 1" if change == "selector" else None, False)
    program.send(topic, "new", n=1)
    assert take(subscriber, 1) == ["new"]


def test_a_durable_subscription_has_one_consumer_and_stays_while_it_is_used(program, connect, topic, name):
    session = connect(clientID=name).session
    subscriber = session.createDurableSubscriber(topic, "billing")
    with refused("JMSException", "in use"):
        session.createDurableSubscriber(topic, "billing")
    with refused("JMSException"):
        session.unsubscribe("billing")
    with refused("InvalidDestinationException"):
        session.unsubscribe("unknown")
    program.send(topic, "a")
    assert take(subscriber, 1) == ["a"]


def test_a_client_id_belongs_to_one_connection(connect, name):
    with connect(clientID=name), refused("InvalidClientIDException", name):
        connect(clientID=name)
    connect(clientID=name)


def test_that_holds_across_nodes(cluster, connect, name):
    connect(clientID=name)
    with refused("InvalidClientIDException", name):
        connect(at=cluster.leader(), clientID=name)


def test_a_virtual_topic_fills_the_queue_of_each_consumer(program, name):
    queues, topic = [to_queue(f"Consumer.{one}.VirtualTopic.{name}") for one in "AB"], to_topic(f"VirtualTopic.{name}")
    for queue in queues:
        program.consumer(queue).close()
    program.send(topic, *"ab")
    for queue in queues:
        messages = program.drain(queue)
        assert texts(messages) == ["a", "b"]
        assert (messages[0].getJMSDestination(), messages[0].getOriginalDestination()) == (queue, topic)


@pytest.mark.parametrize("kind", ["Queue", "Topic"])
def test_a_reply_reaches_a_temporary_destination_until_its_connection_ends(program, connect, queue, kind):
    with connect() as asker:
        replies = getattr(asker.session, f"createTemporary{kind}")()
        consumer = asker.consumer(replies)
        (request := asker.text("ping")).setJMSReplyTo(replies)
        asker.producer.send(queue, request)
        reply_to = receive(program.consumer(queue)).getJMSReplyTo()
        program.send(reply_to, "pong")
        assert take(consumer, 1) == ["pong"]
        with refused("InvalidDestinationException"):
            program.consumer(reply_to)
    wait_for(lambda: program.connection.isDeleted(reply_to))
    with refused("InvalidDestinationException"):
        program.send(reply_to, "late")


def test_a_reply_may_come_from_another_node(cluster, connect, program, queue):
    server = connect(at=cluster.leader())
    requests = server.consumer(queue)
    for _ in range(10):
        (request := program.text("ping")).setJMSReplyTo(replies := program.session.createTemporaryQueue())
        program.producer.send(queue, request)
        server.send(receive(requests).getJMSReplyTo(), "pong")
        assert take(consumer := program.consumer(replies), 1) == ["pong"]
        with pytest.raises(JMSException):
            replies.delete()
        consumer.close()
        replies.delete()
