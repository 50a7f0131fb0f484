"""A change of `MessageRetentionPeriod` reaches stored messages. The shortest is 60 s, so most tests read the expiry."""

import pytest
from queues import bodies
from support import PATIENCE_S, wait_for
from ticketrail.v1.consumer_service_pb2 import PeekRequest
from ticketrail.v1.consumer_service_pb2_grpc import ConsumerServiceStub

DAY = 24 * 3600


@pytest.fixture
def protocol():
    return "json"


@pytest.fixture
def lifetimes(follower_channel):
    """For the messages of a queue from an offset on, the seconds from their publish to their expiry."""

    def lifetimes(queue, **where):
        found = ConsumerServiceStub(follower_channel).Peek(PeekRequest(queue=queue.name, **where), timeout=PATIENCE_S)
        return [
            (one.expires_at.ToMilliseconds() - one.published_at.ToMilliseconds()) // 1000
            if one.HasField("expires_at")
            else None
            for one in found.messages
        ]

    return lifetimes


def test_a_longer_retention_saves_the_backlog(queue, client):
    client.update_queue("jobs", message_ttl=3)
    queue.send("saved")
    queue.set(MessageRetentionPeriod=14 * DAY)
    client.publish("jobs", "shows that the time has passed", ttl=3)
    wait_for(lambda: client.stats("jobs").expired)
    assert bodies(queue.receive()) == ["saved"]


def test_a_first_retention_saves_the_backlog_even_if_the_setting_was_raised_before(queue, client, lifetimes):
    client.update_queue("jobs", message_ttl=600)
    queue.send()
    client.update_queue("jobs", message_ttl=DAY)
    queue.set(MessageRetentionPeriod=DAY)
    assert lifetimes(queue) == [DAY]


def test_each_change_reaches_messages_in_all_states(queue, lifetimes):
    queue.send_all("in flight", "visible")
    queue.send("delayed", DelaySeconds=900)
    queue.one()
    assert lifetimes(queue) == [None] * 3
    for period in (DAY, 14 * DAY, 60):
        queue.set(MessageRetentionPeriod=period)
        assert lifetimes(queue) == [period, period, 900 + period]


def test_a_change_reaches_the_end_of_a_long_backlog(create, client, lifetimes):
    queue = create(MessageRetentionPeriod=600)
    for _ in range(11):
        client.publish("jobs", *["a"] * 1000)
    queue.set(MessageRetentionPeriod=DAY)
    assert lifetimes(queue, from_offset=9_999, page_size=2) == [DAY, DAY]
    assert lifetimes(queue, from_offset=10_999) == [DAY]


def test_writing_back_the_default_that_a_queue_shows_spares_its_backlog(queue, lifetimes):
    queue.send("old")
    queue.set(**queue.attributes("MessageRetentionPeriod"))
    queue.send("new")
    assert lifetimes(queue) == [None, 4 * DAY]


def test_a_change_reaches_dead_letters(create, lifetimes):
    dead = create("dead", MessageRetentionPeriod=60)
    jobs = create("jobs", RedrivePolicy={"deadLetterTargetArn": dead.arn, "maxReceiveCount": 1})
    jobs.send()
    jobs.one(VisibilityTimeout=0)
    dead.set(MessageRetentionPeriod=DAY)
    (lifetime,) = lifetimes(dead)
    assert DAY <= lifetime < DAY + 60


def test_a_messages_own_time_to_live_is_not_raised(create, client, lifetimes):
    queue = create(MessageRetentionPeriod=600)
    client.publish("jobs", "a", ttl=300)
    queue.set(MessageRetentionPeriod=DAY)
    assert lifetimes(queue) == [300]


def test_an_operators_change_of_the_setting_reaches_stored_messages_only_by_the_attribute(create, client, lifetimes):
    queue = create(MessageRetentionPeriod=600)
    queue.send()
    client.update_queue("jobs", message_ttl=DAY)
    assert lifetimes(queue) == [600]
    queue.set(MessageRetentionPeriod=DAY)
    assert lifetimes(queue) == [DAY]
