"""Requests and connections that concern several shards, and troubles of a shard that only relays."""

import base64
import contextlib
import functools
import json
import urllib.parse
import urllib.request

import grpc
import pytest
import redis
import ticketrail
from adapters import PROTOCOLS, Access, new_name
from adapters.amqp1 import Amqp1
from adapters.grpc import Grpc
from adapters.redis import Redis
from adapters.servicebus import ServiceBus
from steps import refused, round_trip
from support import PATIENCE_S, Cluster, wait_for
from support.fixtures import ports
from support.shards import added, new_shard
from support.threads import Threads
from test_home import NAMING_ONE
from test_short_disk import SHORT_DISK

CONFIG = "amqp.management_writes = true\nredis.allow_flush = true\n"


@pytest.fixture(scope="module")
def main(tmp_path_factory, pytestconfig):
    with Cluster(tmp_path_factory.mktemp("main"), 1, CONFIG, **ports(pytestconfig)) as main:
        yield main


@pytest.fixture(scope="module")
def nodes(main, pytestconfig):
    """That of `main`, and that of the shard `events`, which has `clicks` and Redis's database 3."""
    with added(new_shard(main, "events", config=CONFIG, **ports(pytestconfig)), main.cli) as shard:
        for namespace in "clicks", "db3":
            main.cli("namespace", "create", namespace, "--shard=events")
        yield main.nodes + shard.nodes


@pytest.fixture(params=[0, 1], ids=["main", "events"])
def node(request, nodes):
    return nodes[request.param]


def get(node, path):
    status, answer = node.api(f"/api/{path}")
    assert status == 200, answer
    return answer


@pytest.mark.parametrize("host", ["%2F", "clicks"])
def test_the_http_api_serves_any_virtual_host(node, host):
    queue = new_name()
    assert node.api(f"/api/queues/{host}/{queue}", method="PUT", body={"durable": True})[0] == 201
    message = {"routing_key": queue, "payload": "job", "payload_encoding": "string", "properties": {}}
    published = node.api(f"/api/exchanges/{host}/amq.default/publish", method="POST", body=message)
    assert published == (200, {"routed": True})
    assert get(node, f"queues/{host}/{queue}")["messages"] == 1
    assert node.api(f"/api/queues/{host}/{queue}", method="DELETE")[0] == 204
    assert node.api("/api/queues/missing")[0] == 404


def test_the_http_api_merges_its_lists(nodes, node):
    prefix, before = f"{new_name('listed')}-", get(node, "overview")["queue_totals"]["messages"]
    with nodes[0].connect("clicks") as first, nodes[1].connect("/") as second:
        for connection, names in (first, "ac"), (second, "bde"):
            channel = connection.channel()
            channel.confirm_delivery()
            for name in names:
                channel.queue_declare(prefix + name, durable=True)
                channel.basic_publish("", prefix + name, "job")

        def names(queues):
            return "".join(it["name"].removeprefix(prefix) for it in queues)

        assert names(get(node, f"queues?name={prefix}")) == "bdeac"
        for order, expected in ("", ["bd", "ea", "c"]), ("&sort=name&columns=name", ["ab", "cd", "e"]):
            pages = [get(node, f"queues?name={prefix}&page={page}&page_size=2{order}") for page in (1, 2, 3)]
            assert [names(page["items"]) for page in pages] == expected
            assert {page["filtered_count"] for page in pages} == {5}
        for resource in "exchanges", "bindings", "connections", "channels":
            assert {it["vhost"] for it in get(node, resource)} >= {"/", "clicks"}, resource
        assert {it["name"] for it in get(node, "vhosts")} >= {"/", "clicks", "db3"}
        for connection in get(node, "connections"):
            assert get(node, f"connections/{urllib.parse.quote(connection['name'])}")["vhost"] == connection["vhost"]
        overview = get(node, "overview")
        assert (overview["queue_totals"]["messages"], overview["object_totals"]["connections"]) == (before + 5, 2)


def test_a_shard_that_is_away_leaves_a_gap_in_lists_and_stops_flushall(new_cluster, pytestconfig):
    main = new_cluster(config=CONFIG)
    (node,) = main.nodes
    with added(new_shard(main, "events", **ports(pytestconfig)), main.cli) as shard:
        main.cli("namespace", "create", "db3", "--shard=events")
        shard.nodes[0].kill()
        assert node.api("/api/queues/db3")[0] == 503
        with urllib.request.urlopen(f"http://{node.host}:{node.management_port}/api/vhosts") as answer:
            assert [it["name"] for it in json.load(answer)] == ["/"]
            assert answer.headers["ticketrail-missing-shards"] == "events"
        with Redis(Access(node), "jobs") as client:
            client.publish("kept")
            with refused(Redis, "shard `events`"):
                client.redis.flushall()
            assert client.remaining() == ["kept"]


def test_a_settle_has_receipts_of_several_shards(main, node):
    queue, items = new_name(), []
    for namespace in "clicks", "default":
        main.cli("queue", "create", queue, namespace=namespace)
        main.cli("publish", queue, "--lines", namespace=namespace, input="a\nb\n")
    for namespace, kind in ("clicks", "ACK"), ("default", "ACK"), ("default", "NACK"), ("clicks", "EXTEND"):
        delivery = json.loads(main.cli("--output=json", "receive", queue, namespace=namespace).stdout)
        items.append({"receipt": base64.urlsafe_b64decode(delivery["receipt"] + "=="), "kind": f"SETTLE_KIND_{kind}"})
    with Grpc(Access(node), "") as client:

        def settle(items):
            return client.consumer.Settle(ticketrail.SettleRequest(items=items), **client.options)

        with pytest.raises(grpc.RpcError, match=r"items\[3\].lease_duration"):
            settle(items)
        items[3]["lease_duration"] = {"seconds": 60}
        answer = settle(items)
        assert [it.outcome for it in answer.results] == [ticketrail.SETTLE_OUTCOME_OK] * 4
        assert [it.HasField("lease_remaining") for it in answer.results] == [False, False, False, True]
        assert list(answer.fates) == [2]
        with pytest.raises(grpc.RpcError, match=r"items\[2\].receipt"):
            settle([*items[:2], items[2] | {"receipt": items[2]["receipt"] + b"!"}])
    for namespace in "clicks", "default":
        with main.client(namespace) as observer:
            assert observer.stats(queue).acknowledged == 1


