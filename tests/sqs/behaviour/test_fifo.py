"""FIFO queues: the order of groups, deduplication, and receives that are repeated."""

import hashlib

import aws
import pytest
from aws import refused
from queues import attribute, bodies, entries, outcomes
from support import wait_for

pytestmark = aws.FORMS_ARE_SLOW


@pytest.fixture
def fifo(create):
    return create("jobs.fifo", ContentBasedDeduplication=True)


def send(queue, *bodies):
    """The first letter of a body is its group."""
    batch = entries(*({"MessageBody": body, "MessageGroupId": body[0]} for body in bodies))
    assert set(outcomes(queue.send_message_batch(Entries=batch))) == {"ok"}


def test_a_receive_brings_several_messages_of_a_group_in_order(fifo):
    send(fifo, "a1", "b1", "a2", "b2", "a3")
    got = bodies(fifo.receive())
    assert sorted(got, key=lambda body: body[0]) == ["a1", "a2", "a3", "b1", "b2"]


def test_a_group_waits_until_all_its_hidden_messages_are_deleted(fifo):
    send(fifo, "a1", "a2", "a3")
    first, second = fifo.receive(2)
    fifo.delete(first)
    assert fifo.receive() == []
    fifo.delete(second)
    assert bodies(fifo.receive()) == ["a3"]


def test_no_group_holds_up_another(fifo):
    fifo.send_all(*range(30), MessageGroupId="busy")
    fifo.one()
    send(fifo, "b1")
    assert fifo.counts() == (30, 1, 0)
    assert bodies(fifo.receive()) == ["b1"]


def test_messages_that_return_keep_their_place(fifo):
    send(fifo, "a1", "a2", "a3")
    first, second = fifo.receive(2)
    fifo.hide(second, 0)
    assert fifo.receive() == []
    fifo.hide(first, 0)
    assert bodies(fifo.receive(VisibilityTimeout=0)) == bodies(fifo.receive()) == ["a1", "a2", "a3"]


def test_a_batch_of_one_group_can_be_returned_in_its_order(fifo):
    send(fifo, "a1", "a2", "a3")
    returns = ({"ReceiptHandle": message["ReceiptHandle"], "VisibilityTimeout": 0} for message in fifo.receive())
    assert outcomes(fifo.change_message_visibility_batch(Entries=entries(*returns))) == ["ok"] * 3
    assert bodies(fifo.receive()) == ["a1", "a2", "a3"]


def counted(messages):
    return [(message["Body"], int(message["Attributes"]["ApproximateReceiveCount"])) for message in messages]


@pytest.mark.parametrize("seconds", [0, 1])
def test_a_message_that_returns_waits_for_a_later_one_whose_visibility_was_changed(fifo, seconds):
    send(fifo, "a1", "a2", "a3")
    first, second, _ = fifo.receive()
    fifo.hide(second, 600)
    fifo.hide(first, seconds)
    assert fifo.receive(WaitTimeSeconds=2 * seconds) == []
    fifo.delete(second)
    assert counted(fifo.receive()) == [("a1", 2), ("a3", 1)]


def test_a_group_whose_visibility_was_changed_returns_together_and_counts_only_for_its_first(fifo):
    send(fifo, "a1", "a2", "a3")
    messages = fifo.receive()
    for seconds in (600, 0):
        for message in messages:
            fifo.hide(message, seconds)
    assert counted(fifo.receive()) == [("a1", 2), ("a2", 1), ("a3", 1)]


def test_a_message_that_waits_returns_when_the_later_one_times_out(fifo):
    send(fifo, "a1", "a2")
    first, second = fifo.receive()
    fifo.hide(second, 600)
    fifo.hide(first, 0)
    fifo.hide(second, 1)
    assert counted(fifo.receive(WaitTimeSeconds=20)) == [("a1", 2), ("a2", 1)]


@pytest.mark.slow
def test_messages_that_time_out_keep_their_place(fifo):
    send(fifo, "a1", "a2", "a3")
    fifo.receive(2, VisibilityTimeout=1)
    assert bodies(fifo.receive(WaitTimeSeconds=20)) == ["a1", "a2", "a3"]


def test_a_delete_ends_the_long_poll_for_the_next_of_the_group(fifo, poll):
    send(fifo, "a1", "a2")
    first, waiter = fifo.one(), poll(fifo)
    fifo.delete(first)
    assert bodies(waiter.answer().json()["Messages"]) == ["a2"]


