"""Any node serves any namespace on every protocol, with one set of users."""

import base64
import contextlib
import json
import os
import signal
import subprocess
from pathlib import Path
from types import SimpleNamespace

import grpc
import pytest
import ticketrail
from adapters import Access, new_name
from adapters.amqp import Amqp
from adapters.amqp1 import Amqp1
from adapters.client import WAIT_S
from adapters.grpc import Grpc
from adapters.mqtt import Mqtt
from adapters.openwire import OpenWire
from adapters.redis import Redis
from adapters.servicebus import ServiceBus
from adapters.stomp import Stomp
from confluent_kafka.admin import AdminClient
from providers import Provider
from single_sign_on import SignOnSite
from steps import messages, new_user, refused, remaining, round_trip, wait_in_receive
from support import PATIENCE_S, wait_for
from support.cluster import program
from support.fixtures import ports
from support.shards import added, new_shard
from test_home import queues, resident
from ticketrail.v1.topology_service_pb2_grpc import TopologyServiceStub


@pytest.fixture(scope="module")
def site(tmp_path_factory, pytestconfig):
    with Provider() as provider, SignOnSite(tmp_path_factory.mktemp("main"), provider, **ports(pytestconfig)) as site:
        yield site


@pytest.fixture(scope="module")
def events(site, pytestconfig):
    """The node of the other shard."""
    config = f"users.oidc_file = '{site.file}'\n{site.tls_settings}"
    with added(new_shard(site.cluster, "events", config=config, **ports(pytestconfig)), site.cli) as shard:
        (node,) = shard.nodes
        node.metrics_token = site.node.metrics_token
        yield node


@pytest.fixture
def clicks(site, events):
    """A namespace of that shard."""
    site.cli("namespace", "create", name := new_name("clicks"), "--shard", "events")
    return name


@pytest.fixture
def admin(site):
    return Access(site.node, ca=site.ca, user="ops", token=site.env["TICKETRAIL_TOKEN"])


@pytest.fixture
def user(site, events):
    """It works in `default`, through the node of the other shard."""
    return new_user(site)._replace(node=events)


def test_a_client_reaches_main_through_another_shard(protocol, site, events, user):
    before = messages(site.node, protocol, "stored")
    queue = protocol.create(user)
    with protocol(user, queue) as client:
        client.publish("x" * 300_000)
        assert client.take() == "x" * 300_000
        client.finish()
    assert messages(site.node, protocol, "stored") > before
    assert messages(events, protocol, "stored") == 0


def test_a_client_reaches_its_home_through_main(protocol, site, clicks):
    if protocol in (Grpc, Amqp):
        pytest.skip("it names its namespace, as the command line does here")
    user = resident(site, clicks)
    round_trip(protocol, user)
    assert queues(site, clicks) != []


def test_a_relayed_client_has_only_its_permissions(protocol, site, user):
    queue = protocol.create(user)
    with protocol(user, queue) as client:
        client.publish("allowed")
        site.cli("user", "disallow", user.user, "publish")
        with refused(protocol, protocol.without_right):
            client.publish("late")
    assert remaining(protocol, user, queue) == ["allowed"]


def test_a_revocation_on_main_ends_a_waiting_worker_of_another_shard(site, events, clicks, pool):
    user = resident(site, clicks)
    with Redis(user, Redis.create(user)) as worker:
        worker.node = events
        call = wait_in_receive(worker, pool)
        site.cli("user", "disable", user.user)
        wait_for(call.done, within=WAIT_S / 4)
        with refused(Redis):
            call.result()


def test_the_owner_sees_the_address_of_the_client_and_its_limit_on_connections(site, user):
    site.cli("user", "update", user.user, "--max-connections=1")
    with Amqp(user, new_name(user.user)):
        listed = [json.loads(line) for line in site.cli("--output=json", "cluster", "clients").splitlines()]
        (client,) = (it for it in listed if it["user"] == user.user)
        assert (client["protocol"], client["encrypted"]) == ("amqp", True)
        with refused(Amqp, "connection"):
            Amqp(user._replace(node=site.node), "other").close()


def test_a_login_that_only_the_owner_refuses_ends_with_its_reason(site, events, pool):
    def check(protocol):
        user = new_user(site)
        site.cli("user", "update", user.user, "--max-connections=1")
        with Amqp(user, ""), refused(protocol, "has reached its limit of connections"):
            protocol.create(user._replace(node=events))

    # Each waits some seconds for a free place.
    list(pool.map(check, [Amqp, Amqp1, OpenWire, Redis]))


