"""Dead letters take RabbitMQ's routes, and tell their history in its headers."""

import calendar
import time

import pytest
from pika import BasicProperties
from support import get, ready, wait_for


@pytest.fixture
def channel(channel):
    """With the exchanges `in` and `dlx`, and the queue `dead`, which takes everything from `dlx`."""
    channel.confirm_delivery()
    channel.exchange_declare("in", "topic")
    channel.exchange_declare("dlx", "topic")
    channel.queue_declare("dead")
    channel.queue_bind("dead", "dlx", "#")
    return channel


def declare(channel, queue, exchange, key=None, **more):
    arguments = {"dead_letter_exchange": exchange, "dead_letter_routing_key": key, **more}
    given = {"x-" + name.replace("_", "-"): value for name, value in arguments.items() if value is not None}
    channel.queue_declare(queue, durable=True, arguments=given)


def reject(channel, queue):
    method, _, _ = get(channel, queue, auto_ack=False)
    channel.basic_reject(method.delivery_tag, requeue=False)
    return route(method)


def route(method):
    return method.exchange, method.routing_key


def history(properties):
    deaths = properties.headers["x-death"]
    return [(each["queue"], each["reason"], each["count"], each["exchange"], *each["routing-keys"]) for each in deaths]


def summary(properties, which):
    return [properties.headers[f"x-{which}-death-{name}"] for name in ("queue", "reason", "exchange")]


@pytest.mark.parametrize(("exchange", "key"), [("dlx", None), ("dlx", "failed"), ("", "dead")])
def test_a_rejected_message_comes_by_the_dead_letter_route(channel, exchange, key):
    declare(channel, "work", exchange, key)
    channel.queue_bind("work", "in", "#")
    channel.basic_publish("in", "order", b"", BasicProperties(headers={"own": 1}, app_id="shop"))
    reject(channel, "work")
    method, properties, _ = get(channel, "dead")
    assert (route(method), method.redelivered) == ((exchange, key or "order"), False)
    assert history(properties) == [("work", "rejected", 1, "in", "order")]
    assert summary(properties, "first") == ["work", "rejected", "in"]
    assert calendar.timegm(properties.headers["x-death"][0]["time"].timetuple()) == pytest.approx(time.time(), abs=60)
    assert (properties.headers["own"], properties.app_id) == (1, "shop")


@pytest.mark.parametrize("expiration", ["0", "20"])
def test_an_expired_message_loses_its_expiration(channel, expiration):
    declare(channel, "wait", "", "work")
    declare(channel, "work", "dlx")
    channel.basic_publish("", "wait", b"", BasicProperties(expiration=expiration))
    reject(channel, "work")
    _, properties, _ = get(channel, "dead")
    assert properties.expiration is None
    assert history(properties) == [("work", "rejected", 1, "", "work"), ("wait", "expired", 1, "", "wait")]
    assert [death.get("original-expiration") for death in properties.headers["x-death"]] == [None, expiration]


def test_a_full_queue_gives_up_its_oldest_message(channel):
    declare(channel, "short", "dlx", max_length=1)
    channel.basic_publish("", "short", b"old")
    channel.basic_publish("", "short", b"new")
    _, properties, body = get(channel, "dead")
    assert (body, history(properties)) == (b"old", [("short", "maxlen", 1, "", "short")])


def test_deliveries_are_counted_up_to_the_limit(channel):
    declare(channel, "work", "dlx", queue_type="quorum", delivery_limit=2)
    channel.basic_publish("", "work", b"", BasicProperties(headers={}))
    for earlier in range(3):
        method, properties, _ = get(channel, "work", auto_ack=False)
        assert (properties.headers.get("x-delivery-count", 0), method.redelivered) == (earlier, earlier > 0)
        channel.basic_nack(method.delivery_tag)
    assert history(get(channel, "dead")[1]) == [("work", "delivery_limit", 1, "", "work")]


