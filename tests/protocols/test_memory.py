"""All memory for clients is a part of the node's limit. Whoever holds some without progress must yield it."""

import contextlib
import functools
import resource
import select
import time
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import pytest
from adapters import PROTOCOLS, Access
from adapters.servicebus import ServiceBus
from stalls import BACKLOG, LARGE, Readers, Senders, fill
from steps import round_trip
from support import Cluster, wait_for
from support.fixtures import ports
from support.threads import Threads

MIB = 1 << 20
NODE_BYTES = 192 * MIB
# Each bound is the rest of the node's limit, divided by its number.
PARTS = {
    "arriving_publish_bytes": 8,
    "arriving_call_bytes": 16,
    "large_call_bytes": 16,
    "waiting_call_bytes": 16,
    "held_bytes": 8,
    "input_bytes": 16,
    "output_bytes": 8,
    "answer_bytes": 8,
}
FOR_CLIENTS_BYTES = 256 * MIB
LIMIT_BYTES = NODE_BYTES + FOR_CLIENTS_BYTES
# A number of large messages that exceeds every bound of that limit.
TOO_MANY = 40
STALL_MAX_S = 60
STALLS = pytest.mark.parametrize("stalled", [Senders, Readers], ids=["senders", "readers"])


def limit(size):
    return f"limits.memory_bytes_max = {size}\n"


def used(node):
    """A relay holds a request of SQS until it is whole."""
    series = [f'bound_used{{bound="{bound}"}}' for bound in (*PARTS, "publish_bytes")]
    return sum(one.metric(name) for one in {node, node.front} for name in series)


def skip_unless_it_holds_memory(stalled, protocol, config):
    if config.getoption("relayed") and stalled is Readers and not protocol.is_multiplexed:
        pytest.skip("the kernel's buffers for its tunnel take the whole backlog, so no node holds it")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, pytestconfig):
    with Cluster(tmp_path_factory.mktemp("small"), 1, limit(LIMIT_BYTES), **ports(pytestconfig)) as cluster:
        yield cluster


@pytest.fixture
def node(cluster):
    return cluster.leader()


@pytest.fixture(scope="module", autouse=True)
def many_open_files():
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with mock.patch("select.select", select_by_poll):
        yield


def select_by_poll(readers, writers, _, timeout_s=None):
    """paho and Proton use `select`, which takes no descriptor above 1,023."""

    def number(file):
        return file if isinstance(file, int) else file.fileno()

    poll, wanted = select.poll(), ((readers, select.POLLIN), (writers, select.POLLOUT))
    for file in *readers, *writers:
        poll.register(number(file), sum(event for files, event in wanted if file in files))
    found, broken = dict(poll.poll(timeout_s and timeout_s * 1000)), select.POLLHUP | select.POLLERR | select.POLLNVAL
    return *([it for it in files if found.get(number(it), 0) & (event | broken)] for files, event in wanted), []


