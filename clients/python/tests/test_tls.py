"""Which certificates a client accepts, and what it says of the others."""

from __future__ import annotations

import asyncio
import contextlib
import queue as queues
import re
import socket
import ssl
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, TypeAlias

import grpc
import pytest
from conftest import PATIENCE_S
from tls_fronts import Ca, Front, openssl

import ticketrail
from ticketrail import AsyncCluster, Cluster, InvalidCa, TlsFailed, encrypted, retry
from ticketrail.channel import OPTIONS

NewFront: TypeAlias = Callable[..., Front]


@pytest.fixture(scope="module")
def ca(tmp_path_factory: pytest.TempPathFactory) -> Ca:
    return Ca(tmp_path_factory.mktemp("ca"), "Ours")


@pytest.fixture(scope="module")
def other_ca(ca: Ca) -> Ca:
    return Ca(ca.folder, "Theirs")


@pytest.fixture
def front(ca: Ca, endpoints: str) -> Iterator[NewFront]:
    fronts: list[Front] = []

    def new(names: str = "DNS:ticketrail", by: Ca = ca, days: int = 1) -> Front:
        fronts.append(Front(by.issue(names, days), endpoints))
        return fronts[-1]

    yield new
    for one in fronts:
        one.stop()


@pytest.fixture(autouse=True)
def surroundings(monkeypatch: pytest.MonkeyPatch) -> None:
    """No name server is asked: each name is this machine, also at an address on which nobody listens."""

    def look_up(name: str, port: Any, *_: object, **__: object) -> list[tuple[Any, ...]]:
        ips = ["127.0.0.1", "127.0.0.2"] if name == "both.test" else ["127.0.0.1"]
        return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", (ip, int(port))) for ip in ips]

    monkeypatch.setattr(socket, "getaddrinfo", look_up)
    monkeypatch.setattr(ticketrail.addresses, "FIRST_LOOKUP_WAIT_S", PATIENCE_S)
    monkeypatch.setattr(encrypted, "HANDSHAKES_WAIT_S", PATIENCE_S)
    monkeypatch.setattr(encrypted, "OTHERS_WAIT_S", PATIENCE_S)


@pytest.fixture
def quick(monkeypatch: pytest.MonkeyPatch) -> None:
    """gRPC's own attempts take 3 s."""
    monkeypatch.setattr(ticketrail.channel, "OPTIONS", [*OPTIONS, ("grpc.enable_retries", 0)])
    monkeypatch.setattr(ticketrail.nodes, "RENEWED_AFTER_S", 0.1)


def until(holds: Callable[[], object]) -> None:
    end = time.monotonic() + PATIENCE_S
    while not holds():
        assert time.monotonic() < end
        time.sleep(0.01)


def refusal(nodes: str, **options: Any) -> str:
    with Cluster(nodes, timeout=PATIENCE_S, **options) as cluster, pytest.raises(TlsFailed) as caught:
        cluster.publish("orders", "7")
    assert caught.value.reason == "TLS_FAILED"
    return str(caught.value)


@pytest.mark.parametrize(
    ("names", "host", "server_name"),
    [
        ("DNS:ticketrail", "127.0.0.1", None),
        ("DNS:ticketrail", "a.test", None),
        ("IP:127.0.0.1", "127.0.0.1", None),
        ("DNS:*.nodes.test", "A.nodes.test", None),
        ("DNS:both.test", "both.test", None),
        ("DNS:broker.test", "127.0.0.1", "broker.test"),
    ],
)
def test_a_certificate_is_for_the_host_or_the_cluster_or_the_given_name(
    names: str, host: str, server_name: str | None, ca: Ca, front: NewFront, queue: str
) -> None:
    with Cluster(f"{host}:{front(names).port}", ca=ca.file, server_name=server_name, timeout=PATIENCE_S) as cluster:
        assert cluster.publish(queue, "7").queues == 1


def test_an_intermediate_ca_is_enough(ca: Ca, front: NewFront, queue: str) -> None:
    issuing = Ca(ca.folder, "Issuing", parent=ca)
    with Cluster(front(by=issuing).endpoint, ca=issuing.file, timeout=PATIENCE_S) as cluster:
        assert cluster.publish(queue, "7").queues == 1


