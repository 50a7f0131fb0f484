"""A provider's JWT logs in on every protocol, with the permissions of its rules, until it expires."""

import json
import time

import jwt
import pytest
import rdkafka
import requests
import ticketrail
from adapters import Access
from adapters.amqp import Amqp
from adapters.kafka import RawKafka
from adapters.servicebus import ServiceBus
from azure.servicebus import ServiceBusMessage
from batches import Record
from providers import Provider, query_of
from single_sign_on import WORKERS, SignOnSite
from steps import refused, round_trip
from support import PATIENCE_S, wait_for
from support.fixtures import ports
from support.relay import Relay

# Long enough to connect on a busy machine.
SHORT_S = 5


@pytest.fixture(scope="module")
def provider():
    with Provider() as provider:
        yield provider


@pytest.fixture(scope="module")
def site(tmp_path_factory, pytestconfig, provider):
    with SignOnSite(tmp_path_factory.mktemp("sign-on"), provider, **ports(pytestconfig)) as site:
        yield site


def name_of(site, token):
    done = site.as_(token, "--output=json", "whoami")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)["name"]


def refusal(site, token):
    done = site.as_(token, "--timeout=3s", "whoami")
    assert done.returncode != 0, done.stdout
    return done.stderr


def has_expired(site, token):
    return "has expired" in site.as_(token, "whoami").stderr


def test_a_large_token_logs_in_with_the_permissions_of_its_rules(protocol, site):
    user = site.access(groups=["workers", *(f"group-{number:026}" for number in range(200))])
    assert len(user.token) > 9_000
    round_trip(protocol, user)
    admin = user._replace(user="ops", token=site.env["TICKETRAIL_TOKEN"])
    raw = protocol.on_one_connection()
    with refused(raw), raw(user, protocol.create(admin)) as client:
        client.receive()


def test_a_connection_ends_when_its_token_expires(protocol, site, provider):
    protocol = protocol.on_one_connection()
    user = site.access()
    queue = protocol.create(user)
    with Relay(protocol.port_of(site.node)) as relay:
        short = user._replace(port=relay.port, token=provider.token(user.user, SHORT_S))
        with protocol(short, queue) as client:
            client.publish("in time")
            (link,) = relay.links
            wait_for(lambda: has_expired(site, short.token) and link.is_closed != protocol.is_multiplexed)
            with refused(protocol):
                client.publish("late")


@pytest.mark.parametrize("algorithm", ["RS512", "PS256", "ES256", "ES384", "EdDSA"])
def test_a_new_key_works_at_once(site, provider, algorithm):
    assert name_of(site, provider.token("ada", key_id=provider.add_key(algorithm))) == "company/ada"


def resigned(token, key, algorithm):
    claims, header = jwt.decode(token, options={"verify_signature": False}), jwt.get_unverified_header(token)
    return jwt.encode(claims, key, algorithm, {"kid": header["kid"]})


WRONG = {
    "issuer `https://other.example`": lambda it: it.token("ada", iss="https://other.example"),
    "audience `other`": lambda it: it.token("ada", aud="other"),
    "lacks the claim `aud`": lambda it: it.token("ada", aud=None),
    "lacks the claim `exp`": lambda it: it.token("ada", exp=None),
    "lacks the claim `sub`": lambda it: it.token(None),
    "has expired": lambda it: it.token("ada", -1),
    "not valid yet": lambda it: it.token("ada", nbf=time.time() + 300),
    "algorithm `none`": lambda it: resigned(it.token("ada"), None, "none"),
    "algorithm `HS256`": lambda it: resigned(it.token("ada"), "a shared secret" * 3, "HS256"),
    "signature fits none": lambda it: it.token("ada").rpartition(".")[0] + "." + it.token("eve").rpartition(".")[2],
    "is damaged": lambda it: it.token("ada")[:100],
    "longer than": lambda it: it.token("ada", padding="x" * 9_500),
    "no rule of provider `company` matches `eve`; its `groups` is `guests`": lambda it: it.token(
        "eve", groups=["guests"]
    ),
}


