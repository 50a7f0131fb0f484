"""A cluster of real nodes, started from the program that TICKETRAIL_BIN names."""

import contextlib
import functools
import http.client
import json
import os
import shutil
import subprocess
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

import grpc
import ticketrail
from ticketrail.errors import is_passing
from ticketrail.v1 import topology_service_pb2
from ticketrail.v1.cluster_service_pb2 import CreateShardRequest
from ticketrail.v1.cluster_service_pb2_grpc import ClusterServiceStub
from ticketrail.v1.topology_service_pb2_grpc import TopologyServiceStub

from support.process import HOST
from support.server import Server
from support.waiting import PATIENCE_S, wait_for

NODE_ENV = {
    # A busy machine must cause no election.
    "TICKETRAIL_ELECTION_TIMEOUT_MS": "1500",
    # Each node fills two segments at its start.
    "TICKETRAIL_TEST_SEGMENT_BYTES": str(8 << 20),
}
# No test waits for more members of a new group, unless it asks to.
KAFKA_SETTINGS = {"initial_rebalance_delay_ms": 0}
CLIENT_ADDRESSES = (
    *("port", "management_port", "grpc_port", "kafka_port", "kafka_address", "redis_port", "sqs_port", "sqs_url"),
    *("openwire_port", "stomp_port", "servicebus_port", "mqtt_port"),
)


def program() -> str:
    found = os.environ.get("TICKETRAIL_BIN") or shutil.which("ticketrail")
    assert found and os.path.exists(found), "run `cargo build`, or set TICKETRAIL_BIN to the program `ticketrail`"
    return os.path.abspath(found)


def worker_threads(node_id: int) -> str:
    """Every second node runs tokio's multi-threaded scheduler, as in tests/src/cluster/scheduler.rs."""
    seed = int(os.environ.get("TICKETRAIL_TEST_SEED", "0"))
    return os.environ.get("TICKETRAIL_WORKER_THREADS", "4" if (seed + node_id) % 2 else "1")


def objects(cli: Callable[..., subprocess.CompletedProcess[str]], *arguments: str) -> list[Any]:
    """What the command line prints as JSON."""
    return [json.loads(line) for line in cli("--output=json", *arguments).stdout.splitlines()]


def empty_namespace(channel: grpc.Channel, namespace: str = "default") -> None:
    """Deletes its queues and its exchanges, which includes the topics of SNS."""
    stub = TopologyServiceStub(channel)

    def call(method: str, **fields: object) -> Any:
        request = getattr(topology_service_pb2, f"{method}Request")(namespace=namespace, **fields)
        try:
            return getattr(stub, method)(request, timeout=PATIENCE_S)
        except grpc.RpcError as error:
            # Some queues end by themselves.
            if not (method.startswith("Delete") and error.code() == grpc.StatusCode.NOT_FOUND):
                raise

    while queues := call("ListQueues").queues:
        for queue in queues:
            call("DeleteQueue", name=queue.name)
    while exchanges := call("ListExchanges").exchanges:
        for exchange in exchanges:
            call("DeleteExchange", name=exchange.name, with_bindings=True)