def test_scram_logs_in_through_a_relay(site, user):
    login = {"sasl.mechanism": "SCRAM-SHA-256", "sasl.username": user.user, "sasl.password": user.token}
    admin = AdminClient(site.librdkafka() | login | {"bootstrap.servers": user.node.kafka_address})
    brokers = admin.list_topics(timeout=PATIENCE_S).brokers.values()
    assert [it.port for it in brokers] == [site.node.kafka_port]


def test_the_first_single_sign_on_at_another_shard_creates_the_user_on_main(site, events):
    user = site.access()._replace(node=events)
    round_trip(Mqtt, user)
    assert user.user in site.cli("user", "list")


def test_a_receipt_alone_finds_its_shard(site, clicks, admin):
    def cli(*arguments):
        return site.cli(*arguments, namespace=clicks)

    cli("queue", "create", "jobs")
    cli("publish", "jobs", "one")
    delivery = json.loads(cli("--output=json", "receive", "jobs"))
    assert int(delivery["message_id"]) >> 48 == 1
    with Grpc(admin, "") as client:
        client.delivery = SimpleNamespace(receipt=base64.urlsafe_b64decode(delivery["receipt"] + "=="))
        client.finish()
    assert json.loads(cli("--output=json", "queue", "show", "jobs"))["stats"]["in_flight"] == 0


def test_streams_of_our_library_are_relayed(site, clicks):
    site.cli("queue", "create", "jobs", namespace=clicks)
    lines = "".join(f"{number}\n" for number in range(500))
    site.cli("publish", "jobs", "--lines", namespace=clicks, input=lines)
    assert site.cli("consume", "jobs", "--count=500", namespace=clicks).split()[1::2] == lines.split()


def test_each_node_lists_the_namespaces_of_all_with_their_labels(site, events, clicks):
    site.cli("namespace", "label", clicks, "team=growth")
    site.cli("namespace", "label", "default", "team=platform")
    for node in site.node, events:
        listed = site.cli("--endpoints", node.endpoint, "--output=json", "namespace", "list").splitlines()
        labels = {it["name"]: it["labels"] for it in map(json.loads, listed)}
        assert (labels[clicks], labels["default"]) == ({"team": "growth"}, {"team": "platform"})


def test_redis_takes_its_login_along_to_a_second_shard(site, clicks, user):
    site.cli("namespace", "create", "db3", "--shard", "events")
    site.cli("user", "allow", user.user, "configure,publish", "allowed", "--namespace=db3")
    with Redis(user, user.user) as client, contextlib.closing(client.redis.client()) as one:
        assert one.llen(user.user) == 0
        one.select(3)
        assert one.rpush("allowed", "a") == 1
        with refused(Redis, Redis.without_right):
            one.rpush("forbidden", "a")


def test_a_link_of_service_bus_is_refused_once_its_token_has_a_home_in_another_shard(site, clicks):
    first, second = new_user(site), resident(site, clicks)
    with ServiceBus(first, ServiceBus.create(first)) as client:
        client.publish("on main")
        client.access, link = second, client.sender._handler
        link._cbs_authenticator.update_token()
        with refused(ServiceBus):
            wait_for(lambda: client.publish("still on main"))
    # The SDK drops the text.
    assert "in another shard than this connection" in site.node.log()


@pytest.fixture
def main(new_cluster):
    return new_cluster()


def refusal(cluster, *arguments, **options):
    done = cluster.cli(*arguments, check=False, **options)
    assert done.returncode != 0, done.stdout
    return done.stderr


def outage(cluster, *arguments, **options):
    """A refusal that the client retries until its timeout. A node may take 2 s for each."""
    return refusal(cluster, "--timeout=6s", *arguments, **options)


def test_a_shard_is_added_used_and_removed(main):
    with added(new_shard(main, "events"), main.cli) as shard:
        (node,) = shard.nodes
        assert "exists already" in main.cli("shard", "create", "events", "--peer", node.peer).stdout
        assert "--shard jobs" in refusal(main, "shard", "create", "jobs", "--peer", node.peer)
        assert "created" in shard.cli("namespace", "create", "clicks", "--shard=events").stdout
        assert "cannot move" in refusal(main, "namespace", "create", "clicks", "--shard=main")
        assert "`clicks`" in refusal(main, "shard", "remove", "events")
        assert "needs no attaching" in refusal(main, "shard", "create", "main", "--peer", main.nodes[0].peer)
        assert "cannot be removed" in refusal(main, "shard", "remove", "main")
        listed = map(json.loads, shard.cli("--output=json", "shard", "list").stdout.splitlines())
        assert {it["name"]: it["namespaces"] for it in listed} == {"main": ["default"], "events": ["clicks"]}

        main.cli("namespace", "delete", "clicks")
        main.cli("namespace", "create", "clicks")
        main.cli("shard", "remove", "events")
        wait_for(lambda: not node.is_running())
        assert "was removed" in node.log()
    main.cli("backup", "--to", main.folder / "whole")


