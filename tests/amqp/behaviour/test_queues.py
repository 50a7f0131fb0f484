"""Declaring, purging and deleting queues, and the queues that end by themselves."""

import re
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from pika import BasicProperties
from pika.exceptions import ChannelClosedByBroker
from support import get, ready, refused, wait_for


@pytest.fixture
def channel(channel):
    channel.confirm_delivery()
    return channel


def ignore(*_delivery):
    pass


def is_gone(connection, queue):
    try:
        with connection.channel() as channel:
            channel.queue_declare(queue, passive=True)
    except ChannelClosedByBroker as closed:
        return closed.reply_code == 404
    return False


def test_every_node_has_exact_counts(cluster, connect, channel):
    others = [connect(node).channel() for node in cluster.nodes]
    channel.queue_declare("q")
    for count in range(1, 4):
        channel.basic_publish("", "q", b"")
        assert [ready(other, "q") for other in others] == [count] * 3
    channel.basic_qos(prefetch_count=1)
    channel.basic_consume("q", ignore)
    for other in others:
        declared = other.queue_declare("q").method
        assert (declared.message_count, declared.consumer_count) == (2, 1)


def test_declaring_what_exists_writes_nothing(new_cluster):
    (node,) = new_cluster().nodes

    def applied():
        return int(re.search(r"^ticketrail_raft_applied_index\S* (\d+)", node.metrics(), re.MULTILINE)[1])

    with node.connect() as connection:
        channel, indexes = connection.channel(), []
        for rounds in (1, 30):
            for _ in range(rounds):
                channel.exchange_declare("x", "topic")
                channel.queue_declare("q", arguments={"x-max-length": 5})
                channel.queue_declare("own", exclusive=True)
                channel.queue_bind("q", "x", "order*")
            indexes.append(applied())
    assert indexes[1] - indexes[0] < 15  # the leader writes a few entries of its own


def test_an_empty_name_means_a_new_queue_and_then_the_last_one(connection, channel):
    first, name = (channel.queue_declare("").method.queue for _ in range(2))
    assert name.startswith("amq.gen-") and name != first
    channel.queue_bind("", "amq.direct", "")
    channel.basic_publish("amq.direct", name, b"")
    assert channel.queue_purge("").method.message_count == 1
    channel.queue_delete("")
    assert is_gone(connection, name) and not is_gone(connection, first)
    with refused(404, "no previously declared queue"):
        connection.channel().queue_purge("")


def test_a_missing_queue_can_only_be_deleted_or_unbound(connection, channel, vhost):
    assert channel.queue_delete("q").method.message_count == 0
    channel.queue_unbind("q", "amq.direct")
    for call in [lambda c: ready(c, "q"), lambda c: c.queue_purge("q"), lambda c: c.queue_bind("q", "amq.direct")]:
        with refused(404, f"no queue 'q' in vhost '{vhost}'"):
            call(connection.channel())


@pytest.mark.parametrize("exclusive", [False, True])
@pytest.mark.parametrize(
    ("name", "code"), [("amq.gen-" + "0" * 32, 403), pytest.param("tr.exclusive.1", 406, marks=pytest.mark.differs)]
)
def test_a_reserved_name_is_refused(channel, name, code, exclusive):
    with refused(code, "reserved prefix"):
        channel.queue_declare(name, exclusive=exclusive)


def test_a_purge_and_a_deletion_count_only_ready_messages(channel):
    channel.queue_declare("q")
    for remove in [channel.queue_purge, channel.queue_delete]:
        for _ in range(3):
            channel.basic_publish("", "q", b"")
        get(channel, "q", auto_ack=False)
        assert remove("q").method.message_count == 2


def test_a_deletion_can_require_an_empty_and_unused_queue(connection, channel):
    channel.queue_declare("q")
    channel.basic_publish("", "q", b"")
    with refused(406, "not empty"):
        connection.channel().queue_delete("q", if_empty=True)
    channel.queue_purge("q")
    tag = channel.basic_consume("q", ignore)
    with refused(406, "in use"):
        connection.channel().queue_delete("q", if_unused=True)
    channel.basic_cancel(tag)
    channel.queue_delete("q", if_unused=True, if_empty=True)
    assert is_gone(connection, "q")


