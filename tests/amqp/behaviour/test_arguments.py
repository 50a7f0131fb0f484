"""Each argument of a queue takes effect, or is refused by name.

Dead letters and delivery limits are in `test_dead_letters.py`, priorities in `test_messages.py`.
"""

import time

import pytest
from pika import BasicProperties
from pika.exceptions import NackError, UnroutableError
from support import get, ready, refused, wait_for

QUORUM, STREAM = {"x-queue-type": "quorum"}, {"x-queue-type": "stream"}


@pytest.fixture
def declare(channel):
    """Declares the queue `q`, and publishes bodies to it."""
    channel.confirm_delivery()

    def declare(arguments, *bodies):
        channel.queue_declare("q", durable=True, arguments=arguments)
        for body in bodies:
            channel.basic_publish("", "q", body)

    return declare


def differs(*values):
    return pytest.param(*values, marks=pytest.mark.differs)


@pytest.mark.parametrize(
    ("name", "first", "second", "others"),
    [
        ("x-message-ttl", 2**27 * 1000, 0, {}),
        ("x-expires", 60_000, 1, {}),
        ("x-max-length", 0, 1, {}),
        ("x-max-length-bytes", 0, 1, {}),
        ("x-overflow", "drop-head", "reject-publish", {}),
        ("x-dead-letter-exchange", "", "later", {}),
        ("x-dead-letter-routing-key", "a", "b", {"x-dead-letter-exchange": "later"}),
        ("x-max-priority", 255, 254, {}),
        ("x-single-active-consumer", True, False, {}),
        ("x-queue-mode", "lazy", "default", {}),
        ("x-queue-version", 2, 1, {}),
        ("x-queue-type", "quorum", "stream", {}),
        ("x-delivery-limit", 0, 1, QUORUM),
        ("x-quorum-initial-group-size", 1, 3, QUORUM),
        ("x-queue-leader-locator", "balanced", "client-local", QUORUM),
        ("x-dead-letter-strategy", "at-most-once", "at-least-once", QUORUM),
        ("x-max-age", "7D", "1h", STREAM),
    ],
)
def test_an_argument_that_differs_is_named(connection, declare, name, first, second, others):
    for _ in range(2):
        declare({**others, name: first})
    for arguments in [{**others, name: second}, others]:
        with refused(406, f"inequivalent arg '{name}'"):
            connection.channel().queue_declare("q", durable=True, arguments=arguments)


@pytest.mark.parametrize(
    ("name", "value", "others"),
    [
        ("x-message-ttl", -1, {}),
        ("x-message-ttl", "60", {}),
        ("x-message-ttl", 60, STREAM),
        ("x-expires", 0, {}),
        ("x-max-length", -1, {}),
        ("x-overflow", "spill", {}),
        ("x-dead-letter-exchange", 7, {}),
        ("x-dead-letter-routing-key", "without an exchange", {}),
        ("x-max-priority", 256, {}),
        ("x-single-active-consumer", "yes", {}),
        ("x-max-age", "7D", {}),
        differs("x-max-age", "soon", STREAM),
        differs("x-queue-type", "other", {}),
        differs("x-overflow", "reject-publish-dlx", {}),
    ],
)
def test_an_argument_that_cannot_take_effect_is_named(declare, name, value, others):
    with refused(406, "invalid", f"arg '{name}'"):
        declare({**others, name: value})


def test_an_unknown_argument_is_kept_and_logged_once(declare, node, cli):
    declare({"x-colour": ["teal", {"shade": 2}]})
    declare({"x-colour": "red"})
    declare({})
    assert "teal" in cli("topology", "export").stdout
    assert wait_for(lambda: node.log().count("`x-colour`")) == 1


def test_more_priorities_than_a_queue_has_are_named(declare, node, cli):
    declare({"x-max-priority": 200})
    wait_for(lambda: "`x-max-priority` is 200, but the priorities from 27 on are equal" in node.log())
    file = '{"queues": [{"name": "fine", "arguments": {"x-max-priority": 255}}]}'
    assert "left out: some priorities of queue `fine`" in cli("topology", "import", "-", input=file).stdout


@pytest.mark.parametrize("ttl", [0, 50])
def test_messages_expire(channel, declare, ttl):
    declare({"x-message-ttl": ttl}, b"")
    wait_for(lambda: ready(channel, "q") == 0)


def test_an_unused_queue_expires(channel, declare):
    declare({"x-expires": 100})
    # RabbitMQ nacks a message that meets the queue while it is deleted.
    with pytest.raises((UnroutableError, NackError)):
        wait_for(lambda: channel.basic_publish("", "q", b"is no use", mandatory=True))


