"""A user's home namespace applies where a protocol names none."""

import contextlib
import json
import secrets

import pytest
from adapters import PROTOCOLS, Access, new_name
from adapters.amqp import Amqp
from adapters.grpc import Grpc
from adapters.kafka import RawKafka
from adapters.mqtt import Mqtt
from adapters.redis import Redis
from adapters.servicebus import ServiceBus
from device import Device
from members import Member, form
from raw import Error, ok
from steps import new_user, refused, round_trip
from support import Site, wait_for
from support.fixtures import ports
from support.relay import Relay

NAMING_ONE = [Grpc, Amqp]


@pytest.fixture(params=[it for it in PROTOCOLS if it not in NAMING_ONE], ids=lambda protocol: protocol.name)
def protocol(request):
    return request.param


@pytest.fixture(scope="module")
def site(tmp_path_factory, pytestconfig):
    folder = tmp_path_factory.mktemp("homes")
    (key := folder / "signing.key").write_text(secrets.token_hex(32))
    with Site(folder, f"sqs.signing_key_file = '{key}'", **ports(pytestconfig)) as site:
        site.require_login()
        yield site


@pytest.fixture
def home(site):
    site.cli("namespace", "create", name := new_name("team"))
    return name


def resident(site, home):
    """It has no permission elsewhere, so a call that misses its home fails."""
    token = site.cli("user", "create", name := new_name("user"), "--home", home)
    site.cli("user", "allow", name, "configure,publish,consume,peek", "*", "--namespace", home)
    return Access(site.node, ca=site.ca, user=name, token=token)


def queues(site, namespace):
    listed = site.cli("--output=json", "queue", "list", "--namespace", namespace)
    return [json.loads(line)["name"] for line in listed.splitlines()]


def test_a_client_works_in_its_home_and_leaves_when_that_changes(protocol, site, home):
    protocol, user = protocol.on_one_connection(), resident(site, home)
    queue = protocol.create(user)
    assert queue in queues(site, home) and queue not in queues(site, "default")

    with Relay(protocol.port_of(site.node)) as relay, protocol(user._replace(port=relay.port), queue) as idle:
        idle.publish("left behind")
        site.cli("user", "allow", user.user, "configure,publish,consume,peek", "*")
        if protocol.listed_as == "kafka":
            refusal = site.cluster.cli("user", "update", user.user, "--home=", env=site.env, check=False)
            assert refusal.returncode != 0 and "has 1 Kafka connection" in refusal.stderr
        site.cli("user", "update", user.user, "--home=", "--force")
        (link,) = relay.links
        wait_for(lambda: link.is_closed)
    assert protocol.create(user) in queues(site, "default")
    site.cli("user", "update", user.user, "--home", home, "--force")
    with protocol(user, queue) as worker:
        assert worker.take() == "left behind"
        # That adapter watches its acknowledgement through gRPC, in `default`.
        if protocol is not Mqtt:
            worker.finish()


def test_a_kafka_member_commits_no_offset_of_its_old_home(site, home):
    user = resident(site, home)
    site.cli("user", "allow", user.user, "configure,consume,peek", "*")
    topic = RawKafka.create(user)
    with RawKafka(user, topic) as old:
        (member,) = form(Member(old.raw, topic, topic))
    site.cli("user", "update", user.user, "--home=", "--force")
    with RawKafka(user, topic) as new:
        member.raw = raw = new.raw
        raw.create(topic)
        # aiokafka repeats a refused commit without its membership.
        assert member.commit(20) == raw.commit(topic, topic, 20).error_code == Error.UNKNOWN_MEMBER_ID
        assert raw.position(topic, topic) == -1

        # One that was a member here may do so, as on Kafka.
        (member,) = form(Member(raw, topic, topic))
        ok(member.leave())
        assert member.commit(1) == Error.UNKNOWN_MEMBER_ID
        ok(raw.commit(topic, topic, 1))


