"""The reads of RabbitMQ's HTTP API."""

import contextlib
import http.client
import socket
import ssl
from urllib.parse import quote

import pytest
from support import PATIENCE_S, Cluster, wait_for

CHECKS = [
    "alarms",
    "local-alarms",
    "virtual-hosts",
    "node-is-quorum-critical",
    "certificate-expiration/1/months",
    "protocol-listener/amqp091",
]


def read(server, path, *login):
    status, answer = server.api(f"/api/{path}", *login)
    assert status == 200, answer
    return answer


def names(items):
    return [item["name"] for item in items]


def fill(channel):
    """Leaves the queue `a/b c` with one message acknowledged, one held by a consumer, and two ready."""
    channel.confirm_delivery()
    channel.queue_declare("a/b c", durable=True, arguments={"x-max-length": 9})
    for _ in range(4):
        channel.basic_publish("", "a/b c", b"")
    channel.basic_ack(channel.basic_get("a/b c")[0].delivery_tag)
    channel.basic_qos(prefetch_count=1)
    channel.basic_consume("a/b c", lambda *_: None)


def filled(server, vhost):
    def when_counted():
        queue = read(server, f"queues/{vhost}/a%2Fb%20c")
        stats = queue.get("message_stats", {})
        counts = (queue.get("messages_ready"), queue.get("consumers"), stats.get("ack"), stats.get("deliver_get"))
        return counts == (2, 1, 1, 2) and queue

    return wait_for(when_counted)


def test_a_queue_has_the_counts_that_flower_and_keda_read(node, vhost, channel):
    fill(channel)
    queue = filled(node, vhost)
    assert (queue["messages"], queue["messages_unacknowledged"], queue["message_stats"]["publish"]) == (3, 1, 4)
    assert (queue["durable"], queue["type"], queue["arguments"]["x-max-length"]) == (True, "classic", 9)
    row = {"vhost": vhost, "name": "a/b c", "messages": 3}
    wait_for(lambda: read(node, f"queues/{vhost}?columns=vhost,name,messages") == [row])
    assert row in read(node, "queues?columns=vhost,name,messages")
    wait_for(lambda: read(node, f"vhosts/{vhost}").get("messages") == 3)


def test_the_queues_of_grpc_show_with_arguments_and_rates(node, vhost, client):
    client.create_queue("jobs", message_ttl=60)
    client.create_stream("log", keep_forever=True)
    client.publish("log", b"one", b"two", b"three")
    jobs, log = read(node, f"queues/{vhost}")
    assert (jobs["arguments"], log["type"], log["messages"]) == ({"x-message-ttl": 60_000}, "stream", 3)
    assert log["message_stats"]["publish_details"]["rate"] > 0


def test_lists_have_pages_filters_and_an_order(node, vhost, channel):
    for name in ["mail", "job.1", "job.2", "job.3"]:
        channel.queue_declare(name)
    assert read(node, f"queues/{vhost}?page=2&page_size=2&name=JOB&columns=name") == {
        "items": [{"name": "job.3"}],
        "item_count": 1,
        "filtered_count": 3,
        "total_count": 4,
        "page": 2,
        "page_count": 2,
        "page_size": 2,
    }
    for query, expected in [
        ("use_regex=true&pagination=false&name=" + quote(r"^JOB\.(?!2)\d$"), ["job.1", "job.3"]),
        ("sort=name&sort_reverse=true&page_size=2", ["mail", "job.3"]),
        ("name=nothing", []),
    ]:
        assert names(read(node, f"queues/{vhost}?page=1&{query}")["items"]) == expected
    for query in ["page=0", "page=x", "page=2", "page=1&page_size=501", "page=1&use_regex=true&name=("]:
        assert node.api(f"/api/queues/{vhost}?{query}")[0] == 400, query


