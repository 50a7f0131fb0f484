"""What a client sends as its login, to a server that stands for a node. `test_tls_node.py` logs in to a real one."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import grpc
import pytest
from conftest import PATIENCE_S
from worker_probes import replace_late

import ticketrail
from ticketrail import AsyncCluster, Cluster, InvalidLogin
from ticketrail.login import basic
from ticketrail.v1 import queue_admin_service_pb2_grpc as administering

SECRET = "trk1_hunter22"


class Door(administering.QueueAdminServiceServicer):
    """Lets one `authorization` in, and notes all."""

    endpoint = ""

    def __init__(self) -> None:
        self.accepted, self.seen = f"Bearer {SECRET}", []

    def GetQueueStats(self, request: Any, context: Any) -> Any:
        self.seen.append(dict(context.invocation_metadata()).get("authorization"))
        if self.seen[-1] != self.accepted:
            context.set_trailing_metadata([("ticketrail-reason", "NOT_LOGGED_IN")])
            context.abort(grpc.StatusCode.UNAUTHENTICATED, "the login is wrong")
        return ticketrail.GetQueueStatsResponse()


@pytest.fixture
def door() -> Iterator[Door]:
    door, server = Door(), grpc.server(ThreadPoolExecutor(1))
    administering.add_QueueAdminServiceServicer_to_server(door, server)
    door.endpoint = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
    server.start()
    yield door
    server.stop(None).wait()


def test_keywords_win_over_variables_and_a_refusal_is_final(door: Door, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TICKETRAIL_TOKEN", f"{SECRET}\r\n")
    with ticketrail.connect(door.endpoint) as channel:
        stub = administering.QueueAdminServiceStub(channel)
        stub.GetQueueStats(ticketrail.GetQueueStatsRequest(), PATIENCE_S, [("trace", "7")])
    with Cluster(door.endpoint, user="Aladdin", password="open sesame", timeout=PATIENCE_S) as cluster:
        with pytest.raises(ticketrail.NotLoggedIn):
            cluster.stats("orders")
    assert door.seen == [door.accepted, "Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ=="]


def test_a_token_file_is_read_again_after_a_refusal(door: Door, tmp_path: Path) -> None:
    (file := tmp_path / "token").write_text("first\n")
    cluster = AsyncCluster(door.endpoint, token_file=file, timeout=PATIENCE_S)
    calls = {
        "utf-8-sig": lambda: cluster.blocking.stats("orders"),
        "utf-16": lambda: asyncio.run(cluster.stats("orders")),
        "ascii": lambda: cluster.blocking.queues.GetQueueStats(ticketrail.GetQueueStatsRequest()),
    }
    with cluster.blocking:
        with pytest.raises(ticketrail.NotLoggedIn):
            cluster.blocking.stats("orders")
        for encoding, call in calls.items():
            file.write_bytes(f"{encoding}\r\n".encode(encoding))
            door.accepted = f"Bearer {encoding}"
            call()
    tokens = [one.removeprefix("Bearer ") for one in door.seen]
    assert tokens == ["first", "first", "utf-8-sig", "utf-8-sig", "utf-16", "utf-16", "ascii"]


@pytest.mark.parametrize("is_async", [False, True])
def test_a_call_waits_for_the_file_of_a_password_that_has_worked(
    door: Door, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_async: bool
) -> None:
    (file := tmp_path / "password").write_text("old")
    monkeypatch.setenv("TICKETRAIL_USER", "ada")
    monkeypatch.setenv("TICKETRAIL_PASSWORD_FILE", str(file))
    cluster, door.accepted = AsyncCluster(door.endpoint, timeout=PATIENCE_S), basic("ada", "old", "")
    with cluster.blocking:
        cluster.blocking.stats("orders")
        door.accepted = basic("ada", "new", "")
        replace_late(file, "new", monkeypatch)
        asyncio.run(cluster.stats("orders")) if is_async else cluster.blocking.stats("orders")
    assert len(door.seen) == 3


@pytest.mark.parametrize(
    ("variables", "words"),
    [
        ({"TOKEN": SECRET, "CERTIFICATE": "a"}, "`TICKETRAIL_TOKEN` and `TICKETRAIL_CERTIFICATE` are both"),
        ({"PASSWORD": SECRET}, "without `TICKETRAIL_USER`"),
        ({"USER": "ada"}, "without `TICKETRAIL_PASSWORD`"),
        ({"CERTIFICATE": "a"}, "without `TICKETRAIL_KEY`"),
        ({"TOKEN": f"{SECRET} x"}, "a character that no token has"),
        ({"TOKEN_FILE": SECRET}, "cannot be read"),
        ({"USER": "ada", "PASSWORD_FILE": SECRET}, "cannot be read"),
        ({"CERTIFICATE": __file__, "KEY": __file__}, "are not a certificate and its private key"),
        ({"CERTIFICATE": "a", "KEY": f"-----BEGIN {SECRET}"}, "not their text"),
        ({"TOKEN": SECRET, "NODES": "localhost:1,[::1]:2,a.invalid:3"}, "not sent to a.invalid:3, because"),
    ],
)
def test_a_login_that_cannot_be_used_is_named_without_its_secret(
    variables: dict[str, str], words: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, value in variables.items():
        monkeypatch.setenv(f"TICKETRAIL_{name}", value)
    with pytest.raises(InvalidLogin, match=words) as caught:
        Cluster()
    assert SECRET not in repr(caught.value) and caught.value.__cause__ is None


def test_no_repr_shows_a_secret_and_no_keyword_is_overlooked(endpoints: str) -> None:
    with Cluster(endpoints, token=SECRET) as cluster:
        assert SECRET not in repr((cluster, vars(cluster), vars(cluster._line), vars(cluster._line.channel)))
        with pytest.raises(TypeError, match="has its own credentials"):
            Cluster(cluster._line.channel, token=SECRET)
    for make in (Cluster, AsyncCluster, ticketrail.connect):
        with pytest.raises(TypeError, match="did you mean `token`"):
            make(tokn=SECRET)
