"""A message arrives as it was sent."""

import time

import pytest
from jms import bytes_of, java, javax, receive, take, to_queue, to_topic
from jpype import JByte, JDouble, JFloat, JInt, JLong, JShort

TEXT = "naïve \0 € 🎫"
VALUES = {"b": JByte(-1), "s": JShort(2), "i": JInt(3), "l": JLong(2**62), "f": JFloat(0.1), "d": JDouble(0.1)}
VALUES |= {"flag": True, "text": "naïve €", "empty": "", "long": "x" * 10_000, "nothing": None}
compressed = pytest.mark.parametrize("useCompression", [False, True], ids=["plain", "compressed"])


def typed(value):
    return type(value), value


@compressed
def test_each_class_of_message_keeps_its_body(connect, queue, useCompression):
    program = connect(useCompression=useCompression)
    session, consumer = program.session, connect().consumer(queue)

    def passed(message):
        program.producer.send(queue, message)
        received = receive(consumer)
        assert type(received) is type(message)
        return received

    for text in TEXT, "", None, TEXT * 10_000:
        assert passed(program.text(text)).getText() == text
    for body in bytes(range(256)), b"", b"text":
        (message := session.createBytesMessage()).writeBytes(body)
        assert bytes_of(passed(message)) == body
    (message := session.createMapMessage()).setString("text", "naïve")
    assert passed(message).getString("text") == "naïve"
    (message := session.createStreamMessage()).writeLong(7)
    assert passed(message).readLong() == 7
    assert list(passed(session.createObjectMessage(java.util.ArrayList(["a", "b"]))).getObject()) == ["a", "b"]
    passed(session.createMessage())


def test_properties_keep_their_types(program, queue):
    program.producer.send(queue, sent := program.text("", **VALUES))
    received = receive(program.consumer(queue))
    assert set(received.getPropertyNames()) == set(VALUES)
    for name in VALUES:
        assert typed(received.getObjectProperty(name)) == typed(sent.getObjectProperty(name))


@pytest.mark.parametrize("mode", [javax.jms.DeliveryMode.PERSISTENT, javax.jms.DeliveryMode.NON_PERSISTENT])
@pytest.mark.parametrize("reply_to", [to_queue("replies"), to_topic("replies")], ids=str)
def test_headers_stay(program, queue, mode, reply_to):
    sent = program.text("", JMSXGroupID="customer-7", JMSXGroupSeq=JInt(3))
    sent.setJMSCorrelationID("request-1")
    sent.setJMSType("order")
    sent.setJMSReplyTo(reply_to)
    program.producer.send(queue, sent, mode, 8, 600_000)
    received = receive(program.consumer(queue))
    headers = "MessageID CorrelationID Type ReplyTo Destination DeliveryMode Priority Timestamp Expiration Redelivered"
    for getter in [*(f"getJMS{header}" for header in headers.split()), "getGroupID", "getGroupSequence"]:
        assert getattr(received, getter)() == getattr(sent, getter)(), getter


def test_a_received_message_can_be_sent_on(program, queue, name):
    program.send(queue, "a", region="eu")
    program.producer.send(onward := to_queue(f"{name}.onward"), receive(program.consumer(queue)))
    (message,) = program.drain(onward)
    assert (message.getText(), message.getStringProperty("region"), message.getJMSDestination()) == ("a", "eu", onward)


def test_a_delayed_message_waits(program, queue):
    began = time.monotonic()
    program.send(queue, "later", AMQ_SCHEDULED_DELAY=1000)
    program.send(queue, "now")
    assert sorted(take(program.consumer(queue), 2)) == ["later", "now"]
    assert time.monotonic() - began > 0.99


def test_an_expired_message_becomes_a_dead_letter(program, queue, name):
    program.producer.send(queue, sent := program.text("stale", test=name), 2, 4, 50)
    time.sleep(max(0, sent.getJMSExpiration() / 1000 + 0.5 - time.time()))
    assert program.drain(queue) == []
    dead = receive(program.consumer(to_queue("ActiveMQ.DLQ"), f"test = '{name}'"))
    assert (dead.getText(), dead.getOriginalDestination(), dead.getJMSExpiration()) == ("stale", queue, 0)
    assert "Expired" in dead.getStringProperty("dlqDeliveryFailureCause")
