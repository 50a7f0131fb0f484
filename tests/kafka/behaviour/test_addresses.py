"""The brokers that a client is told, and what the log says if it cannot reach them."""

import contextlib
import itertools
import select
import signal
import socket
import socketserver
import threading

import pytest
from batches import Record, batch
from raw import Client, ok
from rdkafka import consume, consumer, kcat, produce, producer
from support import Cluster, wait_for
from support.process import HOST

STRANDED = "keeps asking for brokers"
ASKED_ONCE = "has asked for brokers"


class Balancer(socketserver.ThreadingTCPServer):
    """Gives each connection to the next node."""

    daemon_threads = True

    def __init__(self):
        super().__init__((HOST, 0), socketserver.BaseRequestHandler)
        self.kafka_address = f"{HOST}:{self.server_address[1]}"
        self.nodes, self.used = iter(()), set()

    def finish_request(self, client, _):
        node = next(self.nodes)
        self.used.add(node.id)
        with socket.create_connection((HOST, node.kafka_port)) as server, contextlib.suppress(ConnectionError):
            other = {client: server, server: client}
            while True:
                for ready in select.select(list(other), [], [])[0]:
                    if not (data := ready.recv(1 << 16)):
                        return
                    other[ready].sendall(data)


@pytest.fixture
def balancer():
    with Balancer() as balancer:
        threading.Thread(target=balancer.serve_forever, args=[0.02]).start()
        yield balancer
        balancer.shutdown()


def told(node, client_id="raw"):
    """The addresses by broker id, or None if the node closes the connection."""
    with contextlib.suppress(ConnectionError), Client(node, client_id) as raw:
        return {one.node_id: f"{one.host}:{one.port}" for one in raw.call("Metadata", topics=[]).brokers}


def wait_until_listed(*nodes):
    expected = {node.id: node.kafka_address for node in nodes}
    wait_for(lambda: all(told(node) == expected for node in nodes), within=10)


def groups(raw):
    return [one.group_id for one in ok(raw.call("ListGroups")).groups]


def round_trip(server, topic, group, settings):
    produce(producer(server, settings), topic, [Record(b"a"), Record(b"b")], partition=0)
    with consumer(server, group, settings) as member:
        member.subscribe([topic])
        assert [message.value() for message in consume(member, 2)] == [b"a", b"b"]
        member.commit(asynchronous=False)


def test_the_port_is_closed_by_default(new_cluster):
    listening = [line for line in new_cluster(kafka=False).log().splitlines() if "listening" in line]
    assert listening and not any("kafka" in line for line in listening)


def test_all_nodes_name_one_leader_and_one_of_them_lists_a_group(cluster, connect, topic, group):
    wait_until_listed(*cluster.nodes)
    clients = [connect(node) for node in cluster.nodes]
    assert len({partition.leader_id for raw in clients for partition in ok(raw.describe(topic)).partitions}) == 1
    ok(clients[0].commit(group, topic, 0))
    assert sum(groups(raw).count(group) for raw in clients) == 1


def test_a_client_id_names_the_address_of_a_port_forward(node, balancer, topic, group):
    balancer.nodes = itertools.repeat(node)
    client_id = f"billing,tr_address={balancer.kafka_address}-consumer-1"
    assert told(node, client_id) == {0: balancer.kafka_address}
    round_trip(balancer, topic, group, {"client.id": client_id})


def test_a_malformed_address_in_a_client_id_is_refused_and_logged(node):
    assert told(node, "tr_address=no-port") is None
    wait_for(lambda: "tr_address=no-port" in node.log())


def test_one_address_serves_for_all_nodes(new_cluster, balancer, connect, name, group):
    cluster = new_cluster(3, kafka={"shared_address": balancer.kafka_address})
    balancer.nodes = itertools.cycle(cluster.nodes)
    round_trip(balancer, name, group, {"enable.idempotence": True})
    assert balancer.used == {1, 2, 3}
    for node in cluster.nodes:
        assert told(node) == {0: balancer.kafka_address}
        assert groups(connect(node)) == [group]


def test_a_node_that_is_down_is_a_replica_out_of_sync(new_cluster, connect, name):
    cluster = new_cluster(3)
    kept, lost = cluster.leader(), cluster.follower()
    others = sorted(node.id for node in cluster.nodes if node is not lost)
    connect(kept).create(name)

    def replicas(client_id="raw"):
        with contextlib.suppress(ConnectionError), Client(kept, client_id) as raw:
            (one,) = ok(raw.describe(name)).partitions
            assert one.replica_nodes[0] == one.leader_id
            return sorted(one.replica_nodes), sorted(one.isr_nodes), list(one.offline_replicas)

    single = f"tr_address={kept.kafka_address}"
    lost.kill()
    wait_for(lambda: replicas() == ([1, 2, 3], others, [lost.id]))
    wait_for(lambda: replicas(single) == ([0, lost.id], [0], [lost.id]))
    lost.start()
    wait_for(lambda: replicas() == ([1, 2, 3], [1, 2, 3], []))
    wait_for(lambda: replicas(single) == ([0], [0], []))


@pytest.mark.slow
def test_only_nodes_that_serve_are_listed(new_cluster):
    cluster = new_cluster(3)
    wait_until_listed(*cluster.nodes)
    lost = cluster.leader()
    first, second = (node for node in cluster.nodes if node is not lost)
    lost.kill()
    wait_until_listed(first, second)
    lost.start()
    wait_until_listed(*cluster.nodes)

    lost.freeze()
    wait_until_listed(first, second)
    lost.process.send_signal(signal.SIGCONT)
    wait_until_listed(*cluster.nodes)

    lost.config = ""
    lost.restart()
    wait_until_listed(first, second)

    # A node that is cut off must not make its clients forget the others.
    lost.kill()
    second.kill()
    wait_for(lambda: told(first) is None, within=10)


@pytest.mark.slow
def test_the_log_names_the_setting_only_for_a_client_that_arrives_nowhere(tmp_path, connect, name):
    cluster = Cluster(tmp_path, kafka=True)
    closed = [f"{HOST}:{node.reserve_port()}" for node in cluster.nodes]
    for node, address in zip(cluster.nodes, closed, strict=True):
        node.flags.append(f"--kafka-advertise={address}")
    with cluster:
        first, second, third = cluster.nodes
        # This client asks the second node, and works on the third.
        client_id = f"tr_address={third.kafka_address}"
        at_work = connect(third, client_id=client_id)
        ok(at_work.produce(at_work.create(name), batch([b"a"])))
        working = connect(second, client_id=client_id)

        def others_ask():
            ok(working.describe(name))
            kcat(second, "-L", "-X", f"client.id=tr_address=localhost:{second.kafka_port}")

        others_ask()
        # kafka-python and aiokafka ask only once.
        wait_for(lambda: told(third))
        stranded = producer(first, {"client.id": "billing"})
        stranded.produce(name, b"a")
        wait_for(lambda: others_ask() or STRANDED in first.log())
        (line,) = (line for line in first.log().splitlines() if STRANDED in line)
        assert all(word in line for word in ["billing", "`kafka.advertise`", "`kafka.shared_address`", *closed])
        wait_for(lambda: others_ask() or ASKED_ONCE in third.log())
        second.stop()
        assert STRANDED not in second.log() and ASKED_ONCE not in second.log()