@pytest.mark.parametrize("exclusive", [False, True])
def test_an_auto_delete_queue_ends_with_its_last_consumer(connection, channel, exclusive):
    channel.queue_declare("q", auto_delete=True, exclusive=exclusive)
    with connection.channel() as polling:
        polling.basic_get("q")
    for tag in [channel.basic_consume("q", ignore) for _ in range(2)]:
        assert not is_gone(connection, "q")
        channel.basic_cancel(tag)
    wait_for(lambda: is_gone(connection, "q"))
    channel.queue_declare("q", exclusive=True)


def test_an_exclusive_queue_belongs_to_its_connection(connect, connection, channel):
    owner = connect()
    with owner.channel() as first:
        assert first.queue_declare("q", exclusive=True).method.consumer_count == 0
    for call in [
        lambda c: c.queue_declare("q", exclusive=True),
        lambda c: ready(c, "q"),
        lambda c: c.queue_bind("q", "amq.direct"),
        lambda c: c.queue_purge("q"),
        lambda c: c.queue_delete("q"),
        lambda c: c.basic_get("q"),
        lambda c: c.basic_consume("q", ignore),
    ]:
        with refused(405, "locked queue 'q'"):
            call(connection.channel())
    channel.basic_publish("", "q", b"reply")
    assert get(owner.channel(), "q")[2] == b"reply"
    owner.close()
    assert is_gone(connection, "q")


def test_a_living_owner_causes_no_long_wait_on_any_node(cluster, connect, channel):
    channel.queue_declare("q", exclusive=True)
    for node in cluster.nodes:
        other, began = connect(node).channel(), time.monotonic()
        with refused(405):
            other.queue_declare("q", exclusive=True)
        assert time.monotonic() - began < 4


@pytest.mark.parametrize("first", [False, True])
@pytest.mark.parametrize(("flag", "code"), [("durable", 406), ("auto_delete", 406), ("exclusive", 405)])
def test_a_flag_that_differs_is_named(channel, flag, code, first):
    for _ in range(2):
        channel.queue_declare("q", **{flag: first})
    with refused(code, flag):
        channel.queue_declare("q", **{flag: not first})


def test_declaring_a_reply_queue_tells_whether_its_client_waits(connect, connection, channel):
    pseudo, requester = "amq.rabbitmq.reply-to", connect().channel()
    channel.queue_declare("requests")
    assert requester.queue_declare(pseudo).method.consumer_count == 1
    requester.basic_consume(pseudo, ignore, auto_ack=True)
    requester.basic_publish("", "requests", b"", BasicProperties(reply_to=pseudo))
    name = get(channel, "requests")[1].reply_to
    assert channel.queue_declare(name).method.consumer_count == 1
    requester.close()
    wait_for(lambda: is_gone(connection, name))


def test_both_protocols_declare_each_others_queues(channel, cli):
    for kind in ["classic", "quorum"]:
        channel.queue_declare(kind, durable=True, arguments={"x-queue-type": kind})
        cli("queue", "create", kind)
    cli("queue", "create", "q", "--message-ttl", "1m")
    channel.queue_declare("q")
    channel.queue_declare("q", durable=True, arguments={"x-message-ttl": 60_000})
    with refused(406, "inequivalent arg 'x-message-ttl'"):
        channel.queue_declare("q", arguments={"x-message-ttl": 5})


@pytest.mark.parametrize("by_operator", [False, True])
def test_an_operators_change_holds_and_breaks_no_declare(channel, cli, by_operator):
    if by_operator:
        cli("queue", "create", "q", "--max-messages", "1")
    channel.queue_declare("q", arguments={"x-max-length": 1})
    cli("queue", "update", "q", "--max-messages", "2")
    channel.queue_declare("q", arguments={"x-max-length": 1})
    for _ in range(2):
        channel.basic_publish("", "q", b"")
    assert ready(channel, "q") == 2


def test_an_argument_fits_the_first_declaration_or_the_current_setting(channel, cli):
    channel.queue_declare("q", arguments={"x-message-ttl": 1000})
    cli("queue", "update", "q", "--message-ttl", "5s")
    for ttl in (5000, 1000):
        channel.queue_declare("q", arguments={"x-message-ttl": ttl})
    with refused(406, "x-message-ttl"):
        channel.queue_declare("q", arguments={"x-message-ttl": 2000})