@pytest.mark.parametrize("protocol", NAMING_ONE, ids=lambda protocol: protocol.name)
def test_a_protocol_that_names_its_namespace_ignores_the_home(protocol, site, home):
    user = new_user(site)
    site.cli("user", "update", user.user, "--home", home)
    round_trip(protocol, user)
    assert queues(site, home) == []


def test_the_command_line_uses_the_home_unless_a_namespace_is_named(site, home):
    user = new_user(site)
    site.cli("user", "update", user.user, "--home", home)
    site.cli("user", "allow", user.user, "configure", "*", "--namespace", home)
    env = site.env | {"TICKETRAIL_TOKEN": user.token}
    site.cluster.cli("queue", "create", "here", env=env, namespace="")
    site.cluster.cli("queue", "create", user.user, "--namespace=default", env=env)
    assert queues(site, home) == ["here"]
    assert f'home = "{home}"' in site.cli("user", "export")
    assert home in next(row for row in site.cli("user", "list").splitlines() if user.user in row)
    mistyped = site.cluster.cli("user", "update", user.user, "--home", f"{home}x", env=site.env, check=False)
    assert mistyped.returncode != 0 and f"`{home}x` not found" in mistyped.stderr


def test_the_command_line_says_why_programs_would_fail_in_a_home(site, home):
    def remarks(*arguments):
        return site.cluster.cli(*arguments, env=site.env).stderr

    site.cli("user", "create", name := new_name("user"), "--home", home)
    assert f"no permissions in its home `{home}`" in remarks("user", "allow", name, "publish", "*")
    assert f"add --namespace {home}" in remarks("user", "explain", name, "publish", "events")
    assert "still the home of 1 user" in remarks("namespace", "delete", home)
    (file := site.folder / "users.toml").write_text(f"users.{name}.home = '{home}'")
    assert f"namespace create {home}" in remarks("user", "apply", file, "--dry-run")


def test_an_access_key_does_not_take_the_namespace_of_its_administrator(site, home):
    create = "--output=json", "user", "create", new_name("user"), "--access-key", "--home", home
    site.cli("namespace", "create", "operations")
    (key,) = json.loads(site.cli(*create, namespace="operations"))["secrets"]
    assert key["namespace"] is None


def test_a_link_of_service_bus_ends_when_its_new_token_has_another_home(site, home):
    first, second = resident(site, home), new_user(site)
    queue = ServiceBus.create(first)
    site.cli("queue", "create", queue)
    site.cli("user", "allow", second.user, "publish", queue)
    with ServiceBus(first, queue) as client:
        client.publish("at home")
        client.access, link = second, client.sender._handler
        link._cbs_authenticator.update_token()
        with refused(ServiceBus):
            wait_for(lambda: client.publish("still at home"))
    assert site.cli("--output=json", "queue", "peek", queue) == ""


def test_only_database_0_of_redis_is_the_home_and_it_follows_the_login(site, home):
    first, second = resident(site, home), new_user(site)
    site.cli("namespace", "create", "db1")
    site.cli("user", "allow", first.user, "configure,publish", "*", "--namespace=db1")
    with Redis(first, "") as client:
        commands = client.redis.pipeline(transaction=False)
        commands.rpush("home", "a").select(1).rpush("numbered", "b").select(0)
        commands.auth(second.token).rpush(second.user, "c").execute()
    assert (queues(site, home), queues(site, "db1")) == (["home"], ["numbered"])
    assert second.user in queues(site, "default")


def test_the_will_of_a_killed_node_is_published_in_its_home(site, home):
    user = resident(site, home)
    queue = Mqtt.create(user)
    will = (queue.split(":")[1], "offline", 1)
    with contextlib.closing(Device(site.node.mqtt_port, login=(user.user, user.token), ca=site.ca, will=will)):
        site.node.kill()
    site.node.start()
    with Mqtt(user, queue) as watcher:
        assert watcher.take() == "offline"
