"""A node of `ticketrail init --secure`, which takes nothing without TLS."""

from __future__ import annotations

import contextlib
import os
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from conftest import PATIENCE_S

import ticketrail
from ticketrail import Cluster

ROOT = Path(__file__).parents[3]


def free_port(held: contextlib.ExitStack) -> int:
    """A node also takes the ports 100 and 200 above it. Linux lets it listen beside these sockets."""
    while True:
        with contextlib.suppress(OSError, OverflowError):
            port = 0
            for step in (0, 100, 200):
                one = held.enter_context(socket.socket())
                one.bind(("127.0.0.1", port + step))
                one.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                port = port or one.getsockname()[1]
            if sys.platform != "linux":
                held.close()
            return port


@pytest.fixture(scope="module")
def secure(program: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[str, Path]]:
    """The node's endpoint, and its CA."""
    folder = tmp_path_factory.mktemp("secure")
    environment = {name: value for name, value in os.environ.items() if not name.startswith("TICKETRAIL_")}
    environment["TICKETRAIL_CONTEXTS_FILE"] = str(folder / "contexts.toml")
    with contextlib.ExitStack() as held:
        endpoint, ca = f"127.0.0.1:{free_port(held)}", folder / "ticketrail-ca.pem"
        init = [
            program,
            "init",
            "--secure",
            "--nodes",
            endpoint,
            "--to",
            str(folder),
            "--data-dir",
            str(folder / "data"),
        ]
        subprocess.run(init, check=True, env=environment)
        node = subprocess.Popen([program, "serve", "--config", str(folder / "ticketrail-1.toml")], env=environment)
        held.callback(node.wait)
        held.callback(node.kill)
        with Cluster(endpoint, ca=ca, timeout=PATIENCE_S) as cluster:
            cluster.create_namespace("default")
        yield endpoint, ca


def test_a_worker_gets_what_is_published(secure: tuple[str, Path]) -> None:
    endpoint, ca = secure
    sizes: list[int] = []
    with Cluster(endpoint, ca=ca, timeout=PATIENCE_S) as cluster:
        cluster.create_queue("orders")
        cluster.publish("orders", b"7", bytes(1 << 20))
        with cluster.work("orders", lambda message: sizes.append(len(message.body))) as worker:
            worker.wait_until_idle(timeout=PATIENCE_S)
    assert sizes == [1, 1 << 20]


def test_a_client_without_the_ca_is_told_what_to_do(secure: tuple[str, Path]) -> None:
    endpoint, ca = secure
    with Cluster(endpoint, timeout=PATIENCE_S) as plain, pytest.raises(ticketrail.Error, match="`ca=`") as caught:
        plain.publish("orders", "7")
    assert caught.value.reason == "TLS_REQUIRED"
    with Cluster(f"https://{endpoint}", timeout=PATIENCE_S) as cluster:
        with pytest.raises(ticketrail.TlsFailed, match="issued by `Ticketrail CA .* in TICKETRAIL_CA"):
            cluster.publish("orders", "7")
    with Cluster(f"127.0.0.1:{int(endpoint.split(':')[1]) + 100}", ca=ca, timeout=PATIENCE_S) as cluster:
        with pytest.raises(ticketrail.TlsFailed, match="not to its `peer_listen`"):
            cluster.publish("orders", "7")


def test_an_example_and_the_stubs_of_the_page_connect(secure: tuple[str, Path]) -> None:
    def output(*arguments: str, **variables: str) -> str:
        command, environment = [sys.executable, *arguments], {**os.environ, **variables}
        return subprocess.check_output(command, cwd=ca.parent, env=environment, text=True, timeout=PATIENCE_S)

    endpoint, ca = secure
    section = (ROOT / "proto/README.md").read_text().split("\n## TLS\n")[1]
    block = section.split("```python\n")[1].split("```")[0]
    assert output("-c", block.replace("10.0.0.1:7400", endpoint)) == "node 1\n"
    with Cluster(endpoint, ca=ca, timeout=PATIENCE_S) as cluster:
        cluster.create_queue("payments")
    example = str(ROOT / "examples/python/publish.py")
    said = output(example, "payments", "1", TICKETRAIL_ENDPOINTS=endpoint, TICKETRAIL_CA=str(ca))
    assert said == "confirmed message 1\n"
