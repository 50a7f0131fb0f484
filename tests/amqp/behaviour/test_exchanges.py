"""Exchanges and bindings."""

import pytest
from pika import BasicProperties
from pika.exceptions import AMQPError
from support import refused


@pytest.fixture
def channel(channel):
    """A channel with confirms, and the queue `q`."""
    channel.confirm_delivery()
    channel.queue_declare("q")
    return channel


def arrives(channel, exchange, key="", headers=None):
    channel.basic_publish(exchange, key, b"", BasicProperties(headers=headers))
    return channel.queue_purge("q").method.message_count == 1


@pytest.mark.parametrize(
    ("kind", "pattern", "taken"),
    [
        ("direct", "a.b", ["a.b"]),
        ("direct", "", [""]),
        ("fanout", "z", ["", "a.b", "a..b", "a*", "ab"]),
        ("topic", "a.*", ["a.b"]),
        ("topic", "a.#", ["a.b", "a..b"]),
        ("topic", "", [""]),
        ("topic", "a..b", ["a..b"]),
        ("topic", "a*", ["a*"]),
    ],
)
def test_a_binding_takes_its_keys_until_it_is_removed(channel, kind, pattern, taken):
    for _ in range(2):
        channel.exchange_declare("x", kind)
        channel.queue_bind("q", "x", pattern)
    assert [key for key in ["", "a.b", "a..b", "a*", "ab"] if arrives(channel, "x", key)] == taken
    for _ in range(2):
        channel.queue_unbind("q", "x", pattern)
    assert not arrives(channel, "x", taken[0])


@pytest.mark.parametrize(
    ("arguments", "taken"),
    [
        ({}, [0, 1, 2, 3]),
        ({"x-match": "any"}, []),
        ({"a": 1, "b": "two"}, [2]),
        ({"x-match": "all", "a": 1, "x-c": True}, [1, 2]),
        ({"x-match": "any", "b": "two", "x-c": True}, [2]),
        ({"x-match": "all-with-x", "a": 1, "x-c": True}, []),
        ({"x-match": "any-with-x", "b": "two", "x-c": True}, [2, 3]),
        ({"b": None}, [2]),
        ({"x-match": "any", **dict.fromkeys("abcdefghijklmnopq", 1)}, [1, 2]),
    ],
)
def test_a_headers_binding_follows_x_match(channel, arguments, taken):
    channel.queue_bind("q", "amq.match", arguments=arguments)
    messages = [None, {"a": 1}, {"a": 1, "b": "two"}, {"x-c": True}]
    assert [place for place, one in enumerate(messages) if arrives(channel, "amq.match", headers=one)] == taken
    channel.queue_unbind("q", "amq.match", arguments=arguments)
    assert not arrives(channel, "amq.match", headers=messages[2])


@pytest.mark.parametrize("exchange", ["amq.direct", "amq.fanout", "amq.topic"])
def test_an_unbind_removes_only_the_binding_with_its_arguments(channel, exchange):
    all_arguments = [None, {"owner": "billing", "n": 1}, {"owner": "audit", "note": "x" * 5_000}]
    for arguments in all_arguments:
        channel.queue_bind("q", exchange, "key", arguments)
    for arguments in [{"owner": "nobody"}, *all_arguments]:
        assert arrives(channel, exchange, "key")
        channel.queue_unbind("q", exchange, "key", arguments and dict(reversed(arguments.items())))
    assert not arrives(channel, exchange, "key")


def test_the_built_in_exchanges_are_there_for_every_method(channel):
    channel.exchange_declare("amq.headers", passive=True)
    channel.exchange_declare("amq.topic", "topic", durable=True)
    assert not arrives(channel, "amq.match")
    channel.exchange_bind("amq.fanout", "amq.direct", "key")
    channel.queue_bind("q", "amq.fanout")
    assert arrives(channel, "amq.direct", "key")