def test_exchanges_and_bindings_include_those_that_every_virtual_host_has(node, vhost, channel):
    channel.exchange_declare("events", "topic", durable=True, arguments={"alternate-exchange": "amq.fanout"})
    channel.queue_declare("q")
    channel.queue_bind("q", "events", "a b.*")
    channel.exchange_bind("events", "amq.match", arguments={"x-match": "any", "n": 1})
    exchanges = {one["name"]: one for one in read(node, f"exchanges/{vhost}") if one["name"] != "amq.rabbitmq.trace"}
    assert list(exchanges) == ["", "amq.direct", "amq.fanout", "amq.headers", "amq.match", "amq.topic", "events"]
    assert exchanges["events"]["arguments"] == {"alternate-exchange": "amq.fanout"}
    assert read(node, f"exchanges/{vhost}/amq.default?columns=name,type") == {"name": "", "type": "direct"}

    default, by_headers, by_key = read(node, f"bindings/{vhost}")
    assert (default["source"], default["routing_key"], by_key["properties_key"]) == ("", "q", "a+b.%2A")
    assert (by_headers["destination_type"], by_headers["arguments"]) == ("exchange", {"x-match": "any", "n": 1})
    for path, expected in [
        (f"queues/{vhost}/q/bindings", [default, by_key]),
        (f"exchanges/{vhost}/events/bindings/source", [by_key]),
        (f"exchanges/{vhost}/events/bindings/destination", [by_headers]),
        (f"bindings/{vhost}/e/events/q/q", [by_key]),
        (f"bindings/{vhost}/e/events/q/q/a+b.%252A", by_key),
        (f"bindings/{vhost}/e/amq.topic/q/q", []),
    ]:
        assert read(node, path) == expected, path


def test_connections_and_consumers_are_those_of_all_nodes(cluster, node, vhost, connect):
    leader = cluster.leader()
    named = connect(leader, client_properties={"connection_name": "night shift"})
    first, _ = named.channel(), named.channel()
    first.close()
    (listed,) = wait_for(lambda: read(node, f"vhosts/{vhost}/connections"))
    assert (listed["user_provided_name"], listed["state"], listed["channels"]) == ("night shift", "running", 1)
    wait_for(lambda: node.api(f"/api/connections/{quote(listed['name'])}")[1].get("port") == leader.port)
    wait_for(lambda: names(read(node, f"vhosts/{vhost}/channels")) == [f"{listed['name']} (2)"])
    named.close()
    wait_for(lambda: read(node, f"vhosts/{vhost}/connections") == [])

    there = connect(leader).channel()
    there.queue_declare("q")
    there.basic_qos(prefetch_count=7)
    there.basic_consume("q", lambda *_: None, consumer_tag="worker")
    expected = [{"consumer_tag": "worker", "prefetch_count": 7, "queue": {"name": "q", "vhost": vhost}}]
    wait_for(lambda: read(node, f"consumers/{vhost}?columns=consumer_tag,prefetch_count,queue") == expected)


def test_each_node_lists_a_users_own_connections_and_skips_a_silent_node(new_cluster):
    cluster = new_cluster(3)
    logins = {name: (name, cluster.cli("user", "create", name).stdout.strip()) for name in ["ops", "app"]}
    cluster.cli("user", "allow", "ops", "admin")
    cluster.cli("user", "allow", "app", "consume", "jobs")
    leader, follower = cluster.leader(), cluster.follower()
    # They stay open, since a frozen node would not answer a close.
    connections = [one.connect("/", *logins["app" if one is follower else "ops"]) for one in cluster.nodes]
    for connection in connections:
        connection.channel()

    def shows(asked, user, nodes):
        expected = sorted(f"ticketrail@node-{one.id}" for one in nodes)
        lists = [read(asked, path, *logins[user]) for path in ["connections", "channels"]]
        return all(sorted(item["node"] for item in items) == expected for items in lists)

    def totals(asked):
        counts = read(asked, "overview", *logins["ops"])["object_totals"]
        return counts["connections"], counts["channels"]

    for asked in cluster.nodes:
        wait_for(lambda asked=asked: shows(asked, "ops", cluster.nodes) and totals(asked) == (3, 3))
        wait_for(lambda asked=asked: shows(asked, "app", [follower]))
    for listed in wait_for(lambda: read(leader, "connections", *logins["ops"])):
        if listed["user"] == "ops":
            assert follower.api(f"/api/connections/{quote(listed['name'])}", *logins["app"])[0] == 404

    follower.freeze()
    others = [one for one in cluster.nodes if one is not follower]
    wait_for(lambda: shows(leader, "ops", others) and totals(leader) == (2, 2))
    follower.kill()
    wait_for(lambda: shows(leader, "ops", others))


