"""To its operator, several shards are one cluster: on the command line, in the console and in the metrics."""

import contextlib
import json
import os
import re
import subprocess
import urllib.error
import urllib.parse
import urllib.request

import grpc
import pytest
import ticketrail
from adapters import new_name
from support import PATIENCE_S, wait_for
from support.cluster import Cluster, program
from support.relay import Relay
from support.shards import added, new_shard
from ticketrail.v1.consumer_service_pb2_grpc import ConsumerServiceStub

SHARDS = {"default": "main", "clicks": "events"}
CONSOLE = "console.listen = '127.0.0.1:0'"


@pytest.fixture(scope="module")
def main(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("main"), 1, CONSOLE) as main:
        yield main


@pytest.fixture(scope="module", autouse=True)
def events(main):
    """The other shard. Each shard has a node 1, and a namespace with a message in the queue `jobs`."""
    with added(new_shard(main, "events"), main.cli) as shard:
        main.cli("namespace", "create", "clicks", "--shard=events")
        for namespace in SHARDS:
            main.cli("queue", "create", "jobs", namespace=namespace)
            main.cli("publish", "jobs", "one", namespace=namespace)
        yield shard


@contextlib.contextmanager
def away(shard, trouble="kill"):
    (node,) = shard.nodes
    getattr(node, trouble)()
    try:
        yield
    finally:
        node.kill()
        node.start()


def objects(cluster, *arguments, **options):
    return [json.loads(line) for line in cluster.cli("--output=json", *arguments, **options).stdout.splitlines()]


def api(main, path, body=None, **query):
    address = re.findall(r"the console is there.*?(http://[\d.:]+)", main.nodes[0].log())[-1]
    data = body and json.dumps(body).encode()
    url = f"{address}/api/{path}?{urllib.parse.urlencode(query)}"
    request = urllib.request.Request(url, data, {"Content-Type": "application/json"})
    return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=PATIENCE_S)


def answer(main, path, body=None, **query):
    with api(main, path, body, **query) as response:
        return json.load(response)


def look(main):
    """What the console's pages get first."""
    with api(main, "live") as stream:
        return next(json.loads(line[5:]) for line in stream if line.startswith(b"data:"))


def ready(seen):
    return {it["namespace"]: it["ready"] for it in seen["queues"] if it["name"] == "jobs"}


def test_the_audit_log_has_the_entries_of_all_shards_by_time(main, events):
    prefix = new_name("audited")
    created = [(f"{prefix}-{number}", namespace) for number, namespace in enumerate([*SHARDS] * 2)]
    for name, namespace in created:
        main.cli("queue", "create", name, namespace=namespace)
    expected = [(name, SHARDS[namespace]) for name, namespace in created]
    for cluster, limit in (main, 4), (events, 3), (main, 1):
        entries = objects(cluster, "audit", f"--on={prefix}*", f"--limit={limit}")
        assert [(it["name"], it["shard"]) for it in entries] == expected[-limit:]
    page = answer(main, "audit", name=f"{prefix}*")
    assert [(it["name"], it["shard"]) for it in page["entries"]] == expected[::-1]


def test_a_follower_of_the_audit_log_gets_each_new_entry_once(main):
    prefix = new_name("followed")
    for namespace in reversed(SHARDS):
        main.cli("queue", "create", f"{prefix}-old", namespace=namespace)
    command = [program(), f"--endpoints={main.endpoints}", "--output=json", "audit", "-fn1", f"--on={prefix}*"]
    command = ["timeout", str(PATIENCE_S), *command]
    with subprocess.Popen(command, stdout=subprocess.PIPE, env={"PATH": os.environ["PATH"]}) as follower:
        try:
            entries = ((it["name"], it["shard"]) for it in map(json.loads, follower.stdout))
            assert next(entries) == (f"{prefix}-old", "main")
            for namespace, shard in SHARDS.items():
                main.cli("queue", "create", f"{prefix}-new", namespace=namespace)
                assert next(entries) == (f"{prefix}-new", shard)
        finally:
            follower.terminate()


