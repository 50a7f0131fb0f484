"""A node of `ticketrail init --secure`, which takes nothing without TLS and a login."""

from __future__ import annotations

import asyncio
import contextlib
import os
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from conftest import PATIENCE_S
from worker_probes import replace_late, until

import ticketrail
from ticketrail import AsyncCluster, Cluster, ExclusiveQueue, NewSecret, Permission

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
        with admin((endpoint, ca)) as cluster:
            cluster.create_namespace("default")
        yield endpoint, ca


def admin(secure: tuple[str, Path]) -> Cluster:
    endpoint, ca = secure
    return Cluster(endpoint, ca=ca, token_file=ca.with_name("admin.token"), timeout=PATIENCE_S)


def new_user(
    cluster: Cluster, name: str, secret: NewSecret, right: ticketrail.Right, queue: str
) -> ticketrail.CreateUserResponse:
    cluster.create_queue(queue)
    rights = [Permission(right=right, name=queue)]
    return cluster.users.CreateUser(ticketrail.CreateUserRequest(name=name, permissions=rights, secret=secret))


def test_a_worker_gets_what_is_published(secure: tuple[str, Path]) -> None:
    sizes: list[int] = []
    with admin(secure) as cluster:
        cluster.create_queue("orders")
        cluster.publish("orders", b"7", bytes(1 << 20))
        with cluster.work("orders", lambda message: sizes.append(len(message.body))) as worker:
            worker.wait_until_idle(timeout=PATIENCE_S)
    assert sizes == [1, 1 << 20]


def test_a_worker_follows_its_token_file_and_ends_with_its_right(
    secure: tuple[str, Path], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (endpoint, ca), file = secure, tmp_path / "token"
    with admin(secure) as cluster:
        created = new_user(cluster, "billing", NewSecret(token=True), ticketrail.RIGHT_CONSUME, "invoices")
        file.write_text(created.token)
        with Cluster(endpoint, ca=ca, token_file=file, timeout=PATIENCE_S) as billing:
            worker = billing.work("invoices", lambda _: None).start()
            added = cluster.users.AddSecret(ticketrail.AddSecretRequest(user="billing", secret=NewSecret(token=True)))
            replace_late(file, added.token, monkeypatch)
            cluster.users.EndSecret(ticketrail.EndSecretRequest(user="billing", secret_id=created.user.secrets[0].id))
            cluster.publish("invoices", "7")
            until(lambda: cluster.stats("invoices").acknowledged)
            cluster.users.UpdateUser(ticketrail.UpdateUserRequest(name="billing", replace_permissions=True))
            with pytest.raises(ticketrail.NotAllowed, match="user allow billing consume invoices"):
                worker.wait(PATIENCE_S)


def test_who_may_only_publish_gets_answers(secure: tuple[str, Path]) -> None:
    (endpoint, ca), answers, seen = secure, ExclusiveQueue(), []
    with pytest.raises(RuntimeError, match="start its worker first"):
        print(answers.name)

    async def ask() -> None:
        async with AsyncCluster(endpoint, ca=ca, user="ada", password="grüße: 1234", timeout=PATIENCE_S) as ada:
            with pytest.raises(ticketrail.NotAllowed):
                await ada.receive("sums")
            with ada.blocking.work(answers, lambda answer: seen.append(answer.text())):
                await ada.publish("sums", "3 + 4", reply_to=answers.name)
                (question,) = cluster.receive("sums")
                cluster.publish(question.reply_to, "7")
                until(lambda: seen)

    with admin(secure) as cluster:
        new_user(cluster, "ada", NewSecret(password="grüße: 1234"), ticketrail.RIGHT_PUBLISH, "sums")
        asyncio.run(ask())
    assert seen == ["7"]
    with Cluster(endpoint, ca=ca, timeout=PATIENCE_S) as anonymous, pytest.raises(ticketrail.NotLoggedIn):
        anonymous.publish("sums", "7")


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
        command, environment = [sys.executable, *arguments], {**os.environ, "TICKETRAIL_TOKEN": token, **variables}
        return subprocess.check_output(command, cwd=ca.parent, env=environment, text=True, timeout=PATIENCE_S)

    endpoint, ca = secure
    token = ca.with_name("admin.token").read_text().strip()
    for heading, expected in {"TLS": "node 1\n", "Authentication": "admin\n"}.items():
        section = (ROOT / "proto/README.md").read_text().split(f"\n## {heading}\n")[1]
        block = section.split("```python\n")[1].split("```")[0]
        assert output("-c", block.replace("10.0.0.1:7400", endpoint)) == expected
    with admin(secure) as cluster:
        cluster.create_queue("payments")
    example = str(ROOT / "examples/python/publish.py")
    said = output(example, "payments", "1", TICKETRAIL_ENDPOINTS=endpoint, TICKETRAIL_CA=str(ca))
    assert said == "confirmed message 1\n"
