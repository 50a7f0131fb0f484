"""What operators see of programs for SQS: metrics, the lists of clients, workers and leases, and the audit log."""

import pytest
from aws import Http, refused
from support import objects, wait_for


@pytest.fixture
def protocol():
    return "json"


def test_a_program_that_polls_is_a_worker_and_holds_leases(queue, cli):
    queue.send()
    queue.one()
    (shown,) = objects(cli, "queue", "show", "jobs")
    (worker,) = shown["workers"]["consumers"]
    assert (worker["protocol"], worker["kind"], worker["in_flight"]) == ("sqs", "receive", 1)
    cli("lease", "end", "jobs", "--all")
    assert queue.counts() == (1, 0, 0)


def test_a_failed_call_is_counted_with_its_code(sqs, node):
    missed = 'calls_total{method="sqs/GetQueueUrl",code="NotFound"}'
    before = node.metric(missed)
    with refused("NonExistentQueue"):
        sqs.get_queue_url(QueueName="nothing")
    wait_for(lambda: node.metric(missed) == before + 1)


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
