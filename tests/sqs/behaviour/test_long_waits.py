"""Times that cannot be shorter than 20 s: retention, the window of deduplication, and the longest poll."""

import time

import pytest
import ticketrail
from queues import bodies
from support import wait_for

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("protocol", ["json"])]


def test_a_message_expires_only_with_a_retention(create):
    lasting, brief = create("lasting"), create("brief", MessageRetentionPeriod=60)
    began = time.monotonic()
    for queue in (lasting, brief):
        queue.send("a")
    wait_for(lambda: brief.counts() == (0, 0, 0), within=90)
    assert time.monotonic() - began > 59
    assert bodies(lasting.receive()) == ["a"]


def test_an_id_is_remembered_for_the_window_of_its_queue(create, client):
    fifo = create("jobs.fifo", ContentBasedDeduplication=True)
    settings = client.get_queue(fifo.name).settings
    # A queue without a window of its own has five minutes.
    assert settings.deduplication == ticketrail.DeduplicationMode.DEDUPLICATION_MODE_WINDOW
    assert not settings.HasField("deduplication_window")
    client.update_queue(fifo.name, deduplication_window=20)
    began, first = time.monotonic(), fifo.send(MessageGroupId="a")["MessageId"]
    wait_for(lambda: fifo.send(MessageGroupId="a")["MessageId"] != first, within=60)
    assert time.monotonic() - began > 19 and fifo.counts() == (2, 0, 0)


def test_a_long_poll_may_last_twenty_seconds(queue):
    began = time.monotonic()
    assert queue.receive(WaitTimeSeconds=20) == []
    assert time.monotonic() - began > 19.9
