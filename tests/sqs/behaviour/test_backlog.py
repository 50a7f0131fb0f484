"""examples/backlog/move_sqs.py, between moto's server and a node."""

import contextlib
import json

import aws
import fence
import pytest
from moto_sqs import Moto
from queues import Queue, attribute, bodies
from support import PATIENCE_S, wait_for
from support.movers import Mover, first_copies

pytestmark = pytest.mark.parametrize("protocol", ["json"])

# How long the messages of a mover that is killed or refused stay hidden. Other movers get `PATIENCE_S`.
VISIBILITY_S = 5
ATTRIBUTES = {
    "text": attribute("größe <&>"),
    "number": attribute("1.50", "Number"),
    "bytes": attribute(bytes(range(256))),
    "custom": attribute("7", "Number.cups"),
}
TRACE = "Root=1-5759e988-bd862e3fe1be46a994272793"


@pytest.fixture(scope="module")
def amazon(tmp_path_factory):
    with contextlib.closing(Moto(tmp_path_factory.mktemp("moto"))) as moto:
        moto.start()
        yield aws.client("sqs", moto.sqs_url)


@pytest.fixture
def mover(tmp_path):
    keys = f"aws_access_key_id = {fence.KEY}\naws_secret_access_key = {fence.SECRET}\n"
    (tmp_path / "credentials").write_text(f"[old]\n{keys}[new]\n{keys}")

    def mover(source, target, visibility_s=PATIENCE_S):
        assert all(url.startswith("http://127.0.0.1:") for url in (source, target))
        options = ["--source-profile", "old", "--target-profile", "new", "--visibility", visibility_s]
        env = {"AWS_SHARED_CREDENTIALS_FILE": str(tmp_path / "credentials")}
        return Mover("move_sqs.py", source, target, *options, env=env)

    return mover


def content(body, attributes, trace, group):
    """All that a move keeps of a message."""
    return json.dumps([body, attributes, trace, group], sort_keys=True, default=bytes.hex)


def fill(queue, count):
    """Returns the contents in the order in which they were sent."""
    sent = []
    for n in range(count):
        body, attributes, trace = f"größe <{n}>\n", ATTRIBUTES if n % 2 else None, None if n % 3 else TRACE
        group = f"customer-{n % 4}" if queue.name.endswith(".fifo") else None
        optional = {
            "MessageAttributes": attributes,
            "MessageSystemAttributes": trace and {"AWSTraceHeader": attribute(trace)},
            "MessageGroupId": group,
            "MessageDeduplicationId": group and str(n),
        }
        queue.send(body, **{name: value for name, value in optional.items() if value})
        sent.append(content(body, attributes, trace, group))
    return sent


def drain(queue):
    found = []
    while messages := queue.receive():
        queue.delete(*messages)
        for message in messages:
            system = [message["Attributes"].get(name) for name in ("AWSTraceHeader", "MessageGroupId")]
            found.append(content(message["Body"], message.get("MessageAttributes") or None, *system))
    assert queue.counts() == (0, 0, 0)
    return found


def by_group(contents):
    return sorted(contents, key=lambda it: json.loads(it)[-1])


@pytest.mark.slow
@pytest.mark.parametrize("way", ["here", "back"])
@pytest.mark.parametrize("kind", ["", ".fifo"], ids=["standard", "fifo"])
def test_every_message_arrives_although_the_mover_is_killed(amazon, sqs, mover, way, kind):
    queues = [Queue.create(server, f"{way}{kind}") for server in (amazon, sqs)]
    source, target = queues if way == "here" else reversed(queues)
    sent = fill(source, 400)
    for kill in range(2):
        mover(source.url, target.url, VISIBILITY_S).kill_when(lambda kill=kill: target.counts()[0] > 100 * kill + 12)
        if kind:
            # moto returns the messages of one receive one after the other, so a later one could overtake.
            wait_for(lambda: source.counts()[1] == 0)
    mover(source.url, target.url).finish()

    assert source.counts() == (0, 0, 0)
    moved = drain(target)
    if kind:
        assert by_group(moved) == by_group(sent)
    else:
        assert sorted(first_copies(moved)) == sorted(sent)


def test_a_fifo_message_arrives_although_the_target_knows_its_deduplication_id(create, mover):
    source, target = create("old.fifo"), create("new.fifo")
    target.send("earlier", MessageGroupId="customer-0", MessageDeduplicationId="0")
    sent = fill(source, 25)
    mover(source.url, target.url).finish()
    assert by_group(drain(target)) == by_group([content("earlier", None, None, "customer-0"), *sent])
    assert source.counts() == (0, 0, 0)


@pytest.mark.slow
def test_a_refused_message_stays_and_a_delayed_one_is_waited_for(create, mover):
    source, target = create("old"), create("new", MaximumMessageSize=1024, DelaySeconds=900)
    source.send("x" * 2000)
    assert "both or neither" in mover(source.url, f"{target.url}.fifo").fail()
    assert "does not exist" in mover(source.url, f"{target.url}-misspelt").fail()
    assert source.counts() == (1, 0, 0)
    assert "1024 bytes" in mover(source.url, target.url, VISIBILITY_S).fail()
    assert sum(source.counts()) == 1

    target.set(MaximumMessageSize=4096)
    source.send("later", DelaySeconds=VISIBILITY_S + 3)
    mover(source.url, target.url).finish()
    assert sorted(bodies(target.receive())) == ["later", "x" * 2000]
