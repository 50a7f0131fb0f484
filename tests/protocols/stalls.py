"""Real clients that stall in the middle of a large request, or of a large answer."""

import contextlib
from concurrent.futures import Future, ThreadPoolExecutor

import grpc
from adapters import Access, Client, new_name
from adapters.client import BATCH_MAX
from support import PATIENCE_S, Cluster, Node, wait_for
from support.relay import Relay
from ticketrail.v1.cluster_service_pb2 import ListClientsRequest
from ticketrail.v1.cluster_service_pb2_grpc import ClusterServiceStub

LARGE = "x" * 1_000_000
BACKLOG = [f"{number}{LARGE}" for number in range(BATCH_MAX)]
# No stalled client gives up by itself.
TIMEOUT_S = 300


class Stalled(contextlib.AbstractContextManager["Stalled"]):
    """One client for each queue. They begin inside a `with`, and vanish at its end."""

    def __init__(self, protocol: type[Client], node: Node, queues: list[str], **limit: int) -> None:
        self.protocol, self.queues = protocol.on_one_connection(), queues
        self.relay = Relay(protocol.port_of(node), **limit)
        self.access = Access(node, self.relay.port, timeout_s=TIMEOUT_S)
        self.calls: list[Future[object]] = []
        self._pool = ThreadPoolExecutor(len(queues))

    def __enter__(self) -> "Stalled":
        self.calls = [self._pool.submit(self._run, queue) for queue in self.queues]
        return self

    def __exit__(self, *_: object) -> None:
        self.relay.close()
        self._pool.shutdown()

    def wait_until_connected(self) -> None:
        wait_for(lambda: len(self.relay.links) >= len(self.queues))

    def wait_until_stalled(self) -> None:
        """Only for so few that the node has memory for all."""
        wait_for(lambda: sum(link.is_stalled for link in self.relay.links) == len(self.queues))

    def has_had_its_turn(self) -> bool:
        """Whether one has stalled, or all were refused while they waited for the memory of others."""
        return any(link.is_stalled for link in self.relay.links) or all(call.done() for call in self.calls)

    def closed(self) -> int:
        """How many have stalled, and are no longer connected. One that does not read cannot notice that itself."""
        stalled = {link.address for link in self.relay.links if link.is_stalled}
        # The command line waits only 2 s, and a debug build may need longer to encode the large answers.
        with grpc.insecure_channel(self.access.node.endpoint.removeprefix("http://")) as channel:
            listed = ClusterServiceStub(channel).ListClients(ListClientsRequest(), timeout=PATIENCE_S)
        return len(stalled - {client.address for client in listed.clients})

    def _run(self, queue: str) -> object:
        with self.protocol(self.access, queue) as client:
            return self._call(client)

    def _call(self, client: Client) -> object:
        raise NotImplementedError


class Senders(Stalled):
    """Each has sent most of a large message."""

    def __init__(self, protocol: type[Client], cluster: Cluster, count: int = 1) -> None:
        node = cluster.follower()
        super().__init__(protocol, node, [protocol.create(Access(node))] * count, sent_max=len(LARGE) * 9 // 10)

    def _call(self, client: Client) -> None:
        client.publish(LARGE)


def fill(cluster: Cluster, queues: list[str]) -> None:
    """Gives each queue the `BACKLOG`. They share its bodies on the disk."""
    with cluster.client() as operator:
        operator.create_exchange(exchange := new_name("all"), "fanout")
        for queue in queues:
            operator.bind(exchange, queue)
        for body in BACKLOG:
            operator.publish_to_exchange(exchange, body.encode())


class Readers(Stalled):
    """Each has asked for `BACKLOG`, and has read a little of it. The result of its call is all that it gets."""

    def __init__(self, protocol: type[Client], cluster: Cluster, count: int = 1, fills: bool = True) -> None:
        node = cluster.follower()
        queues = [protocol.create(Access(node)) for _ in range(count)]
        if fills:
            fill(cluster, queues)
        super().__init__(protocol, node, queues, read_max=len(LARGE) // 20)

    def _call(self, client: Client) -> list[str]:
        bodies: list[str] = []
        while len(bodies) < len(BACKLOG) and (more := client.receive()):
            bodies += more
        return bodies
