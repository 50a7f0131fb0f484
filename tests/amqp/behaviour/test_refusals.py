"""Full queues, full quotas and short disks: no message is lost in silence, and workers can still make room."""

import pytest
from pika.exceptions import NackError
from pika.spec import Basic, Channel, Connection
from raw_client import RawClient, method, publish
from support import PATIENCE_S, get, ready, refused, wait_for

JOB = bytes(1_000)
ONE_AND_REJECT = {"x-max-length": 1, "x-overflow": "reject-publish"}


@pytest.fixture(autouse=True)
def queues(channel):
    for queue in ("jobs", "results"):
        channel.queue_declare(queue)


@pytest.fixture
def quota(cli, vhost):
    return lambda size: cli("namespace", "quota", vhost, "--max-bytes", str(size))


@pytest.fixture
def fill(connect, quota):
    """Fills a quota with jobs to its last bytes, and returns their number."""

    def fill(size="20KiB"):
        quota(size)
        channel = connect().channel()
        channel.confirm_delivery()
        for body in (JOB, b""):
            with pytest.raises(NackError):
                for _ in range(1_000):
                    channel.basic_publish("", "jobs", body)
        return ready(channel, "jobs")

    return fill


@pytest.fixture
def fanout(channel):
    """An exchange that leads to `results`, and to a reader's queue that takes one message."""
    channel.exchange_declare("events", "fanout")
    small = channel.queue_declare("", exclusive=True, arguments=ONE_AND_REJECT).method.queue
    for queue in (small, "results"):
        channel.queue_bind(queue, "events")
    return small


def blocks_of(connection):
    reasons = []
    connection.add_on_connection_blocked_callback(lambda _, frame: reasons.append(frame.method.reason))
    return reasons


@pytest.mark.differs
def test_at_a_short_disk_an_ack_waits_for_the_result_before_it_but_not_for_another_channel(new_cluster):
    cluster = new_cluster()
    (node,) = cluster.nodes
    cluster.cli("queue", "create", "jobs")
    for body in ("with a result", "without"):
        cluster.cli("publish", "jobs", body)
    node.stop()
    node.config = "limits.disk_free_bytes_min = 1_000_000_000_000_000"
    node.start()
    wait_for(lambda: "disk" in cluster.cli("publish", "jobs", "", "--timeout", "1s", check=False).stderr)
    connection = node.connect()
    reasons, worker, other = blocks_of(connection), connection.channel(), connection.channel()
    first, second = (get(channel, "jobs", auto_ack=False)[0].delivery_tag for channel in (worker, other))
    worker.basic_publish("", "jobs", b"result")
    worker.basic_ack(first)
    other.basic_ack(second)
    ready(other, "jobs")
    wait_for(lambda: reasons, connection)
    assert "disk" in reasons[0]
    node.stop()
    node.config = ""
    node.start()
    assert get(node.connect().channel(), "jobs")[2] == b"with a result"


@pytest.mark.differs
def test_without_confirms_a_publisher_waits_for_the_quota_and_keeps_its_order(connect, channel, quota):
    quota("20KiB")
    connection = connect()
    reasons, publisher = blocks_of(connection), connection.channel()
    sent = [str(k).encode().ljust(1_000 if k % 3 else 10) for k in range(100)]
    for body in sent:
        publisher.basic_publish("", "jobs", body)
    wait_for(lambda: reasons, connection)
    assert "quota" in reasons[0]
    deliveries = channel.consume("jobs", auto_ack=True, inactivity_timeout=PATIENCE_S)
    assert [next(deliveries)[2] for _ in sent] == sent


@pytest.mark.differs
def test_a_message_that_never_fits_the_quota_closes_the_channel_before_a_later_ack(connect, channel, quota):
    quota("20KiB")
    channel.basic_publish("", "jobs", b"input")
    tag = get(channel, "jobs", auto_ack=False)[0].delivery_tag
    with refused(406, "quota"):
        channel.basic_publish("", "results", bytes(50_000))
        channel.basic_ack(tag)
        wait_for(lambda: False, channel.connection)
    assert get(connect().channel(), "jobs")[2] == b"input"


@pytest.mark.differs
@pytest.mark.parametrize("lowered", [False, True])
@pytest.mark.parametrize("way", ["plain", "confirms", "transaction", "confirms on a second connection"])
def test_workers_with_smaller_results_drain_a_full_quota(connect, channel, fill, quota, way, lowered):
    fill()
    if lowered:
        quota("2KiB")
    publisher = connect().channel() if "second" in way else channel
    if way == "transaction":
        channel.tx_select()
    elif way != "plain":
        publisher.confirm_delivery()
    done = 0
    while (job := channel.basic_get("jobs"))[2] == JOB:
        publisher.basic_publish("", "results", JOB[:500])
        channel.basic_ack(job[0].delivery_tag)
        if way == "transaction":
            channel.tx_commit()
        done += 1
    assert ready(channel, "results") == done > 15