@pytest.mark.slow
@pytest.mark.parametrize("passive", [False, True])
def test_a_declare_postpones_the_expiry(channel, declare, passive):
    arguments = {"x-expires": 2_000}
    declare(arguments, b"")
    until = time.monotonic() + 3
    while time.monotonic() < until:
        assert channel.queue_declare("q", passive, durable=True, arguments=arguments).method.message_count == 1


@pytest.mark.parametrize(
    ("limit", "kept"),
    [({"x-max-length": 2}, b"cd"), ({"x-max-length": 0}, b""), ({"x-max-length-bytes": 2_500}, b"cd")],
)
def test_a_limit_drops_the_oldest_messages(channel, declare, limit, kept):
    declare(limit, *(letter * 1_000 for letter in "abcd"))
    assert bytes(get(channel, "q")[2][0] for _ in range(ready(channel, "q"))) == kept


@pytest.mark.parametrize("kind", [{}, QUORUM], ids=["classic", "quorum"])
def test_a_limit_of_bytes_counts_only_bodies_also_of_dead_letters(channel, declare, kind):
    channel.queue_declare("dead", durable=True, arguments={"x-max-length-bytes": 20})
    declare(kind | {"x-max-length-bytes": 30, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"})
    for letter in "abcdef":
        channel.basic_publish("", "q", letter * 10, BasicProperties(headers={"trace": "x" * 500}, app_id="shop"))
    assert bytes(get(channel, "q")[2][0] for _ in range(ready(channel, "q"))) == b"def"
    # A rejected letter follows those that overflowed, and an empty one takes no room.
    channel.basic_publish("", "q", b"")
    channel.basic_reject(get(channel, "q", auto_ack=False)[0].delivery_tag, requeue=False)
    wait_for(lambda: ready(channel, "dead") == 3)
    assert [get(channel, "dead")[2] for _ in range(3)] == [b"b" * 10, b"c" * 10, b""]


def test_a_limit_of_bytes_counts_each_message_of_a_batch_by_its_own_size(connection, channel, declare):
    declare({"x-max-length-bytes": 500})
    batch = connection.channel()
    batch.tx_select()
    for body in [b"a" * 480, b"b" * 10, b"c" * 10, b"d" * 400]:
        batch.basic_publish("", "q", body)
    batch.tx_commit()
    assert bytes(get(channel, "q")[2][0] for _ in range(ready(channel, "q"))) == b"bcd"


def test_a_full_queue_with_priorities_drops_the_message_that_it_would_deliver_next(channel, declare):
    declare({"x-max-length": 2, "x-max-priority": 5})
    for body, priority in [(b"low", 0), (b"high", 5), (b"middle", 2)]:
        channel.basic_publish("", "q", body, BasicProperties(priority=priority))
    assert [get(channel, "q")[2] for _ in range(ready(channel, "q"))] == [b"middle", b"low"]


def test_reject_publish_counts_only_ready_messages(channel, declare):
    declare({"x-max-length": 1, "x-overflow": "reject-publish"}, b"first")
    with pytest.raises(NackError):
        channel.basic_publish("", "q", b"refused")
    get(channel, "q", auto_ack=False)
    channel.basic_publish("", "q", b"second")
    assert get(channel, "q")[2] == b"second"


def test_the_next_single_active_consumer_takes_over(connection, channel, declare):
    arguments, served = {"x-single-active-consumer": True}, []
    declare(arguments)
    for tag in "ab":
        channel.basic_consume("q", lambda _, method, *__: served.append(method.consumer_tag), True, consumer_tag=tag)
    declare(arguments, b"", b"")
    wait_for(lambda: served == ["a", "a"], connection)
    channel.basic_cancel("a")
    declare(arguments, b"")
    wait_for(lambda: served == ["a", "a", "b"], connection)


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (QUORUM, "max_deliveries = 21"),
        (STREAM, "forever"),
        ({**STREAM, "x-max-age": "7D"}, '"7d"'),
        ({**STREAM, "x-max-length-bytes": 2**20}, '"1MiB"'),
    ],
)
def test_a_type_of_queue_has_its_limits(declare, cli, arguments, words):
    declare(arguments)
    assert words in cli("topology", "export").stdout


@pytest.mark.differs
def test_a_stream_counts_its_messages_and_refuses_a_purge(channel, declare):
    declare(STREAM, b"", b"")
    assert ready(channel, "q") == 2
    with refused(540, "queue.purge"):
        channel.queue_purge("q")