def test_a_node_is_found_by_the_names_that_monitors_make_up(cluster, node):
    assert names(read(node, "nodes")) == [f"ticketrail@node-{one.id}" for one in cluster.nodes]
    leader = cluster.leader()
    for name, expected in [(f"rabbit@node-{leader.id}", leader), ("rabbit@127", node)]:
        found = wait_for(lambda name=name: (one := read(node, f"nodes/{name}"))["running"] and one)
        assert found["name"] == f"ticketrail@node-{expected.id}"
        assert (found["partitions"], found["mem_alarm"], found["disk_free_alarm"]) == ([], False, False)


def test_what_is_missing_is_not_found(node):
    hosts = [f"{kind}/nowhere" for kind in ["queues", "exchanges", "bindings", "consumers", "vhosts", "aliveness-test"]]
    for path in [*hosts, "queues/%2F/nothing", "exchanges/%2F/nothing", "nodes/rabbit@nowhere", "nothing"]:
        status, answer = node.api(f"/api/{path}")
        assert (status, answer["error"]) == (404, "Object Not Found"), path


@pytest.mark.differs
def test_bad_requests_are_refused(node, vhost, channel):
    channel.queue_declare("a" * 100)
    for pattern in [r"(a|a(?=a)|aa)+\1b", r"(\w{1000}){1000}", "a" * 1000]:
        assert node.api(f"/api/queues/{vhost}?page=1&use_regex=true&name={quote(pattern)}")[0] == 400, pattern
    for head, status in [(b"AMQP\0\0\x09\x01", b"400"), (b"GET / HTTP/1.1\r\na: ".ljust(16 << 10, b"a"), b"431")]:
        with socket.create_connection((node.host, node.management_port), PATIENCE_S) as raw:
            raw.sendall(head)
            assert raw.recv(100).split()[1] == status
    assert len(read(node, f"queues/{vhost}")) == 1


@pytest.mark.differs
def test_a_probe_for_rabbitmq_3_passes(node):
    assert read(node, "health/checks/node-is-mirror-sync-critical")["status"] == "ok"


def test_a_healthy_node_passes_its_checks(node):
    assert read(node, "aliveness-test/%2F") == {"status": "ok"}
    for check in [*CHECKS, f"port-listener/{node.port}"]:
        assert read(node, f"health/checks/{check}")["status"] == "ok"
    for check in ["port-listener/1", "protocol-listener/mqtt"]:
        status, answer = node.api(f"/api/health/checks/{check}")
        assert (status, answer["status"]) == (503, "failed")


@pytest.mark.slow
def test_checks_fail_as_nodes_go(new_cluster):
    cluster = new_cluster(3)
    with contextlib.closing(
        http.client.HTTPConnection(cluster.follower().host, cluster.follower().management_port)
    ) as idle:
        idle.request("GET", "/api/whoami")
        idle.getresponse().read()
        assert cluster.follower().stop() == 0
    assert "did not finish in time" not in cluster.log()
    leader, last = cluster.leader(), cluster.follower()
    for node in (leader, last):
        assert node.api("/api/health/checks/node-is-quorum-critical")[0] == 503
        assert read(node, "aliveness-test/%2F") == {"status": "ok"}
    wait_for(lambda: sorted(one["running"] for one in read(last, "nodes")) == [False, True, True])
    leader.kill()
    wait_for(lambda: last.api("/api/health/checks/virtual-hosts")[0] == 503)
    assert last.api("/api/aliveness-test/%2F")[0] == 503
    assert read(last, f"health/checks/port-listener/{last.port}")["status"] == "ok"