class Node(Server):
    """One node. A change of `program`, `config`, `flags` or `env` applies from its next start."""

    def __init__(self, folder: Path, node_id: int, config: str, flags: Sequence[str], env: Mapping[str, str]) -> None:
        super().__init__(folder)
        self.id, self.config, self.program = node_id, config, ""
        self.env = {**NODE_ENV, "TICKETRAIL_WORKER_THREADS": worker_threads(node_id), **env}
        self.endpoint, self.peer, self.metrics_address = (f"{HOST}:{self.reserve_port()}" for _ in range(3))
        self.kafka_port, self.redis_port, self.sqs_port = (self.reserve_port() for _ in range(3))
        self.openwire_port, self.stomp_port, self.servicebus_port = (self.reserve_port() for _ in range(3))
        self.mqtt_port, self.grpc_port = self.reserve_port(), int(self.endpoint.rpartition(":")[2])
        self.front = self  # the node that accepts its clients
        self.kafka_address = f"{HOST}:{self.kafka_port}"
        self.sqs_url = f"http://{HOST}:{self.sqs_port}"
        self.data = folder / "data"
        self.metrics_token = ""
        self.flags = [
            f"--node-id={node_id}",
            f"--data-dir={self.data}",
            f"--listen={self.endpoint}",
            f"--peer-listen={self.peer}",
            f"--metrics-listen={self.metrics_address}",
            f"--amqp-listen={HOST}:{self.port}",
            f"--amqp-management-listen={HOST}:{self.management_port}",
            *flags,
        ]
        self._owned.callback(shutil.rmtree, self.data, ignore_errors=True)

    def hide_behind(self, front: "Node") -> None:
        """Gives its clients the addresses of another node. `endpoint` stays its own, for operators."""
        self.front = front
        for name in CLIENT_ADDRESSES:
            setattr(self, name, getattr(front, name))

    def launch(self) -> None:
        """Starts it without waiting."""
        file = self.folder / "node.toml"
        file.write_text(self.config)
        command = [self.program or program(), "serve", f"--config={file}", *self.flags]
        self.process = self._spawn(command, os.environ | self.env)

    def start(self) -> None:
        """Starts it again, and returns when it serves. That needs a majority."""
        self.launch()
        wait_for(self.serves)

    def restart(self) -> None:
        self.stop()
        self.start()

    def serves(self) -> bool:
        """Whether it is ready, and its cluster has the newest state version, which the gateways need."""
        assert self.is_running(), f"node {self.id} has ended:\n{self.log()}"
        try:
            if self._page("/readyz")[0] != http.HTTPStatus.OK:
                return False
            view = self.view()
        except ConnectionError:
            return False
        except grpc.RpcError as error:
            if is_passing(error):
                return False
            raise
        return view.state_machine_version == max(node.state_machine_version_max for node in view.nodes)

    def view(self) -> ticketrail.GetClusterResponse:
        """The cluster as this node sees it."""
        with self.admin_socket() as channel:
            return ClusterServiceStub(channel).GetCluster(ticketrail.GetClusterRequest(), timeout=PATIENCE_S)

    def admin_socket(self) -> grpc.Channel:
        """It answers whatever TLS and users require."""
        return grpc.insecure_channel(f"unix:{self.data}/admin.sock", [("grpc.default_authority", "localhost")])

    def metrics(self) -> str:
        status, text = self._page("/metrics")
        assert status == http.HTTPStatus.OK, text
        return text

    def metric(self, series: str) -> float:
        """The value of a series. A counter of calls has none before its first call."""
        lines = (line.rpartition(" ") for line in self.metrics().splitlines())
        return sum(float(value) for name, _, value in lines if name == f"ticketrail_{series}")

    def blocked_calls(self) -> int:
        return int(self.metric('bound_used{bound="long_polls"}'))

    def _page(self, path: str) -> tuple[int, str]:
        with contextlib.closing(http.client.HTTPConnection(self.metrics_address, timeout=PATIENCE_S)) as connection:
            login = {"Authorization": f"Bearer {self.metrics_token}"} if self.metrics_token else {}
            connection.request("GET", path, headers=login)
            response = connection.getresponse()
            return response.status, response.read().decode()


