"""Messages pass between JMS and the other protocols, and operators see the same queues."""

import json

import pika
from jms import CLIENT_ACK, bytes_of, receive, take, to_queue, to_topic
from jpype import JInt
from support import get, objects, wait_for


def test_amqp_reads_a_jms_message_and_replies(cluster, node, program, queue, name):
    request = program.text("naïve 🎫", region="eu", total=JInt(7), paid=True)
    request.setJMSReplyTo(replies := program.session.createTemporaryQueue())
    request.setJMSCorrelationID("7")
    program.producer.send(queue, request)
    with node.connect() as connection:
        channel = connection.channel()
        _, properties, body = get(channel, name)
        assert (body.decode(), properties.content_type) == ("naïve 🎫", "text/plain; charset=UTF-8")
        assert (properties.correlation_id, properties.message_id) == ("7", request.getJMSMessageID())
        assert properties.headers.items() >= {"region": "eu", "total": 7, "paid": True}.items()
        answer = pika.BasicProperties(content_type="application/json", correlation_id="7", headers={"total": 8})
        channel.basic_publish("", properties.reply_to, b"{}", answer)
        channel.basic_publish("", properties.reply_to, b"\xff")
    text, binary = (receive(consumer) for consumer in [program.consumer(replies)] * 2)
    assert (text.getText(), text.getJMSCorrelationID(), text.getIntProperty("total")) == ("{}", "7", 8)
    assert (text.getStringProperty("content-type"), bytes_of(binary)) == ("application/json", b"\xff")


def test_topics_are_the_keys_of_amq_topic(cluster, node, program, name):
    subscriber = program.consumer(to_topic(f"{name}.*"))
    with node.connect() as connection:
        channel = connection.channel()
        own = channel.queue_declare("", exclusive=True).method.queue
        channel.queue_bind(own, "amq.topic", f"{name}.#")
        program.send(to_topic(f"{name}.eu"), "from JMS")
        assert get(channel, own)[2] == b"from JMS"
        channel.basic_publish("amq.topic", f"{name}.us", b"from AMQP", pika.BasicProperties(content_type="text/plain"))
    assert take(subscriber, 2) == ["from JMS", "from AMQP"]


def test_the_command_line_publishes_and_peeks(cluster, program, queue, name):
    program.send(queue, "from JMS", region="eu")
    (peeked,) = objects(cluster.cli, "queue", "peek", name)
    assert (peeked["body"], peeked["headers"]) == ("from JMS", {"region": "eu"})
    cluster.cli("publish", name, "from a shell", "--header", "region=us")
    message = receive(program.consumer(queue, "region = 'us'"))
    assert bytes_of(message) == b"from a shell"


def test_a_consumer_reads_a_group_of_a_stream(cluster, program, name):
    cluster.cli("queue", "create", name, "--kind=stream", "--keep=forever")
    cluster.cli("group", "create", name, "billing", "--from", "earliest")
    program.send(to_queue(name), *"ab")
    assert take(program.consumer(to_queue(f"{name}--group--billing")), 2) == ["a", "b"]


def test_a_subscriber_leaves_no_queue_and_no_binding(cluster, connect, topic, name):
    def bindings():
        return [one for one in objects(cluster.cli, "binding", "list") if name in json.dumps(one)]

    with connect() as program:
        program.consumer(topic, "total > 100")
        (binding,) = bindings()
        assert binding["filter"] == "jms:total > 100"
    wait_for(lambda: not bindings())


def test_a_program_notices_when_its_queue_is_deleted(cluster, connect, queue, name):
    worker = connect(CLIENT_ACK)
    worker.consumer(queue)
    cluster.cli("queue", "delete", name, "--yes")
    wait_for(lambda: name in worker.errors())