def test_a_shard_serves_nobody_before_a_cluster_has_it(main):
    with contextlib.closing(new_shard(main, "events")) as shard:
        shard.nodes[0].launch()
        wait_for(lambda: "shard create" in outage(shard, "queue", "create", "jobs"))


@pytest.mark.parametrize("trouble", ["kill", "freeze"])
def test_a_shard_that_is_away_affects_only_its_namespaces(main, trouble):
    with added(new_shard(main, "events"), main.cli) as shard:
        (node,) = shard.nodes
        main.cli("namespace", "create", "clicks", "--shard=events")
        for namespace in "clicks", "default":
            main.cli("queue", "create", "jobs", namespace=namespace)
            main.cli("publish", "jobs", namespace, namespace=namespace)
        getattr(node, trouble)()
        # That is shorter than a relay waits for a frozen node.
        publish = ("--timeout=1s", "publish", "jobs", "lost")
        wait_for(lambda: "shard `events`" in refusal(main, *publish, namespace="clicks"))
        assert "default" in main.cli("receive", "jobs", "--ack").stdout
        assert "clicks" in main.cli("namespace", "list").stdout
        node.kill()
        node.start()
        assert "clicks" in main.cli("receive", "jobs", "--ack", namespace="clicks").stdout


def test_without_main_a_shard_goes_on_only_if_there_are_no_users(main):
    with added(new_shard(main, "events"), main.cli) as shard:
        main.cli("namespace", "create", "clicks", "--shard=events")
        main.cli("queue", "create", "jobs", namespace="clicks")
        (first,) = main.nodes
        first.kill()
        shard.cli("publish", "jobs", "one", namespace="clicks")
        first.start()
        token = main.cli("user", "create", "ops").stdout.strip()
        # Only a login shows that the shard has copied the user.
        shard.cli("whoami", env={"TICKETRAIL_TOKEN": token})
        first.kill()
        publish = ("--timeout=2s", "publish", "jobs", "two")
        wait_for(lambda: shard.cli(*publish, namespace="clicks", check=False).returncode != 0)
        first.start()
        shard.cli("publish", "jobs", "three", namespace="clicks")


def test_nodes_that_have_lost_all_disks_do_not_take_the_place_of_their_shard(main):
    with added(new_shard(main, "events"), main.cli) as shard:
        (node,) = shard.nodes
        main.cli("namespace", "create", "clicks", "--shard=events")
        node.kill()
        node.data.rename(node.folder / "lost")
        node.launch()
        wait_for(lambda: "other disks" in refusal(main, "shard", "create", "events", "--peer", node.peer))
        assert "shard `events`" in outage(main, "queue", "create", "jobs", namespace="clicks")


def test_a_relay_follows_the_leader_and_the_members_of_a_shard(main):
    with added(new_shard(main, "events", nodes=3), main.cli) as shard:
        main.cli("namespace", "create", "clicks", "--shard=events")
        with main.client("clicks") as client:
            client.create_queue("jobs")
            for number in range(3):
                (leader := shard.leader()).kill()
                client.publish("jobs", str(number))
                leader.start()
        assert main.cli("consume", "jobs", "--count=3", namespace="clicks").stdout.split()[1::2] == ["0", "1", "2"]
        gone = shard.follower()
        main.cli("cluster", "--shard=events", "remove", gone.id)
        wait_for(lambda: gone.endpoint not in main.cli("shard", "list").stdout)


def test_a_relay_that_stops_lets_its_consumer_go_on_at_another_node(new_cluster):
    main = new_cluster(3)
    with added(new_shard(main, "events"), main.cli) as shard:
        main.cli("namespace", "create", "clicks", "--shard=events")
        main.cli("queue", "create", "jobs", namespace="clicks")
        command = [program(), f"--endpoints={main.endpoints}", "--namespace=clicks", "consume", "jobs", "--count=3"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env={"PATH": os.environ["PATH"]}) as worker:
            try:
                for number, node in enumerate(main.nodes):
                    wait_for(lambda: shard.nodes[0].metric('bound_used{bound="consumers"}') > 0)
                    assert node.stop() == 0
                    node.start()
                    shard.cli("publish", "jobs", number, namespace="clicks")
                assert worker.communicate(timeout=PATIENCE_S)[0].split()[1::2] == ["0", "1", "2"]
            finally:
                worker.kill()
    assert "did not finish in time" not in main.log()