def test_each_bound_is_a_part_of_the_limit(new_cluster):
    (node,) = new_cluster(config=limit(2048 * MIB)).nodes
    shown = {bound: node.metric(f'bound_max{{bound="{bound}"}}') for bound in PARTS}
    assert shown == {bound: (2048 * MIB - NODE_BYTES) // part for bound, part in PARTS.items()}
    assert all(f'ticketrail_bound_used{{bound="{bound}"}}' in node.metrics() for bound in PARTS)


@STALLS
def test_the_memory_of_a_stalled_client_is_counted_until_it_leaves(protocol, cluster, node, stalled, pytestconfig):
    skip_unless_it_holds_memory(stalled, protocol, pytestconfig)
    with stalled(protocol, cluster) as client:
        client.wait_until_stalled()
        wait_for(lambda: used(node) >= len(LARGE) / 2)
    wait_for(lambda: used(node) < len(LARGE) / 2)


@STALLS
def test_stalled_clients_are_closed_when_others_wait_for_their_memory(protocol, new_cluster, stalled, pytestconfig):
    skip_unless_it_holds_memory(stalled, protocol, pytestconfig)
    # What earlier tests have stored would take most of this limit.
    cluster = new_cluster(config=limit(LIMIT_BYTES))
    (node,) = cluster.nodes
    held_by_each = len(BACKLOG) if stalled is Readers and protocol.answers_in_one_piece else 1
    with stalled(protocol, cluster, TOO_MANY // held_by_each) as crowd:
        crowd.wait_until_connected()
        if not protocol.is_multiplexed:
            wait_for(crowd.closed, within=STALL_MAX_S / 3)
        assert used(node) < FOR_CLIENTS_BYTES * 0.4
        round_trip(protocol.with_long_leases(), Access(node), LARGE)
    wait_for(lambda: used(node) < len(LARGE) / 2)


def test_service_bus_sends_no_message_whose_lock_ran_out_while_it_waited_for_memory(new_cluster, pytestconfig):
    skip_unless_it_holds_memory(Readers, ServiceBus, pytestconfig)
    cluster = new_cluster(config=limit(LIMIT_BYTES))
    (node,) = cluster.nodes
    # Stalled readers keep their memory for 3 s.
    cluster.cli("queue", "create", "brief", "--lease=2s")
    full_at = []

    def is_full():
        now = time.time()
        if full := node.metric('bound_used{bound="output_bytes"}') >= node.metric('bound_max{bound="output_bytes"}'):
            full_at.append(now)
        return full

    with ServiceBus(Access(node), "brief") as client, ThreadPoolExecutor(1) as pool:
        call = pool.submit(client.take)
        wait_for(client.is_waiting)
        # Enough to fill the output, and too few to fill `answer_bytes`.
        with Readers(ServiceBus, cluster, 12):
            wait_for(is_full)
            client.publish(LARGE)
            wait_for(lambda: call.done() or not is_full())
            assert call.result() == LARGE
        assert client.message.locked_until_utc.timestamp() > full_at[-1]


@pytest.mark.parametrize("protocol", [one for one in PROTOCOLS if one.answers_in_one_piece], ids=lambda one: one.name)
def test_a_small_answer_does_not_wait_behind_stalled_readers(protocol, new_cluster, pytestconfig):
    skip_unless_it_holds_memory(Readers, protocol, pytestconfig)
    cluster = new_cluster(config=limit(LIMIT_BYTES))
    (node,) = cluster.nodes
    with Readers(protocol, cluster, TOO_MANY) as crowd:
        crowd.wait_until_connected()
        nearly_all = FOR_CLIENTS_BYTES / PARTS["answer_bytes"] * 0.8
        wait_for(lambda: node.metric('bound_used{bound="answer_bytes"}') > nearly_all)
        round_trip(protocol, Access(node), "small")
        assert sum(link.is_stalled for link in crowd.relay.links) < TOO_MANY * 0.8, "it has waited for its turn"


@pytest.mark.slow
def test_otherwise_they_are_closed_after_a_minute(new_cluster):
    cluster, closed_after_s = new_cluster(), {}
    with contextlib.ExitStack() as opened:
        protocols = [one for one in PROTOCOLS if not one.is_multiplexed]
        clients = {(one.name, kind): kind(one, cluster) for one in protocols for kind in (Senders, Readers)}
        spared = {(one.name, Readers) for one in PROTOCOLS if one.may_pause_reading_for_ever}
        began = time.monotonic()
        # Those that are spared stall first, so they would be closed first.
        for key in sorted(clients, key=lambda key: key not in spared):
            opened.enter_context(clients[key]).wait_until_stalled()

        def are_closed():
            for key, client in clients.items():
                if key not in closed_after_s and client.closed():
                    closed_after_s[key] = time.monotonic() - began
            return closed_after_s.keys() >= clients.keys() - spared

        with contextlib.suppress(AssertionError):
            wait_for(are_closed, within=2 * STALL_MAX_S)
        assert closed_after_s.keys() == clients.keys() - spared
        # A body of HTTP has half of that time.
        assert min(closed_after_s.values()) >= STALL_MAX_S / 2 - 1, closed_after_s
        for key in spared:
            clients[key].relay.resume()
            assert len(clients[key].calls[0].result()) == len(BACKLOG)


@pytest.mark.slow
@pytest.mark.timeout(600)
def test_a_small_node_serves_good_clients_beside_stalled_ones_on_all_ports(new_cluster):
    cap_bytes, each = 512 * MIB, 300 // len(PROTOCOLS)
    cluster = new_cluster(config=limit(cap_bytes * 60 // 100))
    (node,) = cluster.nodes
    readers = [Readers(protocol, cluster, each, fills=False) for protocol in PROTOCOLS]
    fill(cluster, [queue for crowd in readers for queue in crowd.queues])
    crowds = readers + [Senders(protocol, cluster, each) for protocol in PROTOCOLS]
    served = dict.fromkeys(PROTOCOLS, 0)

    def serve(client):
        client.publish("job")
        assert client.take() == "job"
        client.finish()
        served[type(client)] += 1

    def wait_until_all_are_served():
        before = dict(served)
        threads.until(lambda: all(served[protocol] >= before[protocol] + 10 for protocol in PROTOCOLS))

    with contextlib.ExitStack() as opened:
        good = [opened.enter_context(one(Access(node), one.create(Access(node)))) for one in PROTOCOLS]
        for crowd in crowds:
            opened.enter_context(crowd)
        with Threads() as threads:
            for client in good:
                threads.repeat(functools.partial(serve, client))
            for crowd in crowds:
                crowd.wait_until_connected()
            wait_until_all_are_served()
            threads.until(lambda: all(crowd.has_had_its_turn() for crowd in crowds))
            wait_until_all_are_served()
        print(f"peak: {node.peak_bytes() // MIB} MiB")
        assert node.peak_bytes() < cap_bytes
    wait_for(lambda: used(node) < len(LARGE))