def test_a_full_disk_is_an_alarm(new_cluster):
    node = new_cluster(config=f"[limits]\ndisk_free_bytes_min = {1 << 40}").leader()
    wait_for(lambda: node.api("/api/health/checks/alarms")[0] == 503)
    for path in ["health/checks/local-alarms", "aliveness-test/%2F"]:
        assert "disk" in node.api(f"/api/{path}")[1]["reason"]
    assert read(node, "nodes?columns=disk_free_alarm,mem_alarm") == [{"disk_free_alarm": True, "mem_alarm": False}]
    # It stays open, since a close would wait for the publish.
    connection = node.connect()
    connection.channel().basic_publish("", "jobs", b"")
    wait_for(lambda: read(node, "connections?columns=state") == [{"state": "blocked"}], connection)


def test_a_certificate_that_will_expire_is_reported_over_https(new_cluster, tmp_path):
    maker = Cluster(tmp_path, 1)
    with contextlib.closing(maker):
        maker.cli("certificate", "create", "--nodes", maker.nodes[0].host)
    ca = tmp_path / "ticketrail-ca.pem"
    node = new_cluster(config=f"[tls]\ncertificate = '{tmp_path}/ticketrail-1.pem'\nca = '{ca}'").leader()
    context = ssl.create_default_context(cafile=ca)
    with contextlib.closing(http.client.HTTPSConnection(node.host, node.management_port, context=context)) as https:
        for within, expected in [("1/days", b'"ok"'), ("99/years", b"expires at")]:
            https.request("GET", f"/api/health/checks/certificate-expiration/{within}")
            assert expected in https.getresponse().read()


def test_a_user_sees_only_what_it_may_watch(new_cluster):
    cluster = new_cluster()
    node = cluster.leader()
    cluster.create_vhost("other")
    with cluster.client() as client:
        for queue in ["jobs", "salaries"]:
            client.create_queue(queue)
            client.publish(queue, b"")
    tokens = {name: cluster.cli("user", "create", name).stdout.strip() for name in ["ops", "keda"]}
    cluster.cli("user", "allow", "ops", "admin")
    cluster.cli("user", "allow", "keda", "watch", "jobs")
    assert names(read(node, "vhosts")) == ["/", "other"]
    cluster.cli("user", "delete", "anonymous", "--yes", env={"TICKETRAIL_TOKEN": tokens["ops"]})

    keda = ("keda", tokens["keda"])
    assert read(node, "whoami", *keda) == {"name": "keda", "tags": ["management"]}
    page = read(node, "queues?page=1", *keda)
    assert (names(page["items"]), page["total_count"]) == (["jobs"], 1)
    assert read(node, "vhosts?columns=name,messages", *keda) == [{"name": "/", "messages": 1}]
    assert read(node, "overview", *keda)["object_totals"] == {"queues": 1, "exchanges": 1, "consumers": 0}
    assert names(read(node, "exchanges", *keda)) == [""]
    assert read(node, "bindings?columns=destination", *keda) == [{"destination": "jobs"}]
    for path in ["queues/%2F/salaries", "queues/%2F/nothing", "queues/other", "vhosts/other", "aliveness-test/other"]:
        assert node.api(f"/api/{path}", *keda)[0] == 401, path
    for path in ["queues", "overview", "whoami", "health/checks/alarms"]:
        assert node.api(f"/api/{path}")[0] == 401
    assert node.api("/api/whoami", "keda", "wrong")[0] == 401

    with node.connect("/", "ops", tokens["ops"]) as connection:
        channel = connection.channel()
        channel.queue_declare("orders", durable=True, arguments={"x-queue-type": "quorum"})
        channel.basic_consume("orders", lambda *_: None)
        for path in ["connections", "channels", "consumers"]:
            assert (len(read(node, path, "ops", tokens["ops"])), read(node, path, *keda)) == (1, []), path
    cluster.cli("user", "allow", "keda", "watch", "orders", env={"TICKETRAIL_TOKEN": tokens["ops"]})
    policy = {"pattern": "^orders$", "definition": {"delivery-limit": 0}}
    for user, status in [("keda", 401), ("ops", 204)]:
        assert node.api("/api/policies/%2F/p", user, tokens[user], "PUT", policy)[0] == status
    # Any other change needs the setting.
    status, answer = node.api("/api/queues/%2F/orders", "ops", tokens["ops"], "DELETE")
    assert (status, "amqp.management_writes" in answer["reason"]) == (405, True)