def test_a_server_named_exclusive_queue_needs_no_right_of_its_own(new_cluster):
    cluster = new_cluster()
    token = cluster.cli("user", "create", "reader").stdout.strip()
    cluster.cli("user", "allow", "reader", "consume", "amq.topic")
    cluster.cli("user", "allow", "reader", "publish", "requests")
    with cluster.nodes[0].connect("/", "reader", token) as connection, cluster.nodes[0].connect() as admin:
        channel = connection.channel()
        name = channel.queue_declare("", exclusive=True).method.queue
        channel.queue_bind(name, "amq.topic", "#")
        channel.basic_publish("", name, b"reply")
        tag = get(channel, name, auto_ack=False)[0].delivery_tag
        channel.tx_select()
        channel.basic_ack(tag)
        channel.tx_commit()
        channel.queue_unbind(name, "amq.topic", "#")
        channel.queue_purge(name)
        channel.queue_delete(name)
        shared = admin.channel().queue_declare("").method.queue
        for right, call in [
            ("configure", lambda c: c.queue_declare("")),
            ("watch", lambda c: c.queue_delete(shared)),
            ("watch", lambda c: c.basic_get(shared)),
            ("publish", lambda c: c.queue_declare("", exclusive=True, arguments={"x-dead-letter-exchange": "x"})),
            ("publish", lambda c: c.queue_declare("", exclusive=True, arguments={"x-dead-letter-exchange": ""})),
        ]:
            with refused(403, right):
                call(connection.channel())
        cluster.cli("user", "allow", "reader", "watch", shared)
        with refused(403, "configure"):
            connection.channel().queue_delete(shared)
        with refused(403, "consume"):
            connection.channel().basic_get(shared)


@pytest.mark.parametrize("exclusive", [False, True])
def test_one_of_several_conflicting_declares_wins(cluster, connect, exclusive):
    def declare(length, channel):
        try:
            channel.queue_declare("q", exclusive=exclusive, arguments={"x-max-length": length})
        except ChannelClosedByBroker as closed:
            return closed.reply_code
        return 200

    channels = [connect(node).channel() for node in cluster.nodes]
    with ThreadPoolExecutor(3) as threads:
        assert sorted(threads.map(declare, range(3), channels)) == [200, *[405 if exclusive else 406] * 2]


@pytest.mark.parametrize("exclusive", [False, True])
@pytest.mark.slow
def test_a_declare_that_crosses_the_expiry_creates_the_queue_again(channel, exclusive):
    for ms in range(1, 12):
        for _ in range(3):
            declared = channel.queue_declare(f"q{ms}", exclusive=exclusive, arguments={"x-expires": ms})
            assert declared.method.queue == f"q{ms}"


def test_a_queue_with_only_unacknowledged_messages_is_empty(connection, channel):
    channel.queue_declare("q")
    channel.basic_publish("", "q", b"")
    get(channel, "q", auto_ack=False)
    channel.queue_delete("q", if_empty=True)
    assert is_gone(connection, "q")


@pytest.mark.differs
def test_a_stream_cannot_be_deleted_if_unused(connect, connection, channel):
    channel.queue_declare("s", durable=True, arguments={"x-queue-type": "stream"})
    with refused(540, "if_unused"):
        connect().channel().queue_delete("s", if_unused=True)
    assert not is_gone(connection, "s")


@pytest.mark.slow
def test_a_passive_declare_does_not_save_an_abandoned_queue(connection, channel):
    # The dead letter cannot leave, so the abandoned queue lingers.
    channel.queue_declare("full", arguments={"x-max-length": 1, "x-overflow": "reject-publish"})
    channel.basic_publish("", "full", b"")
    arguments = {"x-expires": 600_000, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "full"}
    channel.queue_declare("q", auto_delete=True, arguments=arguments)
    channel.basic_publish("", "q", b"")
    channel.basic_reject(get(channel, "q", auto_ack=False)[0].delivery_tag, requeue=False)
    channel.basic_cancel(channel.basic_consume("q", ignore))
    wait_for(lambda: is_gone(connection, "q"))
