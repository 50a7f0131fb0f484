"""A full quota of bytes refuses publishes, loses nothing, and lets workers go on."""

import grpc
import pytest
from adapters import Access
from steps import messages, refused, remaining
from support import Cluster, empty_namespace, wait_for
from support.fixtures import ports

QUOTA_BYTES, BODY_BYTES = 20_000, 3_000


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, pytestconfig):
    with Cluster(tmp_path_factory.mktemp("quota"), 1, **ports(pytestconfig)) as cluster:
        yield cluster


@pytest.fixture
def node(cluster):
    """Its namespace is empty, and has a quota."""
    with grpc.insecure_channel(cluster.endpoints) as channel:
        empty_namespace(channel)
    cluster.cli("namespace", "quota", "default", f"--max-bytes={QUOTA_BYTES}")
    return cluster.leader()


def fill(client):
    """Returns what was confirmed before the first refusal."""
    confirmed = []
    with refused(client, client.at_full_quota):
        for number in range(2 * QUOTA_BYTES // BODY_BYTES):
            client.publish(body := str(number).ljust(BODY_BYTES, "."))
            confirmed.append(body)
    assert len(confirmed) >= QUOTA_BYTES // BODY_BYTES - 1
    return confirmed


def test_a_refused_message_is_not_stored_and_workers_go_on(protocol, cluster, node, queue, client):
    first, *others = fill(client)
    assert client.take() == first
    client.finish()
    cluster.cli("namespace", "quota", "default", f"--max-bytes={10 * QUOTA_BYTES}")
    client.publish("with room")
    stored = remaining(protocol, Access(node), queue)
    if protocol.may_store_what_it_gave_up:
        stored = [body for body in stored if not body.startswith(str(len(others) + 1))]
    assert stored == [*others, "with room"]


def test_the_refusal_counts_for_the_quota_and_not_for_the_queue(node, client):
    series = 'quota_refusals_total{namespace="default"}'
    before = node.metric(series)
    fill(client)
    wait_for(lambda: node.metric(series) > before)
    assert node.metric(series) == before + 1 or client.may_store_what_it_gave_up
    assert node.metric(f'full_queue_refusals_total{{namespace="default",queue="{client.queue}"}}') == 0


def test_the_refusal_counts_for_the_protocol(protocol, node, client):
    stored, refusals = (messages(node, protocol, result) for result in ("stored", "refused"))
    confirmed = fill(client)
    wait_for(lambda: messages(node, protocol, "refused") > refusals)
    assert messages(node, protocol, "refused") == refusals + 1 or protocol.may_store_what_it_gave_up
    assert messages(node, protocol, "stored") == stored + len(confirmed)