def test_a_message_tells_its_group_its_id_and_a_number_that_grows(fifo):
    longest = "!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~".ljust(128, "x")
    sent = [fifo.send("a", MessageGroupId=longest, **ids) for ids in ({"MessageDeduplicationId": longest}, {})]
    assert int(sent[0]["SequenceNumber"]) < int(sent[1]["SequenceNumber"])
    names = ["MessageGroupId", "MessageDeduplicationId", "SequenceNumber"]
    assert [[message["Attributes"][name] for name in names] for message in fifo.receive()] == [
        [longest, longest, sent[0]["SequenceNumber"]],
        [longest, hashlib.sha256(b"a").hexdigest(), sent[1]["SequenceNumber"]],
    ]


def test_a_duplicate_is_confirmed_and_not_stored_even_after_a_delete(fifo):
    ids = {"MessageGroupId": "a", "MessageDeduplicationId": "7"}
    first, second = fifo.send("first", **ids), fifo.send("second", **ids)
    # An SDK compares it with what it has sent.
    assert second["MD5OfMessageBody"] == hashlib.md5(b"second").hexdigest()
    assert (second["MessageId"], second["SequenceNumber"]) == (first["MessageId"], first["SequenceNumber"])
    (message,) = fifo.receive()
    fifo.delete(message)
    fifo.send("third", **ids)
    assert (message["Body"], fifo.counts()) == ("first", (0, 0, 0))


def test_content_means_the_body_alone(fifo):
    send(fifo, "a", "a", "ab")
    fifo.send("a", MessageGroupId="a", MessageAttributes={"other": attribute("1")})
    fifo.send("other", MessageGroupId="a", MessageDeduplicationId=hashlib.sha256(b"a").hexdigest())
    assert bodies(fifo.receive()) == ["a", "ab"]


@pytest.mark.parametrize(("scope", "stored"), [("queue", 2), ("messageGroup", 3)])
def test_an_id_counts_for_the_queue_or_for_its_group(create, scope, stored):
    queue, other = (create(name, DeduplicationScope=scope) for name in ("jobs.fifo", "other.fifo"))
    for group, id in [("a", "bc"), ("b", "bc"), ("a", "bc"), ("ab", "c")]:
        queue.send(MessageGroupId=group, MessageDeduplicationId=id)
    other.send(MessageGroupId="a", MessageDeduplicationId="bc")
    ids = sorted(message["Attributes"]["MessageDeduplicationId"] for message in queue.receive())
    assert (ids, other.counts()) == (["bc"] * (stored - 1) + ["c"], (1, 0, 0))


def test_a_queue_that_is_created_again_remembers_no_id(fifo, create):
    send(fifo, "a")
    fifo.delete_queue()
    send(create(fifo.name, ContentBasedDeduplication=True), "a")
    assert fifo.counts() == (1, 0, 0)


def test_a_repeated_receive_brings_the_same_messages_and_handles(fifo):
    send(fifo, "a1", "a2", "b1")
    first, again = (fifo.receive(2, ReceiveRequestAttemptId="try-1") for _ in range(2))
    assert [(one["Body"], one["ReceiptHandle"]) for one in again] == [
        (one["Body"], one["ReceiptHandle"]) for one in first
    ]
    assert [one["Attributes"]["ApproximateReceiveCount"] for one in again] == ["1", "1"]
    assert not set(bodies(fifo.receive(ReceiveRequestAttemptId="try-2"))) & set(bodies(first))
    fifo.delete(*again)
    assert not set(bodies(fifo.receive(2, ReceiveRequestAttemptId="try-1"))) & set(bodies(first))


@pytest.mark.slow
def test_a_queues_delay_keeps_the_order(create):
    queue = create("jobs.fifo", ContentBasedDeduplication=True, DelaySeconds=1)
    send(queue, "a1", "a2")
    queue.send("a3", MessageGroupId="a")
    wait_for(lambda: queue.counts() == (3, 0, 0))
    assert bodies(queue.receive()) == ["a1", "a2", "a3"]


def test_a_delete_with_a_handle_that_another_receive_has_replaced_fails(fifo):
    send(fifo, "a1")
    old, _ = fifo.one(VisibilityTimeout=0), fifo.one()
    with refused("InvalidParameterValue", "ReceiptHandle"):
        fifo.delete(old)
    assert fifo.counts() == (0, 1, 0)


def test_a_group_orders_nothing_on_a_standard_queue(queue):
    queue.send_all("a", "a", MessageGroupId="tenant")
    for message in (queue.one(), *queue.receive()):
        assert message["Attributes"]["MessageGroupId"] == "tenant"
        assert "MessageAttributes" not in message and "SequenceNumber" not in message["Attributes"]
    assert queue.counts() == (0, 2, 0)
