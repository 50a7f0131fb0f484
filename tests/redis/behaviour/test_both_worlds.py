"""Redis's clients share queues and streams with gRPC, the command line and RabbitMQ's clients."""

import itertools
import re

import pytest
from resp import Error, as_map, refused
from support import PATIENCE_S, get, wait_for


def test_the_command_line_takes_from_lists_and_groups(r, cli):
    r("LPUSH jobs", "resize 7", "resize 8")
    assert "resize 7" in cli("receive", "jobs", "--ack").stdout
    assert r("RPOP jobs") == "resize 8"
    r.pipeline("XADD orders * item keyboard", "XGROUP CREATE orders billing 0")
    assert "keyboard" in cli("consume", "orders", "--group", "billing", "--count", "1", "--ack").stdout
    assert r("XREADGROUP GROUP billing ada STREAMS orders >") is None


def test_a_stream_that_xadd_created_says_that_it_keeps_for_ever(r, cli):
    r("XADD orders * n 1")
    assert re.search("for ?ever", cli("queue", "show", "orders").stdout)


def test_a_pop_is_final(r, client):
    r.pipeline("LPUSH jobs a b", "RPOP jobs")
    stats = client.stats("jobs")
    assert (stats.ready, stats.in_flight, stats.acknowledged) == (1, 0, 1)


def test_a_publish_ends_a_blocked_pop_and_a_push_reaches_a_receive(r, block, client):
    client.create_queue("jobs")
    waiter = block("BRPOP jobs 0")
    client.publish("jobs", b"from gRPC")
    assert waiter.answer() == ["jobs", "from gRPC"]
    r("LPUSH jobs", b"\xff")
    assert [message.body for message in client.receive("jobs")] == [b"\xff"]


def test_a_queue_that_redis_did_not_make_takes_any_push_at_its_end_and_any_pop_from_its_front(r, client):
    client.create_queue("jobs")
    assert r.pipeline("LPUSH jobs a", "RPUSH jobs b", "LPUSH jobs c") == [1, 2, 3]
    assert r.pipeline("LPOP jobs", "RPOP jobs", "LPOP jobs") == ["a", "b", "c"]


def test_a_stream_that_redis_did_not_make_is_only_purged_and_never_expires(r, client):
    client.create_stream("orders", max_messages=5)
    client.create_group("orders", "billing", start="earliest")
    r("XADD orders * n 1")
    assert r.pipeline("EXPIRE orders 100", "EXPIRE orders 0", "XLEN orders") == [Error("UNSUPPORTED")] * 2 + [1]
    assert r.multi("XTRIM orders MAXLEN 0", "EXPIRE orders 100") == Error("EXECABORT")
    assert r.pipeline("DEL orders", "XLEN orders", "TTL orders") == [1, 0, -1]
    assert client.get_group("orders", "billing").lag == 0


def test_a_consumer_gets_a_job_that_was_put_back_first(r, client):
    r.pipeline("LPUSH jobs b c", "RPUSH jobs a")
    assert [message.body for _ in range(3) for message in client.receive("jobs", max_messages=1)] == [b"a", b"b", b"c"]


def test_an_entry_that_is_added_again_with_all_its_fields_is_stored_again(r, client):
    client.create_stream("orders", keep_forever=True)
    client.publish("orders", b"a", deduplication_id="7", headers={"x-deduplication-id": "7", "x-delay": 60_000})
    ((_, fields),) = r("XRANGE orders - +")
    r("XADD orders *", *fields)
    assert [copied for _, copied in r("XRANGE orders - +")] == [fields] * 2


def test_a_message_that_a_worker_holds_is_not_popped(r, client):
    r("LPUSH jobs a b")
    (held,) = client.receive("jobs")
    assert r("RPOP jobs 2") == ["b"]
    held.release()
    assert r("BRPOP jobs 0") == ["jobs", "a"]


def test_each_push_of_a_pipeline_has_its_own_answer_when_the_queue_fills(r, client):
    client.create_queue("small", max_messages=3)
    assert r.pipeline(*["RPUSH small a"] * 5) == [1, 2, 3, Error("OOM"), Error("OOM")]


def test_a_full_queue_answers_oom(r, client):
    client.create_queue("jobs", max_messages=1)
    assert r.pipeline("RPUSH jobs a", "RPUSH jobs b", "RPUSH other c") == [1, Error("OOM"), 1]
    with refused("OOM"):
        r("LMOVE other jobs LEFT RIGHT")
    assert r.pipeline("LRANGE jobs 0 -1", "LRANGE other 0 -1") == [["a"], ["c"]]


def test_the_only_field_is_the_body_and_further_fields_are_headers(r, client):
    r.pipeline("XADD orders * item keyboard", "XADD orders * colour red body mouse")
    only, several = client.read_stream("orders")
    assert (only.body, several.body, several.headers["colour"]) == (b"keyboard", b"mouse", "red")


def test_a_published_message_is_an_entry(r, client):
    client.create_stream("orders", keep_forever=True)
    client.publish("orders", b"keyboard", headers={"colour": "red", "count": 2})
    ((entry, fields),) = r("XRANGE orders - +")
    assert as_map(fields) == {"body": "keyboard", "colour": "red", "count": "2"}
    (message,) = client.read_stream("orders")
    assert entry == f"{round(message.published_at.timestamp() * 1000)}-{message.offset}"


def test_a_deleted_entry_keeps_its_offset(r, client):
    ids = r.pipeline(*["XADD orders * n 1"] * 3)
    r.pipeline(f"XDEL orders {ids[1]}", "XADD orders * n 1")
    assert [message.offset for message in client.read_stream("orders")] == [0, 2, 3]


def test_a_group_has_the_same_lag_and_replay_for_both(r, client):
    ids = r.pipeline(*["XADD orders * n 1"] * 3)
    client.create_group("orders", "billing", start="earliest")
    r.pipeline("XREADGROUP GROUP billing ada COUNT 2 STREAMS orders >", f"XACK orders billing {ids[0]}")
    group = client.get_group("orders", "billing")
    assert (group.lag, group.stats.in_flight, group.stats.acknowledged) == (2, 1, 1)
    client.seek_group("orders", "billing", "earliest")
    assert [entry for entry, _ in dict(r("XREADGROUP GROUP billing ada STREAMS orders >"))["orders"]] == ids


def test_retention_holds_for_entries(r, client):
    client.create_stream("orders", max_messages=2)
    ids = r.pipeline(*["XADD orders * n 1"] * 5)
    wait_for(lambda: [entry for entry, _ in r("XRANGE orders - +")] == ids[3:])


@pytest.fixture
def channel(node, namespace):
    with node.connect(namespace) as connection:
        yield connection.channel()


def test_pika_shares_a_list(channel, r):
    r("LPUSH jobs a b")
    assert get(channel, "jobs")[2] == b"a"
    channel.confirm_delivery()
    channel.basic_publish("", "jobs", b"c")
    assert r("RPOP jobs 9") == ["b", "c"]


def test_pika_reads_a_stream_from_an_offset(channel, r):
    ids = r.pipeline(*(f"XADD orders * body {number} colour red" for number in range(4)))
    r(f"XDEL orders {ids[2]}")
    channel.basic_qos(prefetch_count=10)
    deliveries = channel.consume("orders", arguments={"x-stream-offset": 1}, inactivity_timeout=PATIENCE_S)
    got = [
        (one.headers["x-stream-offset"], one.headers["colour"], body)
        for _, one, body in itertools.islice(deliveries, 2)
    ]
    assert got == [(1, "red", b"1"), (3, "red", b"3")]
