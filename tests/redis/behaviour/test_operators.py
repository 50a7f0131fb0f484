"""What operators see of Redis's clients: metrics, the list of clients, the node's log and the audit log."""

import re

import pytest
from resp import Client, Error, refused
from support import objects, wait_for

pytestmark = [pytest.mark.differs, pytest.mark.parametrize("protocol", [2])]


def test_a_client_that_waits_is_a_worker(r, block, cli):
    r.pipeline("LPUSH jobs a", "RPOP jobs")
    block("BRPOP jobs 0")
    (queue,) = objects(cli, "queue", "show", "jobs")
    assert {worker["protocol"] for worker in queue["workers"]["consumers"]} == {"redis"}


def test_a_client_that_waits_for_many_lists_is_found_by_the_first(block, cli):
    block(f"BLPOP {' '.join(f'jobs-{number}' for number in range(12))} 0")
    (client,) = objects(cli, "cluster", "clients", "--queue", "jobs-0")
    assert len(client["consumers"]) == 12


def test_a_consumer_of_a_group_is_one_worker_with_its_connection(r, block, cli):
    r.pipeline("XGROUP CREATE orders billing 0 MKSTREAM", "XADD orders * n 1", "XADD orders * n 2")
    r("XREADGROUP GROUP billing ada STREAMS orders >")
    block("XREADGROUP GROUP billing bob BLOCK 0 STREAMS orders >")
    (group,) = objects(cli, "group", "show", "orders", "billing")
    workers = group["workers"]["consumers"]
    assert [(one["name"], one["delivered"], one["in_flight"]) for one in workers] == [("ada", 2, 2), ("bob", 0, 0)]
    for one in workers:
        assert (one["user"], one["protocol"], one["kind"]) == ("anonymous", "redis", "receive")
        assert one["client"] and one["node_id"]


def test_a_client_works_on_a_list_that_only_its_moves_fill(r, cli):
    r.pipeline("LPUSH jobs a b", "LPUSH others c", "RPOPLPUSH jobs begun", "RPOPLPUSH jobs others")
    shown = {name: objects(cli, "queue", "show", name)[0]["workers"]["consumers"] for name in ["begun", "others"]}
    assert ([one["delivered"] for one in shown["begun"]], shown["others"]) == ([1], [])


def test_an_entry_that_is_claimed_again_and_again_is_failing(r, client):
    _, entry = r.pipeline("XGROUP CREATE orders billing 0 MKSTREAM", "XADD orders * n 1")
    r.pipeline("XREADGROUP GROUP billing ada STREAMS orders >", *["XAUTOCLAIM orders billing bob 0 0"] * 2)
    assert client.stats("orders", group="billing").failing == 1
    r(f"XACK orders billing {entry}")
    assert client.stats("orders", group="billing").failing == 0


def test_other_commands_are_unknown_and_the_log_names_the_page_once(new_cluster, protocol):
    (node,) = new_cluster().nodes
    for _ in range(2):
        with Client(node, protocol) as r, refused("UNSUPPORTED", "unknown command 'set'"):
            r("set a b")
    with Client(node, protocol) as r:
        wait_for(lambda: "docs/migrating/redis.md" in node.log())
        assert node.log().count("docs/migrating/redis.md") == 1
        for command in ["GET a", "HSET a b c", "SADD a b", "ZADD a 1 b", "EVAL a 0", "WATCH a", "SUBSCRIBE a"]:
            with refused("UNSUPPORTED", "unknown command"):
                r(command)


def test_what_clients_try_when_they_connect_gets_the_error_that_they_expect(r):
    probes = ["CLUSTER INFO", "SENTINEL masters", "READONLY", "CLIENT TRACKING on", "CLIENT MAINT_NOTIFICATIONS on"]
    assert r.pipeline(*probes) == [Error("ERR")] * len(probes)


def test_unknown_commands_make_no_series(r, node):
    assert r.pipeline("NONSENSE1", "CLIENT NONSENSE2") == [Error("ERR")] * 2
    assert "nonsense" not in node.metrics().lower()


def test_streams_are_audited_and_lists_are_not(r, cli):
    before = objects(cli, "audit")
    r.pipeline("LPUSH reply a", "RPOP reply", "XADD orders * n 1", "XADD orders * n 2", "DEL orders")
    assert [entry["name"] for entry in objects(cli, "audit") if entry not in before] == ["orders", "orders"]


def test_the_list_of_leases_names_the_consumer(r, cli):
    r.pipeline("XGROUP CREATE orders billing 0 MKSTREAM", "XADD orders * n 1")
    r("XREADGROUP GROUP billing ada STREAMS orders >")
    assert [holder["name"] for holder in objects(cli, "lease", "list", "orders")] == ["ada"]
    assert "consumer ada" in cli("lease", "list", "orders").stdout


def test_a_stream_shows_its_deleted_entries_and_when_it_expires(r, cli):
    _, second = r.pipeline("XADD orders * item pen colour red", "XADD orders * n 2")
    assert objects(cli, "queue", "show", "orders")[0]["expires_in_seconds"] is None
    r.pipeline(f"XDEL orders {second}", "EXPIRE orders 7200")
    assert 7000 < objects(cli, "queue", "show", "orders")[0]["expires_in_seconds"] <= 7200
    shown = cli("queue", "show", "orders").stdout
    assert re.search(r"^deleted +1$", shown, re.MULTILINE)
    assert "expires in" in shown
    assert cli("stream", "read", "orders", "--from", "earliest").stdout.rstrip().endswith("item=pen colour=red")