def test_an_expired_root_may_stand_before_its_renewal(ca: Ca, front: NewFront, queue: str, tmp_path: Path) -> None:
    openssl("x509", "-in", ca.file, "-signkey", ca.key, "-days", 0, "-out", old := tmp_path / "old.pem")
    expired_by = time.time() + 1
    endpoint = front().endpoint
    until(lambda: time.time() > expired_by)
    assert "renew that CA" in refusal(endpoint, ca=old)
    with Cluster(endpoint, ca=old.read_text() + ca.file.read_text(), timeout=PATIENCE_S) as cluster:
        assert cluster.publish(queue, "7").queues == 1


def test_a_wrong_pair_of_files_is_named(ca: Ca, other_ca: Ca, front: NewFront, queue: str, tmp_path: Path) -> None:
    text, file = ca.file.read_text(), tmp_path / "client.pem"
    for data, words in {
        other_ca.file.read_bytes(): "do not belong together",
        text.encode("utf-16"): "client.pem is UTF-16",
        ssl.PEM_cert_to_DER_cert(text): "client.pem is binary",
        ca.key.read_bytes(): "client.pem has no whole certificate",
    }.items():
        file.write_bytes(data)
        with pytest.raises(ticketrail.InvalidLogin, match=words):
            Cluster(ca=ca.file, certificate=file, key=ca.key)
    file.write_bytes(text.encode("utf-8-sig"))
    with Cluster(front().endpoint, ca=ca.file, certificate=file, key=ca.key, timeout=PATIENCE_S) as cluster:
        assert cluster.publish(queue, "7").queues == 1


def test_a_client_certificate_that_ends_the_handshake_is_named(ca: Ca, other_ca: Ca) -> None:
    def refuse() -> None:
        plain, _ = listener.accept()
        with contextlib.suppress(ssl.SSLError):
            context.wrap_socket(plain.dup(), server_side=True)
        with plain, contextlib.suppress(OSError):
            plain.makefile("rb").read()  # a reset might overtake the alert

    context, own = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), other_ca.issue("DNS:ada")
    context.load_cert_chain(ca.issue("DNS:ticketrail"))
    context.verify_mode = ssl.CERT_REQUIRED
    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as pool:
        pool.submit(refuse)
        said = refusal(f"127.0.0.1:{listener.getsockname()[1]}", ca=ca.file, certificate=own, key=own)
    assert "it refuses this client's certificate" in said


