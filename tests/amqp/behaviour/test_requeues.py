"""Which returns of a message count towards its delivery limit."""

import pytest
from pika.spec import Basic, Connection
from raw_client import RawClient
from support import PATIENCE_S, Site, get, ready, refused, wait_for

QUORUM = {"x-queue-type": "quorum"}
TO_DEAD = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}


@pytest.fixture
def fill(channel):
    """Declares `jobs`, whose dead letters go to `dead`, and publishes bodies to it."""
    channel.confirm_delivery()
    channel.queue_declare("dead", durable=True)

    def fill(arguments, *bodies):
        channel.queue_declare("jobs", durable=True, arguments=TO_DEAD | arguments)
        for body in bodies:
            channel.basic_publish("", "jobs", body)

    return fill


def earlier(delivery):
    """How many earlier deliveries were counted."""
    return (delivery[1].headers or {}).get("x-delivery-count", 0)


def test_a_worker_that_raises_and_closes_uses_up_the_limit(connect, channel, fill):
    fill(QUORUM | {"x-delivery-limit": 2}, b"poison")
    counts = []

    def work(_channel, *delivery):
        counts.append(earlier(delivery))
        raise ValueError

    for _ in range(3):
        with pytest.raises(ValueError), connect() as connection:
            worker = connection.channel()
            worker.basic_consume("jobs", work)
            worker.start_consuming()
    assert (counts, ready(channel, "jobs")) == ([0, 1, 2], 0)
    assert get(channel, "dead")[1].headers["x-first-death-reason"] == "delivery_limit"


def break_the_protocol(channel):
    with refused(406):
        channel.basic_ack(99)
        ready(channel, "jobs")


def close_before_the_commit(channel):
    channel.tx_select()
    channel.basic_ack(2, multiple=True)
    channel.close()


RETURNS = {
    "an open transaction": close_before_the_commit,
    "channel.close": lambda channel: channel.close(),
    "connection.close": lambda channel: channel.connection.close(),
    "an error": break_the_protocol,
    "recover": lambda channel: channel.basic_recover(requeue=True),
}


@pytest.mark.parametrize("way", RETURNS)
def test_a_quorum_queue_counts_all_that_return(connect, channel, fill, way):
    fill(QUORUM, b"a", b"b", b"c")
    worker = connect().channel()
    for _ in range(2):
        get(worker, "jobs", auto_ack=False)
    RETURNS[way](worker)
    wait_for(lambda: ready(channel, "jobs") == 3)
    again = [get(channel, "jobs") for _ in range(3)]
    assert [(one[2], earlier(one)) for one in again] == [(b"a", 1), (b"b", 1), (b"c", 0)]


def test_a_close_in_another_queue_counts_only_the_oldest(node, vhost, channel, fill, cli, client):
    fill({}, b"a", b"b", b"c")
    with RawClient(node) as worker:
        worker.open(vhost).call(Basic.Consume(queue="jobs"), Basic.ConsumeOk)
        for _ in range(3):
            while not isinstance(worker.read(), Basic.Deliver):
                pass
        worker.read(), worker.read()
        cli("queue", "update", "jobs", "--max-deliveries", 5)
        # The node has applied the change once it answers a read.
        ready(channel, "jobs")
        worker.call(Connection.Close(200, "", 0, 0), Connection.CloseOk, 0)
    assert [message.delivery_count for message in client.peek("jobs")] == [1, 0, 0]


@pytest.mark.differs
@pytest.mark.parametrize("closes", [False, True], ids=["nack", "close"])
def test_a_poison_message_is_failing_without_a_limit(connection, channel, fill, client, closes):
    fill({}, b"poison", b"good")
    # More returns than a default limit allows, and than it takes to be delivered alone.
    for count in range(12):
        worker = connection.channel()
        delivery = get(worker, "jobs", auto_ack=False)
        assert (delivery[2], delivery[0].redelivered, earlier(delivery)) == (b"poison", count > 0, 0)
        if not closes:
            worker.basic_nack(delivery[0].delivery_tag)
        worker.close()
    stats = client.stats("jobs")
    assert (stats.failing, stats.redelivered, stats.ready) == (1, 11, 2)


def test_a_new_limit_ends_the_loop_of_a_running_consumer(connection, channel, fill, cli):
    fill({}, b"poison")
    tags = []

    def requeue(channel, method, *_):
        tags.append(method.delivery_tag)
        channel.basic_nack(method.delivery_tag)

    connection.channel().basic_consume("jobs", requeue)
    wait_for(lambda: len(tags) > 4, connection)
    cli("queue", "update", "jobs", "--max-deliveries", 3)
    ready(channel, "jobs")
    before = len(tags)
    wait_for(lambda: ready(channel, "dead") or len(tags) > before + 3, connection)
    assert len(tags) <= before + 3


def test_a_quorum_queue_allows_21_deliveries(channel, fill):
    fill(QUORUM, b"poison")
    for count in range(21):
        assert ready(channel, "dead") == 0
        delivery = get(channel, "jobs", auto_ack=False)
        assert earlier(delivery) == count
        channel.basic_nack(delivery[0].delivery_tag)
    assert get(channel, "dead")[2] == b"poison"


def test_a_quorum_queue_without_a_limit_counts_and_lets_others_pass(channel, fill):
    fill(QUORUM | {"x-delivery-limit": -1}, b"poison", b"good")
    channel.basic_qos(prefetch_count=1)
    counts, is_passed = [], False
    for delivery in channel.consume("jobs", inactivity_timeout=PATIENCE_S):
        if delivery[2] == b"good":
            is_passed = True
            channel.basic_ack(delivery[0].delivery_tag)
            continue
        counts.append(earlier(delivery))
        if len(counts) == 4:
            break
        channel.basic_nack(delivery[0].delivery_tag)
    assert (counts, is_passed) == ([0, 1, 2, 3], True)


@pytest.mark.differs
@pytest.mark.parametrize("command", [["disallow", "temp", "consume"], ["disable", "temp"]], ids=lambda it: it[0])
def test_a_revocation_counts_nothing(tmp_path, command):
    with Site(tmp_path) as site:
        site.require_login()
        worker = site.connect("temp", site.user("temp")).channel()
        worker.queue_declare("temp", durable=True, arguments=QUORUM | {"x-delivery-limit": 0})
        worker.basic_publish("", "temp", b"held")
        deliveries = worker.consume("temp", inactivity_timeout=PATIENCE_S)
        next(deliveries)
        site.cli("user", *command)
        with refused(403 if command[0] == "disallow" else 320):
            next(deliveries)
        assert get(site.connect("ops", site.env["TICKETRAIL_TOKEN"]).channel(), "temp")[2] == b"held"


@pytest.mark.slow
def test_a_stop_of_the_node_counts_nothing(new_cluster):
    (node,) = new_cluster().nodes
    worker = node.connect().channel()
    worker.queue_declare("jobs", durable=True, arguments=QUORUM | {"x-delivery-limit": 0})
    worker.basic_publish("", "jobs", b"held")
    get(worker, "jobs", auto_ack=False)
    node.restart()
    with node.connect() as connection:
        assert get(connection.channel(), "jobs")[2] == b"held"