@pytest.mark.differs
def test_the_allowance_of_a_worker_is_bounded(connect, fill):
    fill()
    stored = 0
    for _ in range(3):
        channel = connect().channel()
        channel.confirm_delivery()
        get(channel, "jobs", auto_ack=False)
        with pytest.raises(NackError):
            while stored < 100:
                channel.basic_publish("", "results", JOB)
                stored += 1
    assert 15 < stored <= 20


@pytest.mark.differs
def test_workers_find_each_other_through_temporary_queues_at_a_full_quota(channel, fill):
    fill()
    channel.queue_declare("hello", auto_delete=True)
    channel.confirm_delivery()
    channel.basic_publish("", "hello", JOB)
    assert ready(channel, "hello") == 1


@pytest.mark.differs
def test_a_channel_that_waits_for_the_quota_holds_up_no_ack_of_another(node, vhost, channel, fill, client):
    fill()
    with RawClient(node).open(vhost) as raw:
        raw.call(Channel.Open(), Channel.OpenOk, channel=2)
        tag = raw.call(Basic.Get(queue="jobs"), Basic.GetOk, channel=2).delivery_tag
        raw.send(publish("results", JOB[:900]) * 2_000 + method(Basic.Ack(tag), 2))
        wait_for(lambda: client.stats("jobs").acknowledged == 1)
        wait_for(lambda: ready(channel, "results") == 1)
        raw.send(method(Connection.Close(200, "", 0, 0), 0))


@pytest.mark.parametrize("confirms", [False, True])
def test_a_full_queue_refuses_only_its_own_copy(channel, fanout, confirms):
    nacks = 0
    if confirms:
        channel.confirm_delivery()
    for _ in range(10):
        try:
            channel.basic_publish("events", "", b"paid")
        except NackError:
            nacks += 1
    wait_for(lambda: ready(channel, "results") == 10)
    assert (nacks, ready(channel, fanout)) == (9 * confirms, 1)


def test_a_transaction_reaches_the_queues_that_have_room_and_closes_the_channel(connection, channel, fanout):
    writer = connection.channel()
    writer.tx_select()
    for _ in range(3):
        writer.basic_publish("events", "", b"paid")
    with refused(406, "partial tx completion"):
        writer.tx_commit()
    assert (ready(channel, "results"), ready(channel, fanout)) == (3, 1)


def test_a_full_queue_stops_no_dead_letters_of_the_others(channel, fanout):
    channel.queue_declare("source", arguments={"x-message-ttl": 0, "x-dead-letter-exchange": "events"})
    for _ in range(5):
        channel.basic_publish("", "source", b"late")
    wait_for(lambda: ready(channel, "results") == 5)
    assert ready(channel, fanout) == 1


@pytest.mark.differs
def test_a_full_queue_still_refuses_a_grpc_publish_for_all_queues(channel, fanout, cli):
    cli("publish", "--exchange", "events", "key", "first")
    assert "full" in cli("publish", "--exchange", "events", "key", "second", "--timeout", "1s", check=False).stderr
    assert ready(channel, "results") == 1


def test_a_burst_above_the_limit_reaches_a_waiting_consumer(node, vhost, channel):
    channel.queue_declare("short", arguments=ONE_AND_REJECT)
    received = []
    channel.basic_consume("short", lambda _, __, ___, body: received.append(body))
    with RawClient(node).open(vhost) as raw:
        raw.send(b"".join(publish("short", body) for body in (b"a", b"b", b"c")))
        wait_for(lambda: received == [b"a", b"b", b"c"], channel.connection)


@pytest.mark.differs
@pytest.mark.parametrize("target", ["unbound", "missing", ""])
def test_a_short_queue_keeps_the_newest_thousand_letters_without_a_route(channel, client, target):
    channel.exchange_declare("unbound", "direct")
    arguments = {"x-max-length": 10, "x-dead-letter-exchange": target, "x-dead-letter-routing-key": "dead"}
    channel.queue_declare("short", arguments=arguments)
    channel.basic_publish("", "short", b"rejected")
    channel.basic_reject(get(channel, "short", auto_ack=False)[0].delivery_tag, requeue=False)
    for k in range(2_510):
        channel.basic_publish("", "short", str(k).encode())
    wait_for(lambda: client.stats("short").dropped == 1_500)
    channel.queue_declare("dead")
    if target:
        channel.exchange_declare(target, "direct")
        channel.queue_bind("dead", target)
    wait_for(lambda: ready(channel, "dead") == 1_001)
    assert {get(channel, "dead")[2] for _ in range(2)} == {b"rejected", b"1500"}


@pytest.mark.differs
def test_letters_without_a_route_do_not_keep_an_expired_queue(channel, cli):
    channel.queue_declare("short", arguments={"x-max-length": 1, "x-expires": 500, "x-dead-letter-exchange": "none"})
    for _ in range(3):
        channel.basic_publish("", "short", b"")
    wait_for(lambda: "short" not in cli("queue", "list").stdout)
