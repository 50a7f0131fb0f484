"""Kafka's clients log in by SASL or with a certificate, and TLS holds for them as it does for gRPC."""

import asyncio
import contextlib
import itertools
import json
import struct

import aiokafka
import kafka
import pytest
import rdkafka
from batches import Record
from raw import Error, ok
from sasl import MECHANISMS, SCRAM, Scram, authenticate, send
from support import PASSWORD, PATIENCE_S, Site, wait_for


def denial(answer):
    assert answer.error_code == Error.SASL_AUTHENTICATION_FAILED
    return answer.error_message


def is_served(raw):
    with contextlib.suppress(ConnectionError):
        return bool(raw.call("Metadata", topics=[]).brokers)
    return False


def librdkafka_settings(site, protocol, mechanism, user, secret):
    settings = {"security.protocol": protocol, "ssl.ca.location": str(site.ca)}
    if mechanism:
        return settings | {"sasl.mechanism": mechanism, "sasl.username": user, "sasl.password": secret}
    files = site.folder / user
    return settings | {"ssl.certificate.location": f"{files}.pem", "ssl.key.location": f"{files}.key"}


def python_settings(site, protocol, mechanism, user, secret):
    sasl = {"sasl_mechanism": mechanism, "sasl_plain_username": user, "sasl_plain_password": secret}
    settings = {"bootstrap_servers": site.node.kafka_address, "security_protocol": protocol}
    return settings | {"ssl_context": site.tls(None if mechanism else user)} | (sasl if mechanism else {})


def by_confluent_kafka(site, topic, *login):
    rdkafka.produce(rdkafka.producer(site.node, librdkafka_settings(site, *login)), topic, [Record(b"hello")])


def by_kcat(site, topic, *login):
    settings = [f"-X{name}={value}" for name, value in librdkafka_settings(site, *login).items()]
    rdkafka.kcat(site.node, *settings, "-P", "-t", topic, input="hello\n")


def by_kafka_python(site, topic, *login):
    with contextlib.closing(kafka.KafkaProducer(**python_settings(site, *login))) as producer:
        producer.send(topic, b"hello").get(PATIENCE_S)


def by_aiokafka(site, topic, *login):
    async def produce():
        async with aiokafka.AIOKafkaProducer(**python_settings(site, *login)) as producer:
            await producer.send_and_wait(topic, b"hello")

    asyncio.run(asyncio.wait_for(produce(), PATIENCE_S))


CLIENTS = [by_kafka_python, by_kcat, by_confluent_kafka, by_aiokafka]
WAYS = [*(("SASL_SSL", one) for one in MECHANISMS), ("SSL", None), *(("SASL_PLAINTEXT", one) for one in SCRAM)]
CASES = [
    pytest.param(client, *way, marks=[] if CLIENTS.index(client) == WAYS.index(way) else pytest.mark.slow)
    for client, way in itertools.product(CLIENTS, WAYS)
]


@pytest.mark.parametrize(("produce", "protocol", "mechanism"), CASES)
def test_a_client_logs_in(closed, ops, name, produce, protocol, mechanism):
    if not mechanism:
        closed.cli("certificate", "client", name)
    token = closed.user(name, *([] if mechanism else ["--certificate", name]), rights="publish")
    produce(closed, ops.create(name), protocol, mechanism, name, token)
    assert ops.values(name) == [b"hello"]


@pytest.mark.slow
@pytest.mark.parametrize("produce", [by_confluent_kafka, by_kcat, by_aiokafka])
def test_scram_takes_any_name_and_password(closed, ops, name, produce):
    user, password = f"CN=zoë,OU={name}", "pässword, =\N{ROMAN NUMERAL NINE}"
    closed.cli("user", "create", user, "--password", "--scram", input=password)
    closed.cli("user", "allow", user, "publish", ops.create(name))
    produce(closed, name, "SASL_SSL", "SCRAM-SHA-512", user, password)
    assert ops.values(name) == [b"hello"]


def test_a_password_works_with_scram_only_on_request(closed, secure):
    def works_with_scram():
        return json.loads(closed.cli("--output=json", "user", "show", "ada"))["secrets"][-1]["scram"]

    closed.user("ada", "--password")
    assert "user password NAME --scram" in denial(authenticate(secure(), "ada", PASSWORD))
    assert "has no secret that works with SCRAM" in closed.cli("audit", "--refused", "--user=ada")
    assert not works_with_scram()
    closed.cli("user", "password", "ada", "--scram", input=PASSWORD)
    assert works_with_scram()
    for mechanism in MECHANISMS:
        ok(authenticate(secure(), "ada", PASSWORD, mechanism))
    assert "--scram" in closed.cluster.cli("user", "password", "ada", env=closed.env, input=PASSWORD).stderr
    denial(authenticate(secure(), "ada", PASSWORD))


