"""One node for all tests, started from the program that TICKETRAIL_BIN names. Each test has queues of its own."""

from __future__ import annotations

import itertools
import os
import shutil
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import grpc
import pytest

import ticketrail
from ticketrail.errors import is_passing

PATIENCE_S = 60  # for a machine under load; no test that passes waits for it
NUMBERS = itertools.count(1)

# After a few seconds the package does without a hint, a queue's settings or a last answer, or logs that it waits.
SHORT_LIMITS = (
    "client.HINT_WITHIN_S",
    "async_worker.CANCELLED_WITHIN_S",
    "diagnosis.AWAITED_S",
    "engine.consumer.CALL_WITHIN_S",
    "engine.failures.ANSWER_WITHIN_S",
    "engine.outage.SILENT_S",
    "engine.supervisor.OPENED_WITHIN_S",
    "engine.supervisor.SETTLED_WITHIN_S",
    "login.RENEWAL_WAIT_S",
    "timed.REVOKED_GRACE_S",
)


class Node:
    """A cluster of one node, on free ports of this machine."""

    def __init__(self, program: str, folder: Path) -> None:
        self.program, self.folder = program, folder
        self.ports = [socket.socket(), socket.socket()]
        for one in self.ports:
            one.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            one.bind(("127.0.0.1", 0))
        self.endpoint, self.peer = (f"127.0.0.1:{one.getsockname()[1]}" for one in self.ports)
        # Linux lets the node listen beside these sockets, and gives their ports to nobody who asks for a free one.
        if sys.platform != "linux":
            self.free_ports()
        self.members = [self]
        self.process: subprocess.Popen[bytes] | None = None

    def launch(self) -> None:
        command = [
            self.program,
            "serve",
            "--node-id",
            str(self.members.index(self) + 1),
            "--data-dir",
            str(self.folder / "data"),
        ]
        command += ["--listen", self.endpoint, "--peer-listen", self.peer]
        command += [
            "--bootstrap",
            ",".join(f"{id}={one.peer}@{one.endpoint}" for id, one in enumerate(self.members, 1)),
        ]
        environment = {name: value for name, value in os.environ.items() if not name.startswith("TICKETRAIL_")}
        # Every second node runs the multi-threaded scheduler, whatever cores this machine has.
        turn = int(os.environ.get("TICKETRAIL_TEST_SEED", "0")) + self.members.index(self)
        environment["TICKETRAIL_WORKER_THREADS"] = os.environ.get("TICKETRAIL_WORKER_THREADS", "1" if turn % 2 else "4")
        with (self.folder / "log").open("ab") as output:
            self.process = subprocess.Popen(command, stdout=output, stderr=output, env=environment)

    def start(self) -> None:
        """Starts it, also after `kill`, and returns when it serves."""
        self.launch()
        log = self.folder / "log"
        end = time.monotonic() + PATIENCE_S
        while self.process.poll() is None and time.monotonic() < end:
            try:
                with ticketrail.Cluster(self.endpoint, timeout=0.5) as cluster:
                    cluster.create_namespace("default")
                    view = cluster.nodes.GetCluster(ticketrail.GetClusterRequest())
                if view.state_machine_version == view.nodes[0].state_machine_version_max:  # else no streams yet
                    return
            except grpc.RpcError as error:
                if not is_passing(error):
                    raise
            time.sleep(0.05)
        self.kill()
        pytest.fail(f"the node does not serve:\n{log.read_text()}")

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()

    def free_ports(self) -> None:
        for one in self.ports:
            one.close()


@pytest.fixture(scope="session")
def program() -> str:
    found = os.environ.get("TICKETRAIL_BIN") or shutil.which("ticketrail")
    if not found:
        pytest.exit("set TICKETRAIL_BIN to the program `ticketrail`, such as target/debug/ticketrail", returncode=2)
    return os.path.abspath(found)


@pytest.fixture(scope="session", autouse=True)
def endpoints(program: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The address of the shared node. The environment names it, so no test can reach another cluster by default."""
    node = Node(program, tmp_path_factory.mktemp("shared"))
    with pytest.MonkeyPatch.context() as patch:
        for name in [name for name in os.environ if name.startswith("TICKETRAIL_")]:
            patch.delenv(name)
        patch.setenv("TICKETRAIL_ENDPOINTS", node.endpoint)
        try:
            node.start()
            yield node.endpoint
        finally:
            node.kill()
            node.free_ports()


@pytest.fixture(autouse=True)
def patience(monkeypatch: pytest.MonkeyPatch) -> None:
    """A machine that stalls must not change what the package says or does."""
    for name in SHORT_LIMITS:
        monkeypatch.setattr(f"ticketrail.{name}", PATIENCE_S / 3)


@pytest.fixture
def own_node(program: str, tmp_path: Path) -> Iterator[Node]:
    """A node for a test that kills it. It is not started yet."""
    node = Node(program, tmp_path)
    yield node
    node.kill()
    node.free_ports()


@pytest.fixture
def nowhere() -> Iterator[str]:
    """An address that refuses connections. Its port is taken, so that nobody else can listen there."""
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{taken.getsockname()[1]}"


@pytest.fixture
def cluster(endpoints: str) -> Iterator[ticketrail.Cluster]:
    with ticketrail.Cluster(endpoints, timeout=PATIENCE_S) as cluster:
        yield cluster


@pytest.fixture
def new_name() -> Callable[[], str]:
    """Gives names that no other test has."""
    return lambda: f"test-{next(NUMBERS)}"


@pytest.fixture
def new_queue(cluster: ticketrail.Cluster, new_name: Callable[[], str]) -> Callable[..., str]:
    """Creates a queue with the keywords of `create_queue`, and returns its name."""

    def create(**settings: Any) -> str:
        return cluster.create_queue(new_name(), **settings).name

    return create


@pytest.fixture
def queue(new_queue: Callable[..., str]) -> str:
    """The name of an empty queue."""
    return new_queue()


@pytest.fixture
def stream(cluster: ticketrail.Cluster, new_name: Callable[[], str]) -> str:
    """The name of an empty stream that keeps everything."""
    return cluster.create_stream(new_name(), keep_forever=True).name