@pytest.mark.parametrize("cause", WRONG)
def test_a_wrong_token_is_refused_and_the_log_names_the_cause(site, provider, cause):
    token = WRONG[cause](provider)
    assert cause in refusal(site, token)
    wait_for(lambda: cause in site.node.log())
    assert token[-40:] not in site.node.log()
    assert "company/eve" not in site.cli("user", "list")


def test_an_opaque_token_is_told_apart(site):
    assert "use its ID token" in refusal(site, "2YotnFZFEjr1zCsicMWpAA")


def test_a_token_needs_tls(site):
    user = site.access()
    with refused(Amqp, "not encrypted"):
        Amqp(user._replace(ca=None), "jobs")


def test_cached_keys_and_local_users_work_while_the_provider_is_away(site, provider):
    up = 'oidc_provider_up{provider="company"}'
    name_of(site, provider.token("ada"))
    provider.is_away = True
    try:
        new = provider.token("ada", key_id=provider.add_key("ES256"))
        assert "cannot fetch the keys" in refusal(site, new)
        assert site.node.metric(up) == 0 and "answered 503" in site.node.log()
        site.change_rules(WORKERS)
        assert name_of(site, provider.token("newcomer")) == "company/newcomer"
        assert name_of(site, site.env["TICKETRAIL_TOKEN"]) == "ops"
    finally:
        provider.is_away = False
    assert name_of(site, new) == "company/ada"
    assert site.node.metric(up) == 1


def test_a_withdrawn_key_stops_working_and_unknown_keys_do_not_flood_the_provider(site, provider, pool):
    key_id = provider.add_key("ES256")
    token = provider.token("ada", key_id=key_id)
    with Amqp(Access(site.node, ca=site.ca, user="ada", token=token), "unused") as client:
        del provider.keys[key_id]
        name_of(site, provider.token("ada", key_id=provider.add_key("ES256")))
        with refused(Amqp, "no longer authenticated"):
            wait_for(lambda: False, client.channel.connection)
    before, began = provider.key_fetches, time.monotonic()
    assert all("signature fits none" in said for said in pool.map(refusal, [site] * 12, [token] * 12))
    assert provider.key_fetches - before <= time.monotonic() - began + 1 < 12


def test_a_person_keeps_one_user_and_the_audit_log_names_it(site, provider):
    first = provider.token("1001", email="grace@example.com")
    assert site.as_(first, "queue", "create", "user-grace").returncode == 0
    entries = site.cli("audit", "--user", "company/grace@example.com")
    assert "CreateQueue" in entries and "first login of subject `1001`" in entries
    assert name_of(site, provider.token("1001", email="hopper@example.com")) == "company/grace@example.com"
    assert name_of(site, provider.token("1002", email="grace@example.com")).startswith("company/grace@example.com-")
    assert name_of(site, provider.token("a:b", email="ops@example.com", email_verified=False)) == "company/a/b"


def test_an_administrator_adds_to_the_rules_and_locks_out(site, provider):
    site.cli("user", "create", "company/alan", "--no-secret")
    site.cli("user", "allow", "company/alan", "configure", "other")
    assert name_of(site, provider.token("impostor", email="alan")).startswith("company/alan-")
    token = provider.token("alan")
    assert site.as_(token, "queue", "create", "other").returncode == 0
    assert "no rule" in refusal(site, provider.token("alan", groups=[]))
    assert "configure, and by rules" in site.cli("user", "list")
    assert "the rules in" in site.cli("user", "show", "company/alan")
    assert "the rules in" in site.cli("user", "explain", "company/alan", "peek", "user-1", check=False)
    (secret,) = json.loads(site.cli("--output=json", "user", "show", "company/alan"))["secrets"]
    ending = site.as_(site.env["TICKETRAIL_TOKEN"], "user", "end-secret", "company/alan", secret["id"])
    assert "disable the user" in ending.stderr
    site.cli("user", "disable", "company/alan")
    assert "disabled" in refusal(site, token)