def test_a_failed_login_reveals_no_user(closed, secure, name):
    before = Scram(secure(), name).challenge
    closed.user(name)
    after, other = Scram(secure(), name).challenge, Scram(secure(), "nobody").challenge
    assert before["s"] == after["s"] != other["s"] and before["i"] == after["i"]
    for mechanism in MECHANISMS:
        raw = secure()
        wrong = denial(authenticate(raw, name, "wrong", mechanism))
        assert raw.is_closed() and wrong == denial(authenticate(secure(), "nobody", "wrong", mechanism))


def test_a_proof_works_only_in_its_own_exchange_and_for_its_own_user(closed, secure, name):
    token, first, second = closed.user(name), secure(), secure()
    last = Scram(first, name).last_token(token)
    ok(send(first, last))
    Scram(second, name)
    assert "nonce" in denial(send(second, last))
    denial(authenticate(secure(), "ops", token))


@pytest.mark.slow
def test_wrong_passwords_delay_a_password_but_no_token(closed, secure, name):
    def has_paused():
        return "too many wrong passwords" in closed.cli("audit", "--refused", f"--user={name}")

    def guess():
        denial(authenticate(secure(), name, "wrong"))

    token = closed.user(name)
    closed.cli("user", "password", name, "--scram", input=PASSWORD)
    for _ in range(5):
        guess()
    ok(authenticate(secure(), name, token))
    assert not has_paused()
    wait_for(lambda: guess() or has_paused())
    ok(authenticate(secure(), name, PASSWORD))


@pytest.mark.parametrize("mechanism", ["PLAIN", "SCRAM-SHA-512"])
def test_both_tokens_work_during_a_rotation_until_the_old_one_expires(closed, secure, name, mechanism):
    old, new, with_old, with_new = closed.user(name), closed.cli("user", "rotate", name), secure(), secure()
    ok(authenticate(with_old, name, old, mechanism))
    ok(authenticate(with_new, name, new, mechanism))
    assert is_served(with_old)
    closed.cli("user", "end-secret", name, old.split("_")[1], "--after=100ms")
    wait_for(lambda: not is_served(with_old))
    assert "expired" in denial(authenticate(secure(), name, old, mechanism))
    assert is_served(with_new)
    closed.cli("user", "disable", name)
    assert not is_served(with_new)
    denial(authenticate(secure(), name, new, mechanism))


def test_nothing_is_served_before_the_login_is_complete(secure):
    half_way = secure()
    Scram(half_way, "ops")
    assert not is_served(half_way) and not is_served(secure())
    assert send(secure(), "\0ops\0wrong").error_code == Error.ILLEGAL_SASL_STATE
    answer = secure().call("SaslHandshake", mechanism="GSSAPI")
    assert (answer.error_code, answer.mechanisms) == (Error.UNSUPPORTED_SASL_MECHANISM, [*MECHANISMS, "OAUTHBEARER"])


def test_the_first_version_of_the_handshake_is_followed_by_bare_tokens(closed, secure):
    raw, token = secure(), f"\0ops\0{closed.env['TICKETRAIL_TOKEN']}".encode()
    ok(raw.call("SaslHandshake", 0, mechanism="PLAIN"))
    raw.socket.sendall(struct.pack(">i", len(token)) + token)
    assert raw.read_frame() == b"" and is_served(raw)


def test_plain_needs_tls_and_names_scram(closed, connect, name):
    token = closed.user(name)
    assert "SCRAM-SHA-256" in denial(authenticate(connect(closed.node), name, token, "PLAIN"))
    ok(authenticate(connect(closed.node), name, token))


@pytest.mark.slow
def test_required_tls_ends_plain_connections_and_refuses_scram_on_them(tmp_path, connect):
    with Site(tmp_path, kafka=True) as site:
        plain, safe = connect(site.node, client_id="old-mailer"), connect(site.node, tls=site.tls())
        assert is_served(plain) and "old-mailer" in site.cli("cluster", "tls")
        site.cli("cluster", "tls", "require", "--force")
        wait_for(lambda: not is_served(plain))
        late = connect(site.node)
        ok(late.call("SaslHandshake", mechanism="SCRAM-SHA-256"))
        assert "SASL_SSL" in denial(send(late, "n,,n=ada,r=1"))
        assert is_served(safe)


@pytest.mark.slow
def test_secrets_work_on_every_node_and_after_a_restart_and_are_stored_nowhere(new_cluster, connect):
    cluster = new_cluster(3)
    cluster.cli("user", "create", "ada", "--password", "--scram", input=PASSWORD)
    secrets = [cluster.cli("user", "rotate", "ada").stdout.strip(), PASSWORD]
    cluster.follower().restart()
    for node, secret, mechanism in itertools.product(cluster.nodes, secrets, MECHANISMS):
        ok(authenticate(connect(node), "ada", secret, mechanism))
    for node in cluster.nodes:
        node.stop()
    kept = (file.read_bytes() for file in cluster.folder.rglob("*") if file.is_file())
    assert not any(secret.encode() in content for content in kept for secret in secrets)
