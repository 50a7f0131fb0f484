"""Bindings with a filter, in the argument `x-ticketrail-filter`."""

import pika
import pytest
from support import get, ready


def where(condition):
    return {"x-ticketrail-filter": condition}


def test_a_filter_reads_headers_properties_and_the_body_until_it_is_unbound(channel):
    arguments = where("properties.type = 'order' AND floor < 3 AND body.total > 100 AND note IS NULL")
    channel.confirm_delivery()
    channel.queue_declare("large")
    channel.queue_bind("large", "amq.topic", "shop.#", arguments)

    def publish(key, total, floor=1):
        properties = pika.BasicProperties(type="order", headers={"floor": floor, "note": None})
        channel.basic_publish("amq.topic", key, f'{{"total": {total}}}'.encode(), properties)

    publish("other", 200)
    publish("shop.paid", 100)
    publish("shop.paid", 200, floor=3)
    publish("shop.paid", 101)
    channel.queue_unbind("large", "amq.topic", "shop.#", arguments)
    publish("shop.paid", 300)
    assert (get(channel, "large")[2], ready(channel, "large")) == (b'{"total": 101}', 0)

    with pytest.raises(pika.exceptions.ChannelClosedByBroker, match="a name or a value must follow"):
        channel.queue_bind("large", "amq.topic", "#", where("total >"))


def test_filters_route_dead_letters_by_their_body_and_history(channel):
    channel.queue_declare("work", arguments={"x-dead-letter-exchange": "amq.fanout"})
    for queue, test in [("large", "> 100"), ("small", "<= 100")]:
        channel.queue_declare(queue)
        condition = f"body.total {test} AND \"x-last-death-reason\" = 'rejected'"
        channel.queue_bind(queue, "amq.fanout", arguments=where(condition))
    for body in (b'{"total": 5}', b'{"total": 500}'):
        channel.basic_publish("", "work", body)
        channel.basic_reject(get(channel, "work", auto_ack=False)[0].delivery_tag, requeue=False)
    assert [get(channel, queue)[2] for queue in ("small", "large")] == [b'{"total": 5}', b'{"total": 500}']
    assert [ready(channel, queue) for queue in ("small", "large")] == [0, 0]
