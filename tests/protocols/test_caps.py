"""One client may fill a cap of the node. The others go on in its reserve."""

import contextlib
import socket

import pytest
import ticketrail
from adapters import PROTOCOLS, Access
from adapters.amqp import Amqp
from adapters.client import WAIT_S
from adapters.grpc import Grpc
from steps import new_user, refused, round_trip
from support import PATIENCE_S, Site, wait_for
from support.fixtures import ports

# The reserve has room for a 32nd of it for each user, and an MQTT client takes two slots.
CAP = 64


@pytest.fixture(scope="module")
def site(tmp_path_factory, pytestconfig):
    config = f"limits.long_polls_max = {CAP}\nlimits.consumers_max = {CAP}"
    with Site(tmp_path_factory.mktemp("capped"), config, **ports(pytestconfig)) as site:
        site.require_login()
        yield site


def slots(node):
    return sum(node.metric(f'bound_used{{bound="{bound}"}}') for bound in ("long_polls", "consumers"))


@contextlib.contextmanager
def all_slots_taken(access):
    wait_for(lambda: slots(access.node) == 0)
    queue = Grpc.create(access)
    with Grpc(access, queue) as poller, Amqp(access, queue) as consumer:
        for _ in range(CAP):
            consumer.channel.basic_consume(queue, print)
        request = ticketrail.ReceiveRequest(queue=queue, max_messages=1, wait={"seconds": WAIT_S})
        calls = [poller.consumer.Receive.future(request, **poller.options) for _ in range(CAP)]
        wait_for(lambda: slots(access.node) == 2 * CAP)
        with refused(Grpc, "limits.long_polls_max"):
            poller.receive()
        yield
        for call in calls:
            call.cancel()


def test_a_worker_waits_for_messages_while_another_user_has_all_slots(protocol, site, pool):
    protocol, user = protocol.on_one_connection(), new_user(site)
    queue = protocol.create(user)
    with all_slots_taken(new_user(site)), protocol(user, queue) as worker, protocol(user, queue) as publisher:
        call = pool.submit(worker.receive)
        wait_for(lambda: call.done() or slots(site.node) > 2 * CAP)
        publisher.publish("job")
        assert call.result() == ["job"]


def test_clients_connect_while_another_host_has_all_connections(new_cluster):
    cap, host = 320, "127.0.0.2"
    (node,) = new_cluster(config=f"limits.connections_max = {cap}").nodes
    with contextlib.ExitStack() as opened:
        # A client of Redis may stay silent.
        for _ in range(cap + 1):
            opened.enter_context(socket.create_connection((node.host, node.redis_port), PATIENCE_S, (host, 0)))
        wait_for(lambda: node.front.metric('bound_refusals_total{bound="connections"}') > 0)
        wait_for(lambda: f"{host} {cap}" in node.front.log())
        for protocol in PROTOCOLS:
            # This host may have 10 connections, and a relay keeps a closed one for a moment.
            wait_for(lambda: node.front.metric('connections{listener="clients"}') <= cap + 2)
            round_trip(protocol.on_one_connection(), Access(node))
