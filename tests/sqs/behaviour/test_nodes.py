"""Requests that reach different nodes, as behind a load balancer, and nodes that stop or die."""

import contextlib
import http.client
import signal

import aws
import pytest
from aws import refused
from queues import Queue, bodies
from support import PATIENCE_S, wait_for

IDS = {"MessageGroupId": "a", "MessageDeduplicationId": "1"}


@pytest.fixture
def protocol():
    return "json"


@pytest.fixture
def at(kept_client):
    """A queue, through a node."""
    return lambda node, name="jobs": Queue(kept_client("sqs", node.sqs_url, "json"), f"/{aws.ACCOUNT}/{name}")


def fill(sqs):
    """Leaves state of each kind, and returns a message that is hidden."""
    jobs, fifo = Queue.create(sqs, VisibilityTimeout=600, MaximumMessageSize=2048), Queue.create(sqs, "jobs.fifo")
    jobs.tag_queue(Tags={"team": "mail"})
    jobs.send_all("deleted", "hidden", "visible")
    jobs.send("delayed", DelaySeconds=900)
    jobs.delete(jobs.one())
    fifo.send(**IDS)
    fifo.delete(fifo.one())
    return jobs.one()


def assert_filled(jobs, fifo, hidden):
    assert (jobs.attributes()["MaximumMessageSize"], jobs.list_queue_tags()["Tags"]) == ("2048", {"team": "mail"})
    assert jobs.counts() == (1, 1, 1)
    jobs.delete(hidden)
    fifo.send(**IDS)
    assert (bodies(jobs.receive()), jobs.counts(), fifo.counts()) == (["visible"], (0, 1, 1), (0, 0, 0))


def test_each_request_sees_what_another_node_has_answered(cluster, node, at):
    for first in range(3):
        a, b, c = (at(cluster.nodes[(first + step) % 3]) for step in range(3))
        Queue.create(a.sqs)
        sent = b.send()
        (message,) = c.receive()
        a.hide(message, 0)
        (again,) = b.receive()
        c.delete(again)
        assert (again["MessageId"], a.counts()) == (sent["MessageId"], (0, 0, 0))
        b.set(DelaySeconds=5)
        assert c.attributes("DelaySeconds") == {"DelaySeconds": "5"}
        a.delete_queue()
        with refused("NonExistentQueue"):
            b.send()


@pytest.mark.parametrize("strict", [{"MaximumMessageSize": 1024}, {"ContentBasedDeduplication": False}], ids=str)
def test_a_node_that_lags_refuses_no_send_that_a_change_has_allowed(cluster, node, create, at, http, strict):
    lenient = {"MaximumMessageSize": 4096, "ContentBasedDeduplication": True}
    fifo, at_leader = create("jobs.fifo", **lenient | strict), at(cluster.leader(), "jobs.fifo")
    # The connection exists before the node stands still.
    assert http.json("GetQueueUrl", {"QueueName": fifo.name}).status == 200
    node.freeze()
    try:
        at_leader.set(**lenient)
        http.begin_json("SendMessage", {"QueueUrl": fifo.url, "MessageBody": "a" * 2000, "MessageGroupId": "a"})
    finally:
        node.process.send_signal(signal.SIGCONT)
    assert (http.answer().status, fifo.counts()) == (200, (1, 0, 0))


def test_a_receive_may_be_repeated_at_another_node(cluster, create, at):
    create("jobs.fifo").send(**IDS)
    got = [at(node, "jobs.fifo").receive(ReceiveRequestAttemptId="try-1") for node in cluster.nodes]
    assert len({message["ReceiptHandle"] for (message,) in got}) == 1


def test_a_send_ends_a_long_poll_at_another_node(cluster, queue, poll, at):
    waiter = poll(queue)
    at(cluster.leader()).send("a")
    assert bodies(waiter.answer().json()["Messages"]) == ["a"]


def test_each_node_says_that_it_is_healthy(cluster, connect):
    assert [connect(node).ask("GET", "/health").status for node in cluster.nodes] == [200] * 3