def test_a_key_that_grpc_cannot_use_is_named(ca: Ca, front: NewFront, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tls_fronts.NEW_KEY", ["-newkey", "ed25519", "-nodes"])
    monkeypatch.setattr(ticketrail.diagnosis, "ANSWERED_WITHIN_S", PATIENCE_S)
    endpoint = front().endpoint
    with (
        Cluster(endpoint, ca=ca.file) as cluster,
        pytest.raises(ticketrail.Unavailable, match=f"the key of {endpoint}"),
    ):
        cluster.publish("orders", "7", timeout=0.3)


def test_each_refusal_says_what_was_wanted_and_found(
    ca: Ca, other_ca: Ca, front: NewFront, endpoints: str, capfd: pytest.CaptureFixture[str]
) -> None:
    strange, misnamed, twin = front(by=other_ca), front("DNS:b.test,IP:10.0.0.1"), Ca(ca.folder, "Ours")
    assert refusal(strange.endpoint, ca=ca.file) == (
        f"TLS with {strange.endpoint} failed: its certificate was issued by `Theirs`, but `ca` ({ca.file}) trusts only "
        "`Ours`; give the cluster's CA, such as `ticketrail-ca.pem`, as `ca=` or in TICKETRAIL_CA"
    )
    assert "`Theirs`, which is not among this machine's CAs" in refusal(f"https://{strange.endpoint}")
    assert "has another key" in refusal(misnamed.endpoint, ca=twin.file)
    wrong_name = "is for `b.test`, `10.0.0.1`, not for `both.test` or `ticketrail`; connect by"
    assert wrong_name in refusal(f"both.test:{misnamed.port}", ca=ca.file)
    assert "not for `c.test`; correct `server_name`" in refusal(front().endpoint, ca=ca.file, server_name="c.test")
    assert re.search("expired on 2.* UTC, and this machine's clock says", refusal(front(days=0).endpoint, ca=ca.file))
    assert "does not speak TLS; give the node a certificate, or connect without `ca`" in refusal(endpoints, ca=ca.file)
    assert refusal(f"{strange.endpoint},{misnamed.endpoint},{endpoints}", ca=ca.file).count("TLS with") == 3
    assert "andshake" not in capfd.readouterr().err


def test_every_kind_of_call_is_refused_at_once(ca: Ca, other_ca: Ca, front: NewFront, queue: str) -> None:
    with Cluster(front(by=other_ca).endpoint, ca=ca.file, timeout=PATIENCE_S) as cluster:
        calls: list[Callable[[], object]] = [
            lambda: cluster.purge(queue),
            lambda: cluster.producer("orders.txt"),
            lambda: list(cluster.read_stream("events", follow=True)),
            lambda: cluster.topology.ListQueues(ticketrail.ListQueuesRequest()),
            lambda: cluster.topology.ListQueues.future(ticketrail.ListQueuesRequest()).result(),
            lambda: cluster.work(queue, print, outage_timeout=PATIENCE_S).start(),
        ]
        for call in calls:
            with pytest.raises(TlsFailed, match="^TLS with .* issued by `Theirs`"):
                call()


def test_asyncio_has_the_same(ca: Ca, other_ca: Ca, front: NewFront, queue: str) -> None:
    async def publish(authority: Ca) -> int:
        async with AsyncCluster(endpoint, ca=authority.file, timeout=PATIENCE_S) as cluster:
            return (await cluster.publish(queue, "7")).queues

    endpoint = front().endpoint
    assert asyncio.run(publish(ca)) == 1
    with pytest.raises(TlsFailed, match="issued by `Ours`"):
        asyncio.run(publish(other_ca))


def test_a_refused_node_is_told_and_left_out(
    ca: Ca, front: NewFront, queue: str, nowhere: str, caplog: pytest.LogCaptureFixture
) -> None:
    expired = front(days=0)
    with Cluster([expired.endpoint, front().endpoint], ca=ca.file, timeout=PATIENCE_S) as cluster:
        assert [cluster.publish(queue, "7").queues for _ in range(3)] == [1, 1, 1]
    assert caplog.text.count(f"TLS with {expired.endpoint} failed: its certificate expired") == 1
    # The other node may still come.
    with Cluster([expired.endpoint, nowhere], ca=ca.file) as cluster:
        # The first call starts the handshake, and may be over before it.
        with pytest.raises(ticketrail.Unavailable, match="the cluster at"):
            cluster.publish(queue, "7", timeout=0.3)
        until(cluster._line.nodes.own().encrypted.refusals)
        with pytest.raises(ticketrail.Unavailable, match="does not serve: .* expired on") as caught:
            cluster.publish(queue, "7", timeout=0.3)
    assert not isinstance(caught.value, TlsFailed)


@pytest.mark.usefixtures("quick")
def test_nodes_with_a_public_certificate_each_stand_in_for_each_other(
    ca: Ca, front: NewFront, queue: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As with certbot: a chain, the system's CAs, and only the node's own name."""

    def serving() -> int:
        return sum(map(encrypted.is_ready, cluster._line.nodes.own().channels()))

    monkeypatch.setenv("SSL_CERT_FILE", str(ca.file))
    issuing = Ca(ca.folder, "Issuing", parent=ca)
    first, second = front("DNS:a.test", by=issuing), front("DNS:b.test", by=issuing)
    bodies: queues.SimpleQueue[str] = queues.SimpleQueue()
    with Cluster(f"https://a.test:{first.port},https://b.test:{second.port}", timeout=PATIENCE_S) as cluster:
        with cluster.work(queue, lambda message: bodies.put(message.text())):
            until(lambda: serving() == 2)
            first.stop()
            until(lambda: serving() == 1)
            cluster.publish(queue, "after")
            assert bodies.get(timeout=PATIENCE_S) == "after"
    assert (first.asked_for, second.asked_for) == ({"a.test"}, {"b.test"})


@pytest.mark.usefixtures("quick")
def test_workers_and_producers_wait_for_a_new_ca_and_read_it_from_the_file(
    ca: Ca,
    other_ca: Ca,
    front: NewFront,
    queue: str,
    tmp_path: Path,
    caplog: pytest.LogCaptureFixture,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def is_refused() -> bool:
        try:
            return not cluster.stats(queue)
        except TlsFailed:
            return True

    monkeypatch.setattr(retry, "TOLD_AFTER_S", 0)
    node, file = front(), tmp_path / "ca.pem"
    file.write_text(ca.file.read_text())
    bodies: queues.SimpleQueue[str] = queues.SimpleQueue()
    with Cluster(node.endpoint, ca=file, timeout=PATIENCE_S) as cluster, ThreadPoolExecutor() as pool:
        with cluster.producer(queue) as producer, cluster.work(queue, lambda message: bodies.put(message.text())):
            node.restart_with(other_ca.issue("DNS:ticketrail"))
            until(is_refused)
            published = pool.submit(producer.publish, queue, "waited")
            until(lambda: re.search("Publish is tried again.* issued by `Theirs`", caplog.text))
            file.write_text(ca.file.read_text() + other_ca.file.read_text())
            assert published.result().queues == 1
            assert bodies.get(timeout=PATIENCE_S) == "waited"


def test_a_ca_is_read_as_people_keep_it(
    ca: Ca, other_ca: Ca, front: NewFront, queue: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    text = ca.file.read_text()
    windows = "\ufeff" + text.replace("\n", "\r\n")
    forms: list[Any] = [text, text.encode(), text.replace("\n", "\n   "), f"# ours\n{other_ca.file.read_text()}{text}"]
    for encoding in ("utf-8", "utf-16-le", "utf-16-be"):
        (tmp_path / encoding).write_bytes(windows.encode(encoding))
        forms.append(str(tmp_path / encoding))
    monkeypatch.setenv("TICKETRAIL_ENDPOINTS", front("DNS:broker.test").endpoint)
    monkeypatch.setenv("TICKETRAIL_SERVER_NAME", "broker.test")
    monkeypatch.setenv("TICKETRAIL_CA", text)
    for form in (*forms, None):
        with Cluster(ca=form, timeout=PATIENCE_S) as cluster:
            assert cluster.publish(queue, "7").queues == 1


def test_a_bad_ca_is_named_and_never_shown(ca: Ca, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    text, key, file = ca.file.read_text(), ca.key.read_text(), tmp_path / "ca.pem"
    faults = {
        b"": "is empty",
        text[:300].encode(): "is incomplete",
        (text + text[:8]).encode(): "is incomplete",
        (text[:100] + text[165:]).encode(): "has a damaged certificate",
        key.encode(): "has no certificate, only `PRIVATE KEY`",
        key[:100].encode(): "is incomplete",
        b"<html>": "has no certificate: it is not PEM",
        ssl.PEM_cert_to_DER_cert(text): "is binary",
    }
    monkeypatch.setenv("TICKETRAIL_CA", str(file))
    with pytest.raises(InvalidCa, match=r"`TICKETRAIL_CA` \(.*ca.pem\) cannot be read: No such file"):
        Cluster()
    for data, words in faults.items():
        file.write_bytes(data)
        for given in (None, data):
            with pytest.raises(InvalidCa, match=words) as caught:
                Cluster(ca=given)
            assert caught.value.reason == "INVALID_CA" and key.splitlines()[1] not in str(caught.value)


def test_settings_that_contradict_each_other_are_refused(ca: Ca, nowhere: str) -> None:
    for nodes, options in {
        f"http://{nowhere}": {"ca": ca.file},
        f"{nowhere},http://{nowhere}": {"server_name": "a.test"},
        f"https://{nowhere},http://{nowhere}": {},
    }.items():
        with pytest.raises(ValueError, match="`http://` is unencrypted, but TLS is asked for by `"):
            Cluster(nodes, **options)
    with pytest.raises(ValueError, match="`server_name` is not a DNS name"):
        Cluster(server_name="a.test:7400")
    with pytest.raises(TypeError, match="`ca` is of type bool"):
        Cluster(ca=True)
    with grpc.insecure_channel(nowhere) as channel, pytest.raises(TypeError, match="a `channel` has its own TLS"):
        Cluster(channel=channel, ca=ca.file)
