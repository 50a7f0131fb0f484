"""Steps that several subjects share."""

import contextlib
import re
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor

import pytest
from adapters import Access, Client, new_name
from support import Node, Site, wait_for


@contextlib.contextmanager
def refused(protocol: type[Client], pattern: str = "") -> Iterator[None]:
    with pytest.raises(protocol.errors) as caught:
        yield
    assert re.search(pattern, text := f"{caught.value!r} {caught.value}", re.DOTALL), text


def new_user(site: Site) -> Access:
    """It has rights on the queues that `Client.create` makes for it, and on the topics of MQTT."""
    name, rights = new_name("user"), "configure,publish,consume,peek"
    token = site.user(name, rights=rights)
    for pattern in f"subscription:{name}*", "amq.topic":
        site.cli("user", "allow", name, rights, pattern)
    return Access(site.node, ca=site.ca, user=name, token=token)


def round_trip(protocol: type[Client], access: Access, body: str = "hello") -> None:
    """Publishes and receives a message in a new queue."""
    with protocol(access, protocol.create(access)) as client:
        client.publish(body)
        assert client.receive() == [body]


def wait_in_receive(client: Client, pool: ThreadPoolExecutor) -> Future[list[str]]:
    """Returns once the call waits at the node."""
    call = pool.submit(client.receive)
    wait_for(lambda: call.done() or client.is_waiting())
    assert not call.done(), call.result()
    return call


def remaining(protocol: type[Client], access: Access, queue: str) -> list[str]:
    with protocol(access, queue) as client:
        return client.remaining()


def messages(node: Node, protocol: type[Client], result: str) -> float:
    return node.metric(f'client_messages_total{{protocol="{protocol.listed_as}",result="{result}"}}')
