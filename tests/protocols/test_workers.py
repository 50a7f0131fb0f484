"""The list of a queue's workers says who polls it."""

import json

import pytest
from adapters import Access, new_name
from adapters.redis import Redis
from adapters.sqs import Sqs
from support import Site
from support.fixtures import ports


@pytest.fixture(scope="module")
def site(tmp_path_factory, pytestconfig):
    with Site(tmp_path_factory.mktemp("closed"), **ports(pytestconfig)) as site:
        site.require_login()
        yield site


@pytest.mark.parametrize("protocol", [Redis, Sqs], ids=lambda protocol: protocol.name)
def test_a_worker_has_its_user_protocol_and_address(protocol, site):
    name = new_name("user")
    user = Access(site.node, ca=site.ca, user=name, token=site.user(name, rights="configure,publish,consume,peek"))
    queue = protocol.create(user)
    with protocol(user, queue) as client:
        client.publish("job")
        assert client.receive() == ["job"]
        shown = json.loads(site.cli("--output=json", "queue", "show", queue))
    (worker,) = shown["workers"]["consumers"]
    assert (worker["user"], worker["protocol"], bool(worker["client"])) == (name, protocol.name, True)