def test_the_next_hop_uses_the_key_by_which_the_letter_came(channel):
    declare(channel, "first", "in", "renamed")
    declare(channel, "second", "dlx")
    channel.queue_bind("second", "in", "renamed")
    channel.basic_publish("", "first", b"")
    reject(channel, "first")
    assert reject(channel, "second") == ("in", "renamed")
    assert route(get(channel, "dead")[0]) == ("dlx", "renamed")


def test_on_the_default_exchange_the_key_of_each_letter_names_its_queue(channel):
    declare(channel, "wait", "", message_ttl=1)
    channel.queue_bind("wait", "in", "#")
    channel.basic_publish("in", "missing", b"")
    channel.basic_publish("in", "dead", b"")
    assert route(get(channel, "dead")[0]) == ("", "dead")


def test_a_headers_exchange_routes_dead_letters(channel):
    declare(channel, "work", "amq.headers")
    channel.queue_bind("dead", "amq.headers", arguments={"x-match": "all", "tenant": 7})
    for tenant in (6, 7):
        channel.basic_publish("", "work", b"", BasicProperties(headers={"tenant": tenant, "large": "x" * 100_000}))
        reject(channel, "work")
    assert get(channel, "dead")[1].headers["tenant"] == 7


def test_a_retry_loop_counts_its_rounds(channel):
    declare(channel, "work", "", "wait")
    declare(channel, "wait", "in", "again", message_ttl=1)
    channel.queue_bind("work", "in", "#")
    channel.basic_publish("in", "order", b"")
    assert [reject(channel, "work")[1] for _ in range(3)] == ["order", "again", "again"]
    _, properties, _ = get(channel, "work")
    assert history(properties) == [("wait", "expired", 3, "", "wait"), ("work", "rejected", 3, "in", "order")]
    assert summary(properties, "first") == ["work", "rejected", "in"]


@pytest.mark.differs  # RabbitMQ 4 begins a new history.
def test_a_republished_letter_continues_its_history(channel):
    declare(channel, "a", "dlx")
    declare(channel, "b", "dlx")
    properties = None
    for queue in "abab":
        channel.basic_publish("", queue, b"", properties)
        reject(channel, queue)
        _, properties, _ = get(channel, "dead")
    assert history(properties) == [("b", "rejected", 2, "", "b"), ("a", "rejected", 2, "", "a")]
    assert summary(properties, "first") == ["a", "rejected", ""]


@pytest.mark.differs
@pytest.mark.parametrize("own", ["text", [7, {"queue": None}]])
def test_an_x_death_that_is_no_history_does_no_harm(channel, own):
    declare(channel, "work", "dlx")
    channel.basic_publish("", "work", b"", BasicProperties(headers={"x-death": own}))
    reject(channel, "work")
    _, properties, _ = get(channel, "dead")
    assert properties.headers["x-death"][0]["count"] == 1
    assert summary(properties, "last") == ["work", "rejected", ""]


def test_a_redriven_letter_has_its_former_route(channel, cli):
    declare(channel, "work", "dlx", "failed")
    channel.queue_bind("work", "in", "#")
    channel.basic_publish("in", "order", b"")
    reject(channel, "work")
    wait_for(lambda: ready(channel, "dead"))
    cli("dead", "redrive", "dead", "--yes")
    assert route(get(channel, "work")[0]) == ("in", "order")


def test_a_corrected_letter_keeps_its_properties_and_header_types(channel, client, cli):
    declare(channel, "work", "dlx")
    sent = BasicProperties(headers={"table": 6, "items": [1, None]}, app_id="shop", content_type="")
    channel.basic_publish("", "work", b"wrong", sent)
    reject(channel, "work")
    [letter] = wait_for(lambda: client.peek("dead"))
    cli("dead", "edit", "dead", str(letter.id), "--body", "right", "--header", "table=7")
    _, properties, body = get(channel, "work")
    sent.headers["table"] = 7
    assert (body, properties.encode()) == (b"right", sent.encode())
