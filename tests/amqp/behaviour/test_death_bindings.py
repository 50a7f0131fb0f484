"""A headers exchange routes dead letters by their history."""

import pytest
from support import get, ready


@pytest.mark.parametrize(
    "rule",
    [
        {"x-first-death-queue": "first", "x-first-death-reason": "expired", "x-first-death-exchange": "amq.fanout"},
        {"x-last-death-queue": "second", "x-last-death-reason": "rejected", "x-last-death-exchange": ""},
    ],
    ids=["first", "last"],
)
def test_a_binding_matches_the_history_of_a_letter(channel, rule):
    expiry = {"x-message-ttl": 1, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "second"}
    channel.queue_declare("first", arguments=expiry)
    channel.queue_declare("second", arguments={"x-dead-letter-exchange": "amq.headers"})
    channel.queue_bind("first", "amq.fanout")
    for queue, headers in [("dead", rule), ("other", {"x-first-death-queue": "second"})]:
        channel.queue_declare(queue)
        channel.queue_bind(queue, "amq.headers", arguments={"x-match": "all-with-x", **headers})
    channel.basic_publish("amq.fanout", "", b"letter")
    channel.basic_reject(get(channel, "second", auto_ack=False)[0].delivery_tag, requeue=False)
    assert (get(channel, "dead")[2], ready(channel, "other")) == (b"letter", 0)