def test_a_main_that_has_lost_its_disk_stops_no_shard(main):
    with added(new_shard(main, "events"), main.cli) as shard:
        (first,), (node,) = main.nodes, shard.nodes
        first.kill()
        first.data.rename(first.folder / "lost")
        wait_for(lambda: "cannot follow the shard `main`" in node.log())
        first.start()
        wait_for(lambda: "lost their disks" in node.log() or not node.is_running())
        assert node.is_running()


def test_nodes_with_data_do_not_become_a_shard(main, new_cluster):
    used = new_cluster()
    used.cli("queue", "create", "jobs")
    (node,) = used.nodes
    node.kill()
    node.flags.append("--shard=events")
    node.launch()
    wait_for(lambda: "have served clients" in refusal(main, "shard", "create", "events", "--peer", node.peer))
    assert "events" not in main.cli("shard", "list").stdout


def test_a_lagging_node_of_the_former_owner_does_not_deny_a_namespace(main):
    with added(new_shard(main, "events", nodes=3), main.cli) as shard:
        main.cli("namespace", "create", "clicks", "--shard=events")
        lagging, leader = shard.follower(), shard.leader()
        with grpc.insecure_channel(lagging.endpoint) as channel:
            topology = TopologyServiceStub(channel)
            topology.GetNamespace(ticketrail.GetNamespaceRequest(name="clicks"), timeout=PATIENCE_S)
            lagging.freeze()
            shard.cli("--endpoints", leader.endpoint, "namespace", "delete", "clicks")
            main.cli("namespace", "create", "clicks", "--shard=main")
            main.cli("queue", "create", "jobs", namespace="clicks")
            request = ticketrail.GetQueueRequest(namespace="clicks", name="jobs")
            call = topology.GetQueue.future(request, timeout=PATIENCE_S)
            lagging.process.send_signal(signal.SIGCONT)
            assert call.code() != grpc.StatusCode.NOT_FOUND, call.details()


def test_a_node_that_has_yet_to_learn_of_the_shards_does_not_deny_their_queues(new_cluster, pool):
    main = new_cluster(nodes=3)
    (behind := main.follower()).kill()
    others = [node for node in main.nodes if node is not behind]
    with added(new_shard(main, "events"), main.cli):
        main.cli("namespace", "create", "clicks", "--shard=events")
        main.cli("queue", "create", "jobs", namespace="clicks")
        for node in others:
            node.freeze()
        behind.launch()
        with grpc.insecure_channel(behind.endpoint, [("grpc.max_reconnect_backoff_ms", 100)]) as channel:
            grpc.channel_ready_future(channel).result(PATIENCE_S)
            get_queue, request = TopologyServiceStub(channel).GetQueue, {"namespace": "clicks", "name": "jobs"}

            def ask():
                return get_queue.future(ticketrail.GetQueueRequest(**request), timeout=PATIENCE_S)

            early, stomp = ask(), pool.submit(Stomp, Access(behind), "jobs")
            wait_for(lambda: stomp.done() or behind.metric('client_connections{protocol="stomp"}'))
            for node in others:
                node.process.send_signal(signal.SIGCONT)
            assert early.code() in (grpc.StatusCode.OK, grpc.StatusCode.UNAVAILABLE), early.details()
            wait_for(lambda: ask().code() == grpc.StatusCode.OK)
            assert "operator" not in repr(stomp.exception())


def test_a_relay_opens_few_tunnels_to_a_node_at_a_time(new_cluster):
    main = new_cluster()
    with added(new_shard(main, "events"), main.cli) as events, contextlib.ExitStack() as opened:
        (owner,) = events.nodes
        main.cli("namespace", "create", "clicks", "--shard=events")
        own_connection, request = [("grpc.use_local_subchannel_pool", 1)], {"namespace": "clicks", "name": "jobs"}
        channels = [opened.enter_context(grpc.insecure_channel(main.endpoints, own_connection)) for _ in range(100)]
        owner.freeze()
        opened.callback(owner.process.send_signal, signal.SIGCONT)
        stubs, counts = map(TopologyServiceStub, channels), []
        calls = [stub.GetQueue.future(ticketrail.GetQueueRequest(**request), timeout=PATIENCE_S) for stub in stubs]

        def are_refused():
            established = f":{int(owner.peer.rpartition(':')[2]):04X} 01 "
            counts.append(Path("/proc/net/tcp").read_text().count(established))
            return all(call.done() for call in calls)

        wait_for(are_refused)
        assert {call.code() for call in calls} == {grpc.StatusCode.UNAVAILABLE}
        assert 16 <= max(counts) < 50