def test_each_refusal_has_rabbitmqs_code(connection, channel):
    channel.exchange_declare("x")
    channel.queue_bind("q", "x")
    for code, words, call in [
        (403, "default exchange", lambda c: c.exchange_declare("", passive=True)),
        (403, "default exchange", lambda c: c.exchange_delete("")),
        (403, "default exchange", lambda c: c.queue_bind("q", "")),
        (403, "default exchange", lambda c: c.queue_unbind("q", "")),
        (403, "default exchange", lambda c: c.exchange_bind("", "x")),
        (403, "reserved prefix", lambda c: c.exchange_declare("amq.own")),
        (403, "amq.direct", lambda c: c.exchange_delete("amq.direct")),
        (404, "no exchange 'y'", lambda c: c.exchange_declare("y", passive=True)),
        (404, "no exchange 'y'", lambda c: c.queue_bind("q", "y")),
        (404, "no exchange 'y'", lambda c: c.exchange_bind("y", "x")),
        (404, "no exchange 'y'", lambda c: arrives(c, "y")),
        (406, "in use", lambda c: c.exchange_delete("x", if_unused=True)),
        (406, "x-match", lambda c: c.queue_bind("q", "amq.match", arguments={"x-match": "most"})),
        (406, "arg 'type'", lambda c: c.exchange_declare("x", "topic")),
        (406, "arg 'durable'", lambda c: c.exchange_declare("amq.direct")),
        (406, "arg 'auto_delete'", lambda c: c.exchange_declare("x", auto_delete=True)),
        (406, "arg 'internal'", lambda c: c.exchange_declare("x", internal=True)),
        (406, "arg 'alternate-exchange'", lambda c: c.exchange_declare("x", arguments={"alternate-exchange": "y"})),
    ]:
        with refused(code, words):
            call(connection.channel())


@pytest.mark.differs
def test_what_is_not_supported_is_refused_by_name(connection, channel):
    channel.exchange_bind("amq.topic", "amq.direct")
    for words, call in [
        ("x-consistent-hash", lambda c: c.exchange_declare("x", "x-consistent-hash")),
        ("x-delayed-type", lambda c: c.exchange_declare("x", "x-delayed-message")),
        ("`tr.`", lambda c: c.exchange_declare("tr.x")),
        ("`amq.direct` -> `amq.topic`", lambda c: c.exchange_bind("amq.direct", "amq.topic")),
    ]:
        with refused(406, words):
            call(connection.channel())


def test_an_internal_exchange_takes_messages_only_from_exchanges(channel):
    channel.exchange_declare("inner", "fanout", internal=True)
    channel.queue_bind("q", "inner")
    channel.exchange_bind("inner", "amq.fanout")
    assert arrives(channel, "amq.fanout")
    channel.exchange_unbind("inner", "amq.fanout")
    assert not arrives(channel, "amq.fanout")
    with refused(403, "internal exchange"):
        arrives(channel, "inner")


def test_an_alternate_exchange_may_come_and_go(channel):
    channel.exchange_declare("x", arguments={"alternate-exchange": "rest"})
    for _ in range(2):
        assert not arrives(channel, "x")
        channel.exchange_declare("rest", "fanout")
        channel.queue_bind("q", "rest")
        assert arrives(channel, "x")
        channel.exchange_delete("rest")
    channel.exchange_delete("rest")
    channel.queue_unbind("q", "rest")


@pytest.mark.parametrize(
    "end",
    [lambda c: c.queue_unbind("q", "inner"), lambda c: c.queue_delete("q"), lambda c: c.exchange_delete("inner")],
    ids=["unbind", "delete the queue", "delete the exchange"],
)
def test_auto_delete_exchanges_end_with_their_last_bindings(channel, end):
    for name in ["outer", "inner"]:
        channel.exchange_declare(name, auto_delete=True)
    channel.exchange_bind("inner", "outer")
    channel.queue_bind("q", "inner")
    end(channel)
    with refused(404):
        channel.exchange_declare("outer", passive=True)


def test_an_operators_exchange_takes_rabbitmqs_bindings_and_exports_them(channel, cli):
    for kind, arguments in [("topic", {"owner": "billing"}), ("headers", {"x-match": "any"})]:
        cli("exchange", "create", kind, "--type", kind)
        channel.exchange_declare(kind, kind, durable=True)
        channel.queue_bind("q", kind, "a*", arguments)
    file = cli("topology", "export").stdout
    for kind in ["topic", "headers"]:
        channel.exchange_delete(kind)
    cli("topology", "apply", "-", input=file)
    assert arrives(channel, "topic", "a*") and not arrives(channel, "headers")
    assert cli("topology", "export").stdout == file


@pytest.mark.differs
def test_the_default_exchange_is_refused_as_an_alternate(channel):
    with pytest.raises(AMQPError, match="default exchange cannot be an alternate"):
        channel.exchange_declare("x", arguments={"alternate-exchange": ""})
