"""Spring's `JmsTemplate` and listener container, in their default settings."""

from queue import SimpleQueue

import jms
import jpype
import pytest
from support import PATIENCE_S

spring = jpype.JPackage("org.springframework.jms")


@pytest.fixture(params=["plain", "caching"])
def factory(request, node, opened):
    """Spring Boot puts the cache around the factory."""
    made = jms.factory(jms.url(node.openwire_port))
    if request.param == "caching":
        made = spring.connection.CachingConnectionFactory(made)
        opened.callback(made.destroy)
    return made


@pytest.fixture
def template(factory):
    template = spring.core.JmsTemplate(factory)
    template.setReceiveTimeout(PATIENCE_S * 1000)
    return template


@pytest.fixture
def listen(factory, opened):
    def listen(name, listener, is_transacted=False):
        container = spring.listener.DefaultMessageListenerContainer()
        container.setConnectionFactory(factory)
        container.setDestinationName(name)
        container.setSessionTransacted(is_transacted)
        container.setErrorHandler(lambda _: None)
        container.setMessageListener(jms.javax.jms.MessageListener @ listener)
        container.afterPropertiesSet()
        opened.callback(container.shutdown)
        container.start()

    return listen


def test_a_template_takes_one_message_at_a_time_and_poisons_none(template, name):
    for number in range(12):
        template.convertAndSend(name, str(number))
    messages = [template.receive(name) for _ in range(12)]
    assert [(one.getText(), one.getJMSRedelivered()) for one in messages] == [(str(n), False) for n in range(12)]


def test_a_listener_answers_a_template(template, listen, name):
    listen(name, lambda request: template.convertAndSend(request.getJMSReplyTo(), request.getText().upper()))
    for word in "ping", "again":
        assert (
            template.sendAndReceive(name, lambda session, word=word: session.createTextMessage(word)).getText()
            == word.upper()
        )


def test_a_listener_that_throws_gets_its_message_again(template, listen, name):
    heard = SimpleQueue()

    def work(message):
        heard.put((message.getText(), message.getJMSRedelivered()))
        if message.getText() == "a" and not message.getJMSRedelivered():
            raise jms.java.lang.IllegalStateException("not now")

    for body in "ab":
        template.convertAndSend(name, body)
    listen(name, work, is_transacted=True)
    assert [heard.get(timeout=PATIENCE_S) for _ in range(3)] == [("a", False), ("a", True), ("b", False)]
