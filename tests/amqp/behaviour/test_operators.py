"""What operators see of AMQP clients: metrics, the lists of clients and workers, and the audit log."""

import pytest
from pika import BasicProperties
from support import PATIENCE_S, get, objects, refused, wait_for

pytestmark = pytest.mark.differs


@pytest.fixture
def mailer(connect, vhost):
    """A channel that has published one message, and holds it. Its queue is named like the virtual host."""
    channel, held = connect(client_properties={"connection_name": "mailer"}).channel(), []
    channel.queue_declare(vhost, exclusive=True)
    channel.basic_qos(prefetch_count=7)
    channel.basic_consume(vhost, lambda *delivery: held.append(delivery), consumer_tag="mailer-1")
    channel.basic_publish("", vhost, b"")
    wait_for(lambda: held, channel.connection)
    return channel


@pytest.mark.usefixtures("mailer")
def test_the_list_of_clients_shows_the_connections_name_and_the_prefetch(cli, vhost):
    (client,) = objects(cli, "cluster", "clients", "--queue", vhost)
    assert client["program"].startswith("mailer Pika")
    assert [(one["prefetch"], one["messages"]) for one in client["consumers"]] == [(7, 1)]
    assert {"PROTOCOL", "amqp", "grpc"} <= set(cli("cluster", "clients").stdout.split())


def test_the_list_of_clients_finds_a_connection_by_each_of_its_many_queues(channel, cli, vhost):
    queues = [f"{vhost}-{number}" for number in range(12)]
    for queue in queues:
        channel.queue_declare(queue)
        channel.basic_consume(queue, print)
    for queue in queues:
        (client,) = objects(cli, "cluster", "clients", "--queue", queue)
        assert {one["queue"] for one in client["consumers"]} == set(queues)
    assert "and 2 more" in cli("cluster", "clients", "--queue", queues[0]).stdout


def test_a_client_that_an_operator_disconnects_is_told_so_and_gives_back_its_messages(connect, channel, cli, vhost):
    worker = connect().channel()
    worker.queue_declare(vhost)
    worker.basic_publish("", vhost, b"held")
    deliveries = worker.consume(vhost, inactivity_timeout=PATIENCE_S)
    assert next(deliveries)[2] == b"held"
    (client,) = objects(cli, "cluster", "clients", "--queue", vhost)
    cli("cluster", "disconnect", client["address"])
    with refused(320):
        next(deliveries)
    delivery, _, body = get(channel, vhost)
    assert (body, delivery.redelivered) == (b"held", True)


def test_every_node_lists_a_worker_until_it_cancels(mailer, cluster, cli, vhost):
    for node in cluster.nodes:
        (queue,) = objects(cli, "--endpoints", node.endpoint, "queue", "show", vhost)
        (worker,) = queue["workers"]["consumers"]
        wanted = {"name": "mailer-1", "program": "mailer", "protocol": "amqp", "in_flight": 1, "prefetch": 7}
        assert {key: worker[key] for key in wanted} == wanted
    assert {"PROTOCOL", "amqp"} <= set(cli("queue", "show", vhost).stdout.split())

    mailer.basic_cancel("mailer-1")
    (queue,) = objects(cli, "queue", "show", vhost)
    assert (queue["workers"]["consumers"], queue["workers"]["last"]["name"]) == ([], "mailer-1")


def test_a_program_that_polls_is_a_worker(channel, cli):
    channel.queue_declare("jobs")
    channel.basic_publish("", "jobs", b"")
    get(channel, "jobs", auto_ack=False)
    (queue,) = objects(cli, "queue", "show", "jobs")
    (worker,) = queue["workers"]["consumers"]
    assert (worker["protocol"], worker["kind"], worker["in_flight"]) == ("amqp", "receive", 1)


def test_a_failed_call_is_counted_with_its_code(channel, node):
    not_found = 'calls_total{method="amqp/queue.declare",code="NotFound"}'
    before = node.metric(not_found)
    with refused(404):
        channel.queue_declare("missing", passive=True)
    assert node.metric(not_found) == before + 1


@pytest.mark.parametrize(("exchange", "series"), [("", "missing_queue_drops_total"), ("amq.topic", "unroutable_total")])
@pytest.mark.parametrize("mode", ["plain", "confirm_delivery", "tx_select"])
def test_a_message_that_reaches_no_queue_is_counted(channel, node, exchange, series, mode):
    before = node.metric(series)
    if mode != "plain":
        getattr(channel, mode)()
    channel.basic_publish(exchange, "misspelt", b"")
    if mode == "tx_select":
        channel.tx_commit()
    wait_for(lambda: node.metric(series) == before + 1)


def test_the_log_names_a_missing_queue_once(channel, node):
    channel.confirm_delivery()
    for queue in ("odrers", "odrers", "invocies"):
        channel.basic_publish("", queue, b"")
    wait_for(lambda: "invocies" in node.log())
    assert node.log().count("odrers") == 1


def test_short_lived_queues_and_repeated_declares_leave_no_audit_entry(channel, cli, vhost):
    for _ in range(2):
        channel.exchange_declare("events", "fanout", durable=True)
        channel.queue_declare("lasting", durable=True)
    for options in ({"exclusive": True}, {"auto_delete": True}, {"arguments": {"x-expires": 10_000}}):
        queue = channel.queue_declare("", **options).method.queue
        channel.queue_bind(queue, "events")
        channel.queue_delete(queue)
    entries = [entry for entry in objects(cli, "audit") if entry["namespace"] == vhost]
    assert sorted(entry["name"] for entry in entries if "Namespace" not in entry["action"]) == ["events", "lasting"]


def test_a_commit_that_is_repeated_without_its_unroutable_message_counts_once(channel, node):
    series = [
        'transactions_total{result="committed"}',
        'transactions_total{result="refused"}',
        'client_messages_total{protocol="amqp",result="stored"}',
        'client_messages_total{protocol="amqp",result="refused"}',
    ]
    channel.queue_declare("jobs")
    channel.tx_select()
    before = [node.metric(one) for one in series]
    channel.basic_publish("", "jobs", b"")
    channel.basic_publish("", "nowhere", b"")
    channel.tx_commit()
    assert [node.metric(one) - earlier for one, earlier in zip(series, before, strict=True)] == [1, 0, 1, 1]


def test_expiry_into_another_queue_is_a_loss_only_if_the_first_is_consumed(cluster, channel):
    channel.queue_declare("jobs")
    channel.queue_bind("jobs", "amq.direct", "jobs")
    exchanges = {"delay-by-name": "", "delay-by-exchange": "amq.direct", "overworked": ""}
    for queue, exchange in exchanges.items():
        channel.queue_declare(
            queue, arguments={"x-dead-letter-exchange": exchange, "x-dead-letter-routing-key": "jobs"}
        )
    channel.basic_publish("", "overworked", b"taken")
    get(channel, "overworked")
    for queue in exchanges:
        channel.basic_publish("", queue, b"late", BasicProperties(expiration="1"))
        get(channel, "jobs")

    def reported():
        losses = [line for line in cluster.leader().metrics().splitlines() if "queue_recent_losses{" in line]
        warnings = [line for line in cluster.log().splitlines() if "add consumers" in line]
        return [[queue for queue in exchanges if any(queue in line for line in lines)] for lines in (losses, warnings)]

    wait_for(lambda: all("overworked" in queues for queues in reported()))
    assert reported() == [["overworked"]] * 2