def test_each_node_shows_all_shards(main, events):
    nodes = [("main", main.nodes[0].endpoint), ("events", events.nodes[0].endpoint)]
    for cluster in main, events:
        (status,) = objects(cluster, "cluster", "status")
        assert [(it["shard"], node["client_address"]) for it in status["shards"] for node in it["nodes"]] == nodes
        assert [it["shard"] for it in objects(cluster, "health") if "shard" in it] == ["main", "events"]
        assert {it["shard"] for it in objects(cluster, "cluster", "clients")} == {"main", "events"}
        assert {it["shard"] for it in objects(cluster, "cluster", "caps")} == {"main", "events"}
        assert {it["name"]: it["shard"] for it in objects(cluster, "namespace", "list")} == SHARDS
    (top,) = objects(main, "top", "--once", "--interval=200ms", "--filter=jobs", namespace="clicks")
    assert [(it["shard"], it["client_address"]) for it in top["nodes"]] == nodes
    assert [(it["ready"], it["receivers"]) for it in top["queues"]] == [(1, 0)]
    assert objects(main, "namespace", "show", "clicks")[0]["shard"] == "events"
    assert main.nodes[0].metric('shard_info{shard="main"}') == events.nodes[0].metric('shard_info{shard="events"}') == 1


def test_a_search_covers_the_namespaces_of_all_shards(main, events):
    for entry in main, events:
        found = objects(entry, "message", "search", "one", "--all-namespaces")
        assert [it["namespace"] for it in found] == list(SHARDS)


def test_the_consumers_of_all_namespaces_are_those_of_all_shards(main, events):
    def listed(entry):
        with grpc.insecure_channel(entry.nodes[0].endpoint) as channel:
            request = ticketrail.ListConsumersRequest(all_namespaces=True)
            answer = ConsumerServiceStub(channel).ListConsumers(request, timeout=PATIENCE_S)
        return {it.namespace for it in answer.queues if it.queue == "idle"}, answer.truncated

    with grpc.insecure_channel(main.nodes[0].endpoint) as channel:
        for namespace in SHARDS:
            main.cli("queue", "create", "idle", namespace=namespace)
            request = ticketrail.ReceiveRequest(namespace=namespace, queue="idle")
            ConsumerServiceStub(channel).Receive(request, timeout=PATIENCE_S)
    assert listed(main) == listed(events) == (set(SHARDS), False)
    with away(events):
        assert listed(main) == ({"default"}, True)
    for namespace in SHARDS:
        main.cli("queue", "delete", "idle", "--force", "--yes", namespace=namespace)


def test_a_list_of_consumers_names_no_node_of_another_shard(main):
    with added(new_shard(main, "trio", nodes=3), main.cli) as trio, grpc.insecure_channel(main.endpoints) as channel:

        def listed():
            request = ticketrail.ListConsumersRequest(all_namespaces=True)
            return ConsumerServiceStub(channel).ListConsumers(request, timeout=PATIENCE_S)

        wait_for(lambda: not listed().truncated)
        trio.follower().kill()
        answer = listed()
        main.cli("shard", "remove", "trio")
    assert (answer.unanswered_node_ids, answer.truncated) == ([], True)


def test_the_nodes_of_all_shards_get_certificates(main, events, tmp_path):
    made = objects(main, "certificate", "create", f"--to={tmp_path}")
    assert [(it["shard"], it["node_id"]) for it in made] == [("main", 1), ("events", 1)]
    assert {"ticketrail-1.pem", "ticketrail-events-1.pem"} <= set(os.listdir(tmp_path))
    with away(events):
        refused = main.cli("--timeout=2s", "certificate", "create", f"--to={tmp_path / 'part'}", check=False)
    assert "shard `events`" in refused.stderr
    assert not (tmp_path / "part").exists()


def test_a_command_about_a_node_needs_its_shard(main):
    for verb in "remove", "promote", "demote", "transfer", "can-stop":
        refused = main.cli("cluster", verb, 1, check=False)
        assert (refused.returncode, "--shard" in refused.stderr) == (2, True)
    assert "not found" in main.cli("cluster", "--shard=other", "remove", 1, check=False).stderr
    with pytest.raises(urllib.error.HTTPError, match="400"):
        answer(main, "leader", {"node": 1})

    with added(new_shard(main, "pair", nodes=2), main.cli) as pair:
        follower = pair.follower()
        main.cli("cluster", "--shard=pair", "transfer", follower.id)
        assert pair.leader() is follower
        assert "its members are 1, 2" in main.cli("cluster", "--shard=pair", "remove", 3, check=False).stderr
        main.cli("shard", "remove", "pair")


