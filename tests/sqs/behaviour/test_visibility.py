"""Visibility timeouts, receipt handles, delays and long polls."""

import contextlib
import time

import aws
import pytest
from aws import refused
from botocore.exceptions import ClientError
from queues import bodies, entries
from support import wait_for

pytestmark = aws.FORMS_ARE_SLOW


def times(message):
    return int(message["Attributes"]["ApproximateReceiveCount"])


@contextlib.contextmanager
def takes_at_least(seconds):
    began = time.monotonic()
    yield
    # The cluster's clock advances in steps.
    assert time.monotonic() - began > seconds - 0.1


def test_a_received_message_is_hidden(queue):
    queue.send()
    queue.one()
    assert (queue.receive(), queue.counts()) == ([], (0, 1, 0))


@pytest.mark.slow
@pytest.mark.parametrize(("of_queue", "of_receive"), [(1, {}), (600, {"VisibilityTimeout": 1})])
def test_a_message_is_back_when_its_time_ends(create, of_queue, of_receive):
    queue = create(VisibilityTimeout=of_queue)
    queue.send()
    with takes_at_least(1):
        first, second = queue.one(**of_receive), queue.one()
    assert (times(first), times(second), first["MessageId"]) == (1, 2, second["MessageId"])
    assert first["ReceiptHandle"] != second["ReceiptHandle"]


@pytest.mark.slow
def test_a_change_counts_from_now_and_only_for_this_receive(create):
    queue = create(VisibilityTimeout=1)
    queue.send_all("longer", "shorter")
    longer, shorter = queue.one(), queue.one(VisibilityTimeout=600)
    with takes_at_least(2):
        queue.hide(longer, 600)
        queue.hide(shorter, 2)
        queue.delete(message := queue.one())
    assert (message["Body"], queue.counts()) == ("shorter", (0, 1, 0))
    queue.hide(longer, 0)
    assert [times(queue.one()), times(queue.one())] == [2, 3]


@pytest.mark.parametrize(("of_queue", "of_receive"), [(0, {}), (30, {"VisibilityTimeout": 0})])
def test_a_visibility_of_zero_counts_hides_nothing_and_has_a_handle_that_deletes(create, of_queue, of_receive):
    queue = create(VisibilityTimeout=of_queue)
    queue.send()
    got = [message for _ in range(3) for message in queue.receive(**of_receive)]
    assert ([times(message) for message in got], queue.counts()) == ([1, 2, 3], (1, 0, 0))
    queue.delete(got[-1])
    assert queue.counts() == (0, 0, 0)


def test_messages_that_failed_often_come_at_once_and_together(queue):
    queue.send_all(*range(10))
    for count in range(1, 13):
        messages = queue.receive()
        assert [times(message) for message in messages] == [count] * 10
        batch = entries(*({"ReceiptHandle": one["ReceiptHandle"], "VisibilityTimeout": 0} for one in messages))
        queue.change_message_visibility_batch(Entries=batch)


@pytest.mark.slow
def test_messages_that_timed_out_often_come_without_a_backoff_and_together(create):
    queue = create(VisibilityTimeout=1)
    queue.send_all(*range(10))
    for count in range(1, 7):
        assert [times(message) for message in queue.receive()] == [count] * 10
        # A message in a backoff would count as delayed.
        assert wait_for(lambda: (counts := queue.counts())[1] == 0 and counts) == (10, 0, 0)


def test_a_message_may_be_hidden_for_twelve_hours(queue):
    queue.send()
    queue.hide(queue.one(VisibilityTimeout=43200), 43000)
    assert queue.counts() == (0, 1, 0)


def test_an_old_handle_does_no_harm(queue):
    queue.send()
    old = queue.one()
    queue.hide(old, 0)
    new = queue.one()
    queue.delete(old)
    with refused("MessageNotInflight"):
        queue.hide(old, 0)
    assert queue.counts() == (0, 1, 0)
    queue.delete(new, new)
    with refused("InvalidParameterValue", "ReceiptHandle"):
        queue.hide(new, 5)
    assert queue.counts() == (0, 0, 0)


@pytest.mark.slow
def test_the_newest_handle_deletes_after_its_time_has_ended(queue):
    queue.send()
    late = queue.one(VisibilityTimeout=1)
    wait_for(lambda: queue.counts() == (1, 0, 0))
    queue.delete(late)
    assert queue.counts() == (0, 0, 0)


def test_a_handle_touches_no_message_of_another_queue(create):
    first, other = create("first"), create("other")
    for queue in (first, other):
        queue.send()
    held, _ = first.one(), other.one()
    with refused("ReceiptHandleIsInvalid"):
        other.delete(held)
    assert first.counts() == other.counts() == (0, 1, 0)

    first.delete_queue()
    again = create("first")
    again.send()
    again.one()
    with contextlib.suppress(ClientError):
        again.delete(held)
    assert again.counts() == (0, 1, 0)


def test_a_messages_delay_replaces_that_of_its_queue(create):
    queue = create(DelaySeconds=900)
    queue.send("late")
    queue.send("now", DelaySeconds=0)
    queue.send_message_batch(Entries=entries({"MessageBody": "late"}, {"MessageBody": "too", "DelaySeconds": 0}))
    assert (bodies(queue.receive()), queue.counts()) == (["now", "too"], (0, 2, 2))


def test_a_queues_delay_holds_back_no_message_that_returns(create):
    queue = create(DelaySeconds=900)
    queue.send(DelaySeconds=0)
    queue.hide(queue.one(), 0)
    assert queue.counts() == (1, 0, 0)


@pytest.mark.slow
@pytest.mark.parametrize(("of_queue", "of_message"), [(1, {}), (900, {"DelaySeconds": 1})])
def test_a_delayed_message_comes_when_its_time_is_over(create, of_queue, of_message):
    queue = create(DelaySeconds=of_queue)
    with takes_at_least(1):
        queue.send(**of_message)
        assert times(queue.one()) == 1


def test_a_long_poll_ends_with_the_first_message(queue, poll):
    waiter = poll(queue, MaxNumberOfMessages=10)
    queue.send("a")
    assert bodies(waiter.answer().json()["Messages"]) == ["a"]


def test_each_of_many_long_polls_gets_a_message_of_its_own(queue, poll):
    waiters = [poll(queue) for _ in range(4)]
    queue.send_all(*"abcd")
    assert sorted(waiter.answer().json()["Messages"][0]["Body"] for waiter in waiters) == list("abcd")


def test_a_long_poll_ends_when_its_queue_is_deleted(queue, poll):
    waiter = poll(queue)
    queue.delete_queue()
    assert waiter.answer().json()["__type"].endswith("#QueueDoesNotExist")


@pytest.mark.slow
def test_a_receive_waits_as_long_as_it_or_its_queue_says(create):
    queue = create(ReceiveMessageWaitTimeSeconds=1)
    with takes_at_least(1):
        assert queue.receive() == []
    with takes_at_least(2):
        assert queue.receive(WaitTimeSeconds=2) == []
    queue.set(ReceiveMessageWaitTimeSeconds=20)
    queue.send(DelaySeconds=10)
    assert queue.receive(WaitTimeSeconds=0) == []