def test_open_connections_follow_the_rules_and_a_broken_file_changes_nothing(site):
    user = site.access()
    with Amqp(user, Amqp.create(user)) as client:
        try:
            site.write("claims = [")
            wait_for(lambda: "is not used" in site.node.log())
            client.publish("allowed")
            assert Browser(site).call("login/providers") == {"providers": ["company"]}
            site.change_rules(WORKERS.replace('"publish", ', ""))
            with refused(Amqp, "403"):
                client.publish("late")
        finally:
            site.change_rules(WORKERS)


def test_a_rule_gives_a_home_unless_the_user_has_its_own(site):
    rule = WORKERS.replace("] }]", '], namespace = "*" }]') + 'home = "of-rule"\n'
    user = site.access()
    try:
        site.change_rules(rule)
        for namespace in "of-rule", "own":
            site.cli("namespace", "create", namespace)
        site.cli("queue", "show", RawKafka.create(user), "--namespace=of-rule")
        site.cli("user", "update", name_of(site, user.token), "--home=own", "--force")
        site.cli("queue", "show", RawKafka.create(user), "--namespace=own")
    finally:
        site.change_rules(WORKERS)


def test_pika_renews_its_token_and_its_consumer_goes_on(site, provider):
    user = site.access()
    queue, short = Amqp.create(user), provider.token(user.user, SHORT_S)
    with Amqp(user._replace(token=short), queue) as client:
        client.publish("before")
        assert client.receive() == ["before"]
        connection = client.channel.connection
        connection.update_secret(user.token, "renewal")
        wait_for(lambda: has_expired(site, short), connection)
        client.publish("after")
        assert client.receive() == ["after"]
        with refused(Amqp, "another identity"):
            connection.update_secret(site.access().token, "theft")
            client.publish("never")


def test_librdkafka_gets_and_renews_its_tokens_without_reconnecting(site, provider, monkeypatch):
    user = site.access()
    topic, disconnects = RawKafka.create(user), []
    monkeypatch.setattr(provider, "lifetime_s", 8)
    oidc = {"method": "oidc", "client.id": user.user, "client.secret": "any"}
    oidc |= {"token.endpoint.url": f"{provider.issuer}/token"}
    settings = site.librdkafka() | {f"sasl.oauthbearer.{key}": value for key, value in oidc.items()}
    producer = rdkafka.producer(site.node, settings | {"error_cb": disconnects.append, "enable.idempotence": True})
    rdkafka.produce(producer, topic, [Record(b"first")])
    later = provider.token(user.user, 10)
    wait_for(lambda: rdkafka.produce(producer, topic, [Record(b"more")]) and has_expired(site, later))
    assert disconnects == []


def test_workers_keep_their_jobs_with_the_next_token_in_their_file(site, provider, tmp_path, pool):
    user, file, done = site.access(), tmp_path / "token", tmp_path / "done"
    queue, short = Amqp.create(user), provider.token(user.user, SHORT_S, padding="x" * 5_000)
    file.write_text(short)
    begun = []

    def work(message):
        begun.append(message.body)
        wait_for(done.exists)

    env = site.env | {"TICKETRAIL_TOKEN": "", "TICKETRAIL_TOKEN_FILE": str(file)}
    job = f"echo begun >>{tmp_path}/rust; until [ -e {done} ]; do sleep 0.1; done"
    with ticketrail.Cluster(site.node.endpoint, ca=site.ca, token_file=file) as cluster:
        cluster.publish(queue, "for Rust")
        rust = pool.submit(site.cluster.cli, "consume", queue, "--count=1", "--prefetch=1", f"--exec={job}", env=env)
        wait_for((tmp_path / "rust").exists)
        cluster.publish(queue, "for Python")
        with cluster.work(queue, work, threads=2):
            wait_for(lambda: begun)
            file.write_text(user.token)
            wait_for(lambda: has_expired(site, short))
            cluster.publish(queue, "later")
            wait_for(lambda: len(begun) > 1)
            done.touch()
            rust.result()
    assert begun == [b"for Python", b"later"]


