"""The PROXY protocol. The addresses in the headers are only text: nothing connects to them."""

import base64
import contextlib
import http.client
import ipaddress
import itertools
import os
import struct

import pytest
from adapters import PROTOCOLS, Access
from adapters.kafka import Kafka
from steps import new_user, refused, remaining, round_trip
from support import PATIENCE_S, Cluster, Process, Site, objects, wait_for
from support.fixtures import ports
from support.process import HOST
from support.relay import Relay

# 127.0.0.2 is listed as an address, and 127.0.0.5 as part of a network.
PROXY, OTHER_PROXY, LISTED = "127.0.0.2", "127.0.0.5", "127.0.0.2,127.0.0.4/30"
SETTINGS = sorted({*(protocol.proxy_setting for protocol in PROTOCOLS), "amqp.management_proxy_protocol_from"})
CONFIG = "".join(f"{setting} = '{LISTED}'\n" for setting in SETTINGS)
CLIENT, CLIENT_PORT = "203.0.113.7", 4711
CLIENT_PORTS = itertools.count(CLIENT_PORT + 1)
GUEST = "Basic " + base64.b64encode(b"guest:guest").decode()


def v1(host=CLIENT, port=CLIENT_PORT):
    address = ipaddress.ip_address(host)
    return f"PROXY TCP{address.version} {address} {address + 1} {port} 1000\r\n".encode()


def v2(host=CLIENT, port=CLIENT_PORT):
    address = ipaddress.ip_address(host)
    addresses = address.packed + (address + 1).packed + struct.pack(">HH", port, 1000)
    family = {4: 0x11, 6: 0x21}[address.version]
    return b"\r\n\r\n\0\r\nQUIT\n" + struct.pack(">BBH", 0x21, family, len(addresses)) + addresses


MISTAKES_OF_PROXIES = {"no header": b"", "v1 twice": v1() * 2, "v2 twice": v2() * 2, "v2 and v1": v2() + v1()}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, pytestconfig):
    """One open node."""
    with Cluster(tmp_path_factory.mktemp("proxied"), 1, CONFIG, **ports(pytestconfig)) as cluster:
        yield cluster


@pytest.fixture
def node(cluster):
    return cluster.leader()


@pytest.fixture(scope="module")
def site(tmp_path_factory, pytestconfig):
    with Site(tmp_path_factory.mktemp("closed"), CONFIG, plain_loopback=True, **ports(pytestconfig)) as site:
        site.require_login()
        yield site


def listed(cluster):
    return {(one["protocol"], one["address"]) for one in objects(cluster.cli, "cluster", "clients")}


def assert_turned_away(protocol, node, source, header):
    """The node closes the connection, and stores nothing."""
    queue = protocol.create(Access(node))
    with Relay(protocol.port_of(node), source, header) as relay:
        with refused(protocol), protocol.on_one_connection()(Access(node, relay.port), queue) as client:
            client.publish("smuggled")
        wait_for(lambda: relay.links[0].is_closed)
    assert remaining(protocol, Access(node), queue) == []


@pytest.mark.parametrize(
    ("header", "source", "host", "shown"),
    [
        pytest.param(v1, PROXY, CLIENT, CLIENT, id="v1"),
        pytest.param(v2, OTHER_PROXY, CLIENT, CLIENT, id="v2"),
        pytest.param(v1, OTHER_PROXY, "2001:db8::7", "[2001:db8::7]", id="v1-ipv6"),
        pytest.param(v2, PROXY, "2001:db8::7", "[2001:db8::7]", id="v2-ipv6"),
    ],
)
def test_the_list_of_clients_and_the_audit_log_have_the_headers_address(
    protocol, cluster, node, queue, header, source, host, shown
):
    protocol, port = protocol.on_one_connection(), next(CLIENT_PORTS)
    with Relay(protocol.port_of(node), source, header(host, port)) as relay:
        with protocol(Access(node, relay.port), queue) as client:
            client.publish("job")
            assert (protocol.listed_as, f"{shown}:{port}") in listed(cluster)
            assert client.receive() == ["job"]
        protocol.leave_audit_entry(Access(node, relay.port))
    assert f"{shown}:{port}" in [entry["address"] for entry in objects(cluster.cli, "audit")]