def one_connection(node, **options):
    options |= {"single_connection_client": True, "decode_responses": True, "socket_timeout": PATIENCE_S}
    return contextlib.closing(redis.Redis(node.host, node.redis_port, retry=None, **options))


@pytest.mark.parametrize("version", [2, 3])
def test_a_connection_of_redis_selects_databases_of_several_shards(node, version):
    key, large = new_name(), "x" * 300_000
    with one_connection(node, protocol=version) as client:
        commands = client.pipeline(transaction=False)
        commands.rpush(key, "main").select(3).rpush(key, "events", large).ping().lrange(key, 0, -1).lpop("missing")
        commands.select(0).lrange(key, 0, -1)
        assert commands.execute() == [1, True, 2, True, ["events", large], None, True, ["main"]]

        assert client.llen(key) == 1
        client.select(3)
        send = client.execute_command
        assert [send("MULTI"), send("LPOP", key), send("EXEC")] == ["OK", "QUEUED", ["events"]]
        assert [send("MULTI"), send("LPOP", key)] == ["OK", "QUEUED"]
        with refused(Redis, "unknown command"):
            send("MISTAKE")
        with refused(Redis, "previous errors"):
            send("EXEC")
        assert client.llen(key) == 1
        client.xadd(stream := new_name(), {"page": "home"})
        assert client.xinfo_stream(stream)["length"] == 1


def test_redis_waits_in_a_second_shard_until_its_client_leaves(nodes, pool):
    key, (first, owner) = new_name(), nodes
    with one_connection(owner, db=3) as publisher:
        with one_connection(first) as worker:
            worker.llen(key)
            worker.select(3)
            call = pool.submit(worker.blpop, key)
            wait_for(owner.blocked_calls)
            publisher.rpush(key, "first")
            assert call.result() == (key, "first")
            worker.connection.send_command("BLPOP", key, 0)
            wait_for(owner.blocked_calls)
        wait_for(lambda: owner.blocked_calls() == 0)
        publisher.rpush(key, "second")
        assert publisher.lrange(key, 0, -1) == ["second"]


def test_flushall_reaches_all_shards(node):
    with one_connection(node) as first, one_connection(node, db=3) as second:
        for flushing in first, second:
            assert (first.rpush("flushed", "a"), second.rpush("flushed", "b")) == (1, 1)
            flushing.flushall()
        assert (first.llen("flushed"), second.llen("flushed")) == (0, 0)


def test_a_link_of_service_bus_is_relayed_without_a_token(nodes):
    access = Access(nodes[1])
    queue = ServiceBus.create(access)
    with ServiceBus(access, queue) as client:
        client.publish("poison")
        client.take()
        client.receiver.dead_letter_message(client.message)
    with Amqp1(access, f"{queue}/$deadletterqueue") as reader:
        assert reader.take() == "poison"


def test_a_shard_whose_disk_is_full_still_relays(new_cluster, pytestconfig):
    main = new_cluster()
    with added(new_shard(main, "events", config=SHORT_DISK, **ports(pytestconfig)), main.cli) as shard:
        (owner,), (full,) = main.nodes, shard.nodes
        wait_for(lambda: full.metric('publishes_blocked{bound="disk"}'))
        owner.hide_behind(full)
        for protocol in PROTOCOLS:
            round_trip(protocol.on_one_connection(), Access(owner))


def test_an_election_in_main_fails_no_call_on_another_shard(new_cluster, pytestconfig):
    main = new_cluster(3)
    with contextlib.ExitStack() as opened:
        (node,) = opened.enter_context(added(new_shard(main, "events", **ports(pytestconfig)), main.cli)).nodes
        main.cli("namespace", "create", "clicks", "--shard=events")
        token = main.cli("user", "create", "tracker", "--home=clicks").stdout.strip()
        main.cli("user", "allow", "tracker", "configure,publish,consume,peek", "*", namespace="clicks")
        user = Access(node, user="tracker", token=token)
        protocols = [it.on_one_connection() for it in PROTOCOLS if it not in NAMING_ONE]
        clients = [opened.enter_context(it(user, it.create(user))) for it in protocols]
        calls = [functools.partial(it.publish, "job") for it in clients]

        stubs = opened.enter_context(Grpc(user, ""))
        request = ticketrail.PublishRequest(namespace="clicks", items=[{"routing_key": "visits", "message": {}}])
        channel = opened.enter_context(node.connect("clicks", user.user, token)).channel()
        channel.queue_declare("visits", durable=True)
        channel.confirm_delivery()
        calls.append(lambda: stubs.publisher.Publish(request, **stubs.options))
        calls.append(lambda: channel.basic_publish("", "visits", "job"))
        counts, threads = [0] * len(calls), opened.enter_context(Threads())

        def call(place):
            calls[place]()
            counts[place] += 1

        def wait_for_answers():
            before = list(counts)
            threads.until(lambda: all(now > then + 1 for now, then in zip(counts, before, strict=True)))

        for place in range(len(calls)):
            threads.repeat(functools.partial(call, place))
        wait_for_answers()
        main.leader().kill()
        main.leader()
        wait_for_answers()
