"""A right or a token ends for the connections that are open, too."""

import contextlib

import pytest
from adapters import Access
from adapters.client import WAIT_S
from steps import new_user, refused, remaining, wait_in_receive
from support import Site, wait_for
from support.fixtures import ports
from support.relay import Relay


@pytest.fixture(scope="module")
def site(tmp_path_factory, pytestconfig):
    with Site(tmp_path_factory.mktemp("closed"), **ports(pytestconfig)) as site:
        site.require_login()
        yield site


@pytest.fixture
def admin(site):
    return Access(site.node, ca=site.ca, user="ops", token=site.env["TICKETRAIL_TOKEN"])


@pytest.fixture
def user(site):
    return new_user(site)


@pytest.fixture
def queue(protocol, user):
    return protocol.create(user)


def test_a_publisher_is_refused_once_it_has_lost_its_right(protocol, site, user, queue):
    with protocol(user, queue) as client:
        client.publish("allowed")
        site.cli("user", "disallow", user.user, "publish")
        with refused(protocol, protocol.without_right):
            client.publish("late")
    assert remaining(protocol, user, queue) == ["allowed"]


def test_a_waiting_worker_gets_nothing_once_it_has_lost_its_right(protocol, site, admin, user, queue, pool):
    protocol = protocol.on_one_connection()
    with protocol(user, queue) as worker, protocol(admin, queue) as other:
        call = wait_in_receive(worker, pool)
        site.cli("user", "disallow", user.user, protocol.right_to_receive)
        if protocol.stops_waiting_without_its_right:
            wait_for(call.done, within=WAIT_S / 2)
        other.publish("secret")
        with refused(protocol, protocol.without_right):
            # The call that waits may end empty, and leave the error to the next.
            assert call.result() == []
            worker.receive()
        assert other.take() == "secret"


def test_an_idle_connection_gives_up_its_place_when_its_token_ends(protocol, site, user, queue):
    protocol = protocol.on_one_connection()

    def publishes(access):
        with contextlib.suppress(*protocol.errors), protocol(access, queue) as client:
            client.publish("new")
            return True

    def has_no_connection():
        return user.user not in site.cli("cluster", "clients").split()

    wait_for(has_no_connection)
    site.cli("user", "update", user.user, "--max-connections=1")
    with Relay(protocol.port_of(site.node)) as relay, protocol(user._replace(port=relay.port), queue) as idle:
        idle.publish("old")
        # Some protocols wait for a free place.
        assert not publishes(user._replace(timeout_s=2))
        renewed = user._replace(token=site.cli("user", "rotate", user.user, "--end-old=0s"))
        # An idle connection ends for other reasons after a minute, which is longer than these waits.
        wait_for(lambda: publishes(renewed))
        (link,) = relay.links
        wait_for(lambda: link.is_closed != protocol.is_multiplexed)