@pytest.fixture
def bystander(main):
    """The address of a client of `main`."""
    with Relay(main.nodes[0].grpc_port) as relay, grpc.insecure_channel(f"127.0.0.1:{relay.port}") as channel:
        request = ticketrail.ListConsumersRequest(all_namespaces=True)
        ConsumerServiceStub(channel).ListConsumers(request, timeout=PATIENCE_S)
        yield relay.links[0].address


def test_a_command_follows_no_address_of_a_member_to_another_cluster(main, bystander, tmp_path):
    remote = Cluster(tmp_path, 2)
    hidden, entry = remote.nodes
    for node in remote.nodes:
        node.flags[-1] = f"--bootstrap=1={hidden.peer}@{main.endpoints},2={entry.peer}@{entry.endpoint}"
    hidden.flags.append(f"--advertise={main.endpoints}")
    with remote:
        done = remote.cli(f"--endpoints={entry.endpoint}", "cluster", "disconnect", bystander, check=False)
    assert "node 1 could not be asked" in done.stderr, done


def test_a_command_for_a_shard_follows_no_address_to_another_cluster(main, bystander, tmp_path):
    remote = Cluster(tmp_path, 1)
    (node,) = remote.nodes
    # Seen from here, the address that it advertises is that of `main`.
    node.flags[-1:] = f"--bootstrap=1={node.peer}@{main.endpoints}", f"--advertise={main.endpoints}"
    with remote, added(new_shard(remote, "entry", config=CONSOLE), remote.cli) as entry:
        (status,) = objects(entry, "cluster", "--shard=main", "status")
        assert status["cluster_id"] == node.view().cluster_id.hex()
        assert bystander not in [it["address"] for it in answer(entry, "connections")["connections"]]
        assert answer(entry, "connections/close", {"shard": "main", "node": 1, "address": bystander}) == {"closed": 0}
        assert entry.cli("cluster", "disconnect", bystander, check=False).returncode != 0


@pytest.mark.parametrize("trouble", ["kill", "freeze"])
def test_the_console_goes_on_without_a_shard(main, events, trouble):
    wait_for(lambda: (seen := look(main)) and "unavailable_namespaces" not in seen["cluster"] and len(ready(seen)) == 2)
    before = ready(look(main))
    with away(events, trouble):
        wait_for(lambda: "Shard events" in json.dumps(look(main)["needs"]))
        main.cli("publish", "jobs", "more")
        wait_for(lambda: ready(look(main)) == before | {"default": before["default"] + 1})
        cluster = look(main)["cluster"]
        assert (cluster["error"], cluster["unavailable_namespaces"]) == (None, ["clicks"])
        assert [it["up"] for it in cluster["nodes"] if it["shard"] in SHARDS.values()] == [True, False]


def test_a_shard_that_does_not_answer_is_named(main, events, pool):
    with away(events):
        page = pool.submit(answer, main, "audit")
        refusals = pool.submit(main.cli, "audit", "--refused")
        commands = ["audit"], ["health"], ["cluster", "clients"], ["cluster", "caps"]
        failing = [pool.submit(main.cli, *it, check=False) for it in commands]
        assert "shard events   no node answers" in main.cli("cluster", "status").stdout
        available = {it["name"]: it["available"] for it in objects(main, "namespace", "list")}
        assert available == {"default": True, "clicks": False}
        for done in (it.result() for it in failing):
            assert (done.returncode, "shard `events`" in done.stderr, done.stdout != "") == (3, True, True), done
        assert page.result()["silent_shards"] == ["events"]
        assert "of shard events did not answer" in refusals.result().stderr
        main.cli("health", "--endpoints-only")
        main.cli(f"--endpoints=unix:{main.nodes[0].data}/admin.sock", "health")
