"""What operators see of programs for SQS: metrics, the lists of clients, workers and leases, and the audit log."""

import boto3
import pytest
from aws import Http, refused
from support import objects, wait_for


@pytest.fixture
def protocol():
    return "json"


def test_the_list_of_clients_shows_protocol_program_and_work(create, http, cli):
    queue = create("listed")
    http.json("SendMessage", {"QueueUrl": queue.url, "MessageBody": "a"}, {"User-Agent": "mailer/1.0"})
    (client,) = objects(cli, "cluster", "clients", "--publishes-to", "listed")
    assert (client["protocol"], client["user"]) == ("sqs", "anonymous")
    assert client["program"].startswith("mailer")
    assert [(one["queue"], one["messages"]) for one in client["destinations"]] == [("listed", 1)]


def test_the_list_of_clients_shows_who_polls_a_queue(create, cli):
    create("polled").receive()
    (client,) = objects(cli, "cluster", "clients", "--queue", "polled")
    assert (client["protocol"], client["program"]) == ("sqs", f"Boto3/{boto3.__version__}")


def test_a_program_that_polls_is_a_worker_and_holds_leases(queue, cli):
    queue.send()
    queue.one()
    (shown,) = objects(cli, "queue", "show", "jobs")
    (worker,) = shown["workers"]["consumers"]
    assert (worker["protocol"], worker["kind"], worker["in_flight"]) == ("sqs", "receive", 1)
    cli("lease", "end", "jobs", "--all")
    assert queue.counts() == (1, 0, 0)


def test_connections_and_calls_are_counted(queue, sqs, poll, node):
    sent = 'calls_total{method="sqs/SendMessage",code="Ok"}'
    missed = 'calls_total{method="sqs/GetQueueUrl",code="NotFound"}'
    connections = 'client_connections{protocol="sqs"}'
    waiter = poll(queue)
    before = {series: node.metric(series) for series in (sent, missed, connections)}
    queue.send()
    with refused("NonExistentQueue"):
        sqs.get_queue_url(QueueName="nothing")
    waiter.answer()
    waiter.close()
    wait_for(lambda: all(node.metric(series) == before[series] + 1 for series in (sent, missed)))
    wait_for(lambda: node.metric(connections) < before[connections])


def test_unknown_actions_make_no_series(http, node):
    assert http.json("Nonsense1", {}).status == http.form({"Action": "Nonsense2"}).status == 400
    assert "nonsense" not in node.metrics().lower()


def test_changes_are_audited_and_messages_and_repeated_creations_are_not(create, cli):
    def actions():
        return [entry["action"] for entry in objects(cli, "audit") if entry["name"] == "audited"]

    queue = create("audited")
    create("audited").send()
    queue.delete(queue.one())
    assert len(actions()) == 1
    queue.set(VisibilityTimeout=5)
    queue.purge_queue()
    queue.delete_queue()
    assert set(actions()) >= {"CreateQueue", "UpdateQueue", "PurgeQueue", "DeleteQueue"}


def test_a_paused_queue_delivers_nothing(queue, client):
    client.pause("jobs")
    queue.send()
    assert queue.receive() == []
    client.resume("jobs")
    assert len(queue.receive()) == 1


def test_the_log_says_once_that_a_policy_grants_nothing(create, node):
    for name in ("a", "b"):
        create(name, Policy={"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "sqs:*"}]})
    wait_for(lambda: "grants nothing" in node.log())
    assert node.log().count("grants nothing") == 1


@pytest.mark.slow
def test_the_port_is_closed_until_a_setting_opens_it(new_cluster):
    cluster = new_cluster(sqs=False)
    assert 'protocol="sqs"' not in cluster.nodes[0].metrics()
    with pytest.raises(ConnectionRefusedError):
        Http(cluster.nodes[0]).connect()