def fields(value, path=""):
    """The values by their paths. The first item stands for a list."""
    if isinstance(value, list) and value:
        return fields(value[0], f"{path}[]")
    if isinstance(value, dict) and value and not path.endswith("cluster_state"):
        return {name: leaf for key, item in value.items() for name, leaf in fields(item, f"{path}.{key}").items()}
    return {path: value}


@pytest.mark.slow
@pytest.mark.differs
def test_the_fields_are_those_of_rabbitmq(node, rabbitmq, vhost, connect):
    rabbitmq.create_vhost(vhost)
    for server in (node, rabbitmq):
        fill(connect(server).channel())
    ours, theirs = fields(filled(node, vhost)), fields(filled(rabbitmq, vhost))
    same = [path for path in ours if not path.endswith((".rate", ".node", ".message_bytes"))]
    assert {path: ours[path] for path in same} == {path: theirs[path] for path in same}

    wait_for(lambda: "messages" in read(rabbitmq, f"vhosts/{vhost}"))
    wait_for(lambda: any("state" in one for one in read(rabbitmq, f"vhosts/{vhost}/connections")))
    wait_for(lambda: all(read(rabbitmq, path) for path in [f"consumers/{vhost}", f"vhosts/{vhost}/channels"]))
    paths = [
        f"queues/{vhost}",
        f"queues/{vhost}?page=1",
        f"vhosts/{vhost}",
        f"exchanges/{vhost}",
        f"bindings/{vhost}",
        f"consumers/{vhost}",
        f"vhosts/{vhost}/connections",
        f"vhosts/{vhost}/channels",
        "nodes",
        "overview",
        "feature-flags",
        "whoami",
        "queues/nowhere",
    ]
    for path in [*paths, "aliveness-test/%2F", *(f"health/checks/{check}" for check in [*CHECKS, "port-listener/1"])]:
        (status, ours), (expected, theirs) = node.api(f"/api/{path}"), rabbitmq.api(f"/api/{path}")
        ours, theirs = ({(name, type(value)) for name, value in fields(one).items()} for one in (ours, theirs))
        # Only RabbitMQ 3 has a queue's missing policies in lists, and repeats the protocol of a check.
        extra = {(name, kind) for name, kind in ours - theirs if not name.endswith(("policy", ".protocol"))}
        assert (status, extra) == (expected, set()), path


@pytest.mark.differs
def test_a_filter_that_repeats_too_much_is_refused(node, vhost):
    path = f"queues/{vhost}?page=1&use_regex=true&name="
    calls = r"(((?=.)){99})(\g<1>{99})\g<3>{99}x"
    for pattern in ["((?=.)){99999999999999}x", "((?=.)){99999999999999,}x", "((((?=.)){99}){99}){99}x", calls]:
        status, answer = node.api(f"/api/{path}{quote(pattern)}")
        assert status == 400, pattern
        assert "repeats too much" in answer["reason"]
    assert read(node, path + quote(r"^(?!amq\.)([a-z]+\.)*[0-9a-f]{32}$"))["items"] == []
