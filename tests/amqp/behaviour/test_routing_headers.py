"""Headers that act on a message: `CC` and `BCC`, `x-delay`, and `x-deduplication-id` when a worker copies it."""

import time

import pytest
from pika import BasicProperties
from pika.exceptions import UnroutableError
from support import get, ready, refused, wait_for

DELAY_MS = 400


@pytest.fixture(autouse=True)
def queues(channel):
    channel.confirm_delivery()
    channel.exchange_declare("direct", "direct")
    for queue in "abc":
        channel.queue_declare(queue)
        channel.queue_bind(queue, "direct")


@pytest.fixture
def later(channel):
    channel.exchange_declare("later", "x-delayed-message", arguments={"x-delayed-type": "fanout"})
    channel.queue_bind("b", "later")


def with_headers(**headers):
    return BasicProperties(headers={key.replace("_", "-"): value for key, value in headers.items()})


@pytest.mark.parametrize("exchange", ["", "direct"])
def test_cc_and_bcc_add_routing_keys_and_no_reader_sees_bcc(channel, exchange):
    channel.basic_publish(exchange, "a", b"copy", with_headers(CC=["b", "a", "nobody"], BCC=["c", "b"]))
    assert [ready(channel, queue) for queue in "abc"] == [1, 1, 1]
    for queue in "abc":
        delivery, properties, _ = get(channel, queue)
        assert (delivery.routing_key, properties.headers) == ("a", {"CC": ["b", "a", "nobody"]})


@pytest.mark.parametrize("exchange", ["", "direct"])
def test_a_message_is_returned_only_if_none_of_its_keys_has_a_route(channel, exchange):
    channel.basic_publish(exchange, "nobody", b"", with_headers(CC=["a"]), mandatory=True)
    channel.basic_publish(exchange, "a", b"", with_headers(CC=[]), mandatory=True)
    with pytest.raises(UnroutableError):
        channel.basic_publish(exchange, "nobody", b"", with_headers(BCC=["none"]), mandatory=True)
    assert ready(channel, "a") == 2


@pytest.mark.parametrize("header", ["CC", "BCC"])
def test_keys_that_are_no_list_are_refused(channel, header):
    with refused(406, header):
        channel.basic_publish("", "a", b"", BasicProperties(headers={header: "b"}))


def test_a_dead_letter_goes_by_its_cc_keys_too(channel):
    channel.exchange_declare("in", "fanout")
    channel.queue_declare("source", arguments={"x-message-ttl": 0, "x-dead-letter-exchange": "direct"})
    channel.queue_bind("source", "in")
    channel.basic_publish("in", "a", b"", with_headers(CC=["c"]))
    wait_for(lambda: [ready(channel, queue) for queue in "abc"] == [1, 0, 1])


@pytest.mark.differs
@pytest.mark.parametrize("way", ["first", "binding", "alternate", "dead letter"])
def test_a_delayed_exchange_delays_on_every_route(channel, later, way):
    channel.exchange_declare("binding", "fanout")
    channel.exchange_bind("later", "binding")
    channel.exchange_declare("alternate", "direct", arguments={"alternate-exchange": "later"})
    channel.queue_declare("source", arguments={"x-message-ttl": 0, "x-dead-letter-exchange": "later"})
    exchange = {"first": "later", "dead letter": ""}.get(way, way)
    channel.basic_publish(exchange, "source", b"tomorrow", with_headers(x_delay=86_400_000))
    began = time.monotonic()
    channel.basic_publish(exchange, "source", b"soon", with_headers(x_delay=DELAY_MS))
    _, properties, body = get(channel, "b")
    assert (body, ready(channel, "b")) == (b"soon", 0)
    assert time.monotonic() - began > 0.99 * DELAY_MS / 1_000
    deaths = [death["queue"] for death in properties.headers.get("x-death", [])]
    assert deaths == ["source"] * (way == "dead letter")
    assert properties.headers["x-delay"] == (DELAY_MS if deaths else -DELAY_MS)


@pytest.mark.differs
def test_only_the_copies_behind_a_delayed_exchange_wait(channel, later):
    channel.exchange_bind("later", "direct", "a")
    channel.basic_publish("direct", "a", b"", with_headers(x_delay=86_400_000))
    channel.basic_publish("direct", "c", b"", with_headers(x_delay=86_400_000))
    assert [ready(channel, queue) for queue in "abc"] == [1, 0, 1]
    assert get(channel, "c")[1].headers == {"x-delay": 86_400_000}


@pytest.mark.differs
def test_a_delayed_message_reaches_a_queue_that_was_recreated_meanwhile(channel, later):
    channel.basic_publish("later", "", b"soon", with_headers(x_delay="2000"))
    channel.queue_delete("b")
    channel.queue_declare("b")
    channel.queue_bind("b", "later")
    assert get(channel, "b")[2] == b"soon"


@pytest.mark.differs
def test_a_topology_that_deletes_all_others_keeps_the_delay_queue_of_its_exchange(channel, later, cli, tmp_path):
    file = tmp_path / "topology.toml"
    file.write_text(cli("topology", "export").stdout)
    channel.basic_publish("later", "", b"tomorrow", with_headers(x_delay=86_400_000))
    cli("topology", "apply", str(file), "--delete-others", "--yes")
    assert "amq.delayed.later" in cli("queue", "list").stdout


@pytest.mark.differs
def test_the_expiration_of_a_delayed_message_begins_in_its_queue(channel, later):
    channel.queue_declare("short", arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "c"})
    channel.queue_bind("short", "later")
    channel.basic_publish("later", "", b"", BasicProperties(expiration="50", headers={"x-delay": DELAY_MS}))
    assert get(channel, "c")[1].headers["x-first-death-queue"] == "short"


@pytest.mark.differs
def test_a_delayed_message_is_still_deduplicated(channel, later):
    for body in (b"first", b"again"):
        channel.basic_publish("later", "", body, with_headers(x_delay=DELAY_MS, x_deduplication_id="7"))
    channel.basic_publish("later", "", b"last", with_headers(x_delay=2 * DELAY_MS))
    assert [get(channel, "b")[2] for _ in range(2)] == [b"first", b"last"]


@pytest.mark.differs
def test_a_delay_that_is_no_number_is_refused_only_where_it_would_delay(channel, later):
    channel.basic_publish("direct", "a", b"", with_headers(x_delay="soon"))
    with refused(406, "x-delay"):
        channel.basic_publish("later", "", b"", with_headers(x_delay="soon"))


@pytest.mark.parametrize("source", ["amqp", pytest.param("grpc", marks=pytest.mark.differs)])
def test_a_retry_with_the_headers_of_its_delivery_arrives(request, channel, source):
    if source == "amqp":
        channel.basic_publish("", "a", b"0", with_headers(x_deduplication_id=7))
    else:
        request.getfixturevalue("cli")("publish", "a", "0", "--deduplication-id", "7")
    for attempt in range(3):
        _, properties, body = get(channel, "a")
        assert int(body) == attempt
        channel.basic_publish("", "a", str(attempt + 1).encode(), properties)


@pytest.mark.differs
def test_a_new_id_beside_copied_headers_is_deduplicated(channel):
    channel.basic_publish("", "a", b"", with_headers(x_deduplication_id="job"))
    headers = get(channel, "a")[1].headers | {"x-deduplication-id": "result"}
    for _ in range(2):
        channel.basic_publish("", "b", b"", BasicProperties(headers=headers))
    assert ready(channel, "b") == 1