class Cluster:
    """Nodes with the same settings: `config` is the text of their file, `flags` and `env` are added to `serve`.

    It runs inside a `with`, which fails if a node panics. `activemq`, `redis`, `servicebus`, `sqs` and `kafka` open
    the nodes' ports of those names. `kafka` may also be the settings of `[kafka]`, where None leaves the default.
    With `relayed`, the nodes' addresses for clients are those of the one node of a second shard, `front`.
    """

    def __init__(
        self,
        folder: Path,
        nodes: int = 3,
        config: str = "",
        flags: Sequence[str] = (),
        env: Mapping[str, str] | None = None,
        activemq: bool = False,
        redis: bool = False,
        servicebus: bool = False,
        sqs: bool = False,
        kafka: bool | Mapping[str, object] = False,
        relayed: bool = False,
    ) -> None:
        self.folder = folder
        self.nodes = [Node(folder / str(number), number, config, flags, env or {}) for number in range(1, nodes + 1)]
        self.endpoints = ",".join(node.endpoint for node in self.nodes)
        self.kafka_address = ",".join(node.kafka_address for node in self.nodes)
        members = ",".join(f"{node.id}={node.peer}@{node.endpoint}" for node in self.nodes)
        for node in self.nodes:
            node.flags.append(f"--bootstrap={members}")
            if activemq:
                ports = {"listen": node.openwire_port, "stomp_listen": node.stomp_port, "mqtt_listen": node.mqtt_port}
                for setting, port in ports.items():
                    node.config = f'activemq.{setting} = "{HOST}:{port}"\n{node.config}'
            if redis:
                node.config = f'redis.listen = "{HOST}:{node.redis_port}"\n{node.config}'
            if servicebus:
                node.flags.append(f"--amqp-servicebus-listen={HOST}:{node.servicebus_port}")
            if sqs:
                node.config = f'sqs.listen = "{HOST}:{node.sqs_port}"\n{node.config}'
            if kafka is not False:
                settings = {"listen": node.kafka_address, **KAFKA_SETTINGS, **({} if kafka is True else kafka)}
                for name, value in settings.items():
                    if value is not None:
                        node.config = f"kafka.{name} = {json.dumps(value)}\n{node.config}"
        self._fronts: list[Node] = []
        if relayed:
            ports = activemq, redis, servicebus, sqs, kafka
            front = Cluster(folder / "front", 1, config, [*flags, "--shard=front"], env, *ports)
            self._fronts, self.kafka_address = front.nodes, front.kafka_address
            for node in self.nodes:
                node.hide_behind(front.nodes[0])

    def __enter__(self) -> "Cluster":
        with contextlib.ExitStack() as unless_started:
            unless_started.callback(self.close)
            for node in self._fronts:
                node.launch()
            self.start()
            self.attach_front()
            unless_started.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
        assert "panicked" not in self.log(), f"a node panicked: see the logs in {self.folder}"

    def start(self) -> None:
        """Starts all nodes, and returns when they serve."""
        for node in self.nodes:
            node.launch()
        for node in self.nodes:
            wait_for(node.serves)

    def leader(self) -> Node:
        running = [node for node in self.nodes if node.is_running()]
        return wait_for(lambda: next((node for node in running if node.view().leader_node_id == node.id), None))

    def follower(self) -> Node:
        """A running follower, or the only node."""
        leader = self.leader()
        return next((node for node in self.nodes if node is not leader and node.is_running()), leader)

    def attach_front(self) -> None:
        """Adds the shard that relays, if there is one. A restored cluster needs that again."""

        def is_added(node: Node) -> bool:
            request = CreateShardRequest(name="front", peer_address=node.peer)
            try:
                with self.leader().admin_socket() as channel:
                    ClusterServiceStub(channel).CreateShard(request, timeout=PATIENCE_S)
            except grpc.RpcError as error:
                if is_passing(error):
                    return False
                raise
            return True

        for node in self._fronts:
            wait_for(functools.partial(is_added, node))
            wait_for(node.serves)

    def catch_up_front(self) -> None:
        """Returns when a relay knows all changes of users so far. Otherwise that takes up to a second."""
        for node in self._fronts:
            with node.admin_socket() as channel:
                request = topology_service_pb2.ListNamespacesRequest()
                TopologyServiceStub(channel).ListNamespaces(request, timeout=PATIENCE_S)

    def client(self, namespace: str = "", **options: Any) -> ticketrail.Cluster:
        """A client of the project's gRPC library."""
        return ticketrail.Cluster(self.endpoints, namespace=namespace, timeout=PATIENCE_S, **options)

    def create_vhost(self, name: str) -> None:
        with self.client() as client:
            client.create_namespace(name)

    def delete_namespace(self, name: str) -> None:
        """Deletes it with its queues, if it exists."""
        with self.client(name) as client, grpc.insecure_channel(self.leader().endpoint) as channel:
            try:
                empty_namespace(channel, name)
            except grpc.RpcError as error:
                if error.code() != grpc.StatusCode.NOT_FOUND:
                    raise
            client.delete_namespace(name, missing_ok=True)

    def cli(
        self,
        *arguments: object,
        namespace: str = "default",
        input: str = "",
        env: Mapping[str, str] | None = None,
        check: bool = True,
    ) -> subprocess.CompletedProcess[str]:
        """Runs `ticketrail` against this cluster, in the cluster's folder."""
        own = {
            "TICKETRAIL_ENDPOINTS": self.endpoints,
            **({"TICKETRAIL_NAMESPACE": namespace} if namespace else {}),
            "TICKETRAIL_CONTEXTS_FILE": str(self.folder / "contexts.toml"),
        }
        done = subprocess.run(
            [program(), *map(str, arguments)],
            input=input,
            env={**os.environ, **own, **(env or {})},
            cwd=self.folder,
            capture_output=True,
            text=True,
            timeout=PATIENCE_S,
        )
        assert done.returncode == 0 or not check, f"{arguments} failed:\n{done.stdout}{done.stderr}"
        return done

    def log(self) -> str:
        return "".join(node.log() for node in self.nodes + self._fronts)

    def close(self) -> None:
        for node in self.nodes + self._fronts:
            node.close()