def test_a_stopping_node_ends_long_polls_empty_and_keeps_all_that_it_answered(new_cluster, poll, connect, at):
    (node,) = new_cluster().nodes
    hidden = fill(at(node).sqs)
    idle, busy = (Queue.create(at(node).sqs, name) for name in ("idle", "busy"))
    waiter, sender = poll(idle, node), connect(node)
    connect(node).ask("GET", "/health")

    confirmed = 0
    with contextlib.suppress(ConnectionError, http.client.HTTPException):
        while (answer := sender.json("SendMessage", {"QueueUrl": busy.url, "MessageBody": "a"})).status == 200:
            confirmed += 1
            if confirmed == 3:
                node.process.terminate()
        assert answer.status == 503
    ended = waiter.answer()
    assert (ended.status, ended.json()) == (200, {})
    assert node.process.wait(PATIENCE_S) == 0

    node.start()
    assert busy.counts() == (confirmed, 0, 0)
    assert_filled(at(node), at(node, "jobs.fifo"), hidden)


def test_all_that_was_answered_survives_a_kill_of_all_nodes(new_cluster, at):
    cluster = new_cluster(3)
    node = cluster.follower()
    hidden = fill(at(node).sqs)
    for one in cluster.nodes:
        one.kill()
    cluster.start()
    assert_filled(at(node), at(node, "jobs.fifo"), hidden)


@pytest.mark.parametrize("end", [pytest.param("stop", marks=pytest.mark.slow), "kill"])
@pytest.mark.parametrize("role", ["leader", pytest.param("follower", marks=pytest.mark.slow)])
def test_a_program_goes_on_at_another_node_with_its_handle(new_cluster, at, role, end):
    cluster = new_cluster(3)
    node = getattr(cluster, role)()
    hidden = fill(at(node).sqs)
    getattr(node, end)()
    other = cluster.follower()
    assert_filled(at(other), at(other, "jobs.fifo"), hidden)


@pytest.mark.slow
def test_a_long_poll_at_a_follower_outlasts_the_leader(new_cluster, poll, at):
    cluster = new_cluster(3)
    leader, node = cluster.leader(), cluster.follower()
    queue = Queue.create(at(node).sqs)
    waiter = poll(queue, node)
    leader.kill()
    wait_for(lambda: node.view().leader_node_id not in (0, leader.id))
    queue.send("a")
    assert bodies(waiter.answer().json()["Messages"]) == ["a"]


@pytest.mark.slow
def test_a_move_task_outlasts_the_node_that_started_it(new_cluster, at):
    cluster = new_cluster(3)
    leader, node = cluster.leader(), cluster.follower()
    dead = Queue.create(at(node).sqs, "dead")
    jobs = Queue.create(dead.sqs, RedrivePolicy={"deadLetterTargetArn": dead.arn, "maxReceiveCount": 1})
    jobs.send_all(*range(30))
    while jobs.receive(VisibilityTimeout=0):
        pass
    at(leader).sqs.start_message_move_task(SourceArn=dead.arn, MaxNumberOfMessagesPerSecond=10)
    leader.kill()
    cluster.leader()
    wait_for(lambda: dead.sqs.list_message_move_tasks(SourceArn=dead.arn)["Results"][0]["Status"] == "COMPLETED")
    assert (jobs.counts(), dead.counts()) == ((30, 0, 0), (0, 0, 0))


@pytest.mark.slow
def test_a_node_without_a_majority_answers_503(new_cluster, connect, at):
    cluster = new_cluster(3)
    node = cluster.follower()
    queue = Queue.create(at(node).sqs)
    for other in set(cluster.nodes) - {node}:
        other.kill()
    wait_for(lambda: connect(node).ask("GET", "/health").status == 503)
    # It cannot know that the second queue does not exist.
    senders = {name: connect(node) for name in (queue.name, "unknown")}
    for name, sender in senders.items():
        sender.begin_json("SendMessage", {"QueueUrl": name, "MessageBody": "a"})
    for answer in (sender.answer() for sender in senders.values()):
        assert (answer.status, answer.headers["x-amzn-query-error"]) == (503, "ServiceUnavailable;Receiver")