def test_a_receiver_of_service_bus_keeps_its_session_when_its_token_is_renewed(site, provider):
    user = site.access()
    queue, short = Amqp.create(user), provider.token(user.user, SHORT_S)
    with ServiceBus(user._replace(token=short), queue) as worker, ServiceBus(user, queue) as other:
        with worker.bus.get_queue_receiver(queue, session_id="a") as receiver:
            # What the SDK does when nine tenths of a token's time have passed.
            worker.access = user
            receiver._handler._cbs_authenticator.update_token()
            wait_for(lambda: receiver.session.renew_lock() and has_expired(site, short))
            other.sender.send_messages(ServiceBusMessage("after", session_id="a"))
            assert list(map(str, receiver.receive_messages(1, PATIENCE_S))) == ["after"]


class Browser(requests.Session):
    def __init__(self, site):
        super().__init__()
        self.site, self.headers["Origin"] = site, site.console

    def call(self, path, body=None):
        method, url = "GET" if body is None else "POST", f"{self.site.console}/api/{path}"
        return self.request(method, url, json=body, verify=self.site.ca, timeout=PATIENCE_S).json()

    def begin(self):
        return self.call("login/begin", {"provider": "company"})["url"]


def test_a_console_session_is_renewed_until_the_provider_ends_it(site, provider, monkeypatch):
    monkeypatch.setattr(provider, "lifetime_s", SHORT_S)
    browser = Browser(site)
    assert browser.call("login/providers") == {"providers": ["company"]}
    url = browser.begin()
    assert query_of(url).items() >= {"tenant": "1", "redirect_uri": f"{site.console}/login"}.items()
    assert browser.call("login/finish", {"query": provider.authorize(url, "ada")}) == {"user": "company/ada"}
    later = provider.token("ada", SHORT_S + 2)
    wait_for(lambda: has_expired(site, later))
    assert browser.call("session")["state"] == "logged_in"
    provider.grants.clear()
    wait_for(lambda: browser.call("session")["state"] == "over")


def test_the_console_takes_an_answer_only_from_the_browser_that_asked(site, provider):
    own, other = Browser(site), Browser(site)
    url = own.begin()
    answer = provider.authorize(url, "ada")
    assert "begun no login" in other.call("login/finish", {"query": answer})["message"]
    other.begin()
    assert "another login" in other.call("login/finish", {"query": answer})["message"]
    stolen = answer.replace(query_of(url)["state"], query_of(other.begin())["state"])
    assert "invalid_grant" in other.call("login/finish", {"query": stolen})["message"]
    replayed = provider.authorize(other.begin() + "&nonce=old", "ada")
    assert "another login" in other.call("login/finish", {"query": replayed})["message"]
    assert other.call("session")["state"] == "needs_login"


def test_a_script_sends_its_token_to_the_console(site, provider):
    script = Browser(site)
    script.headers["Authorization"] = f"Bearer {provider.token('ada')}"
    assert script.call("session")["user"] == "company/ada"


def test_a_restarted_node_waits_for_the_provider_and_knows_the_same_users(site, provider):
    token = provider.token("2001", email="before@example.com")
    name_of(site, token)
    provider.is_away = True
    try:
        site.node.restart()
        assert "cannot fetch the keys" in refusal(site, token)
        round_trip(Amqp, Access(site.node, ca=site.ca, user="ops", token=site.env["TICKETRAIL_TOKEN"]))
    finally:
        provider.is_away = False
    assert name_of(site, provider.token("2001", email="after@example.com")) == "company/before@example.com"