@pytest.mark.parametrize("mistake", MISTAKES_OF_PROXIES)
def test_a_proxy_must_send_exactly_one_header(protocol, node, mistake):
    assert_turned_away(protocol, node, PROXY, MISTAKES_OF_PROXIES[mistake])
    wait_for(lambda: "proxy_protocol_from" in node.front.log())


@pytest.mark.slow
@pytest.mark.parametrize("mistake", ["no header", "v2 twice"])
def test_the_log_names_the_setting_for_each_mistake(protocol, new_cluster, mistake):
    # A node does not repeat a warning soon.
    (node,) = new_cluster(config=CONFIG).nodes
    before = len(node.front.log())
    assert_turned_away(protocol, node, PROXY, MISTAKES_OF_PROXIES[mistake])
    wait_for(lambda: "proxy_protocol_from" in node.front.log()[before:])


@pytest.mark.parametrize("header", [v1, v2])
def test_nobody_else_may_send_one(protocol, node, header):
    assert_turned_away(protocol, node, "127.0.0.3", header())


def test_a_proxied_client_is_never_on_loopback_and_its_tls_begins_after_the_header(protocol, site):
    protocol, direct = protocol.on_one_connection(), new_user(site)._replace(ca=None)
    queue = protocol.create(direct)
    with Relay(protocol.port_of(site.node), PROXY, v2(HOST)) as relay:
        with refused(protocol, protocol.without_tls), protocol(direct._replace(port=relay.port), queue) as client:
            client.publish("plain")
        with protocol(direct._replace(port=relay.port, ca=site.ca), queue) as client:
            client.publish("encrypted")
    assert remaining(protocol, direct, queue) == ["encrypted"]


def test_the_management_port_has_a_setting_of_its_own(cluster, node):
    def overview(relay):
        connection = http.client.HTTPConnection(HOST, relay.port, PATIENCE_S)
        with contextlib.closing(connection):
            connection.request("GET", "/api/overview", headers={"Authorization": GUEST})
            return connection.getresponse().status

    with Relay(node.management_port, PROXY, v1()) as relay:
        assert overview(relay) == http.HTTPStatus.OK
        assert ("amqp-management", f"{CLIENT}:{CLIENT_PORT}") in listed(cluster)
    with Relay(node.management_port, PROXY) as relay, pytest.raises(ConnectionError):
        overview(relay)


class Haproxy(Process):
    """It has a port for each protocol."""

    def __init__(self, folder):
        super().__init__(folder)
        self.ports = {protocol: self.reserve_port() for protocol in PROTOCOLS}

    def start(self, node):
        lines = ["defaults", "mode tcp", *(f"timeout {side} 1m" for side in ("connect", "client", "server"))]
        for protocol, port in self.ports.items():
            server = f"server node {HOST}:{protocol.port_of(node)} source {PROXY} send-proxy-v2"
            lines += [f"listen {protocol.name}", f"bind {HOST}:{port}", server]
        (file := self.folder / "haproxy.cfg").write_text("\n".join(lines) + "\n")
        self.process = self._spawn(["/usr/sbin/haproxy", "-db", "-n", "100", "-f", str(file)], os.environ)
        wait_for(lambda: all(map(self._listens, self.ports.values())))


@pytest.mark.slow
def test_all_clients_work_behind_haproxy(new_cluster, tmp_path):
    with contextlib.closing(Haproxy(tmp_path)) as haproxy:
        cluster = new_cluster(config=CONFIG, kafka={"shared_address": f"{HOST}:{haproxy.ports[Kafka]}"})
        (node,) = cluster.nodes
        haproxy.start(node)
        for protocol, port in haproxy.ports.items():
            round_trip(protocol, Access(node, port))
            protocol.leave_audit_entry(Access(node, port))
        hosts = {entry["address"].rpartition(":")[0] for entry in objects(cluster.cli, "audit")}
        assert hosts == {HOST}
