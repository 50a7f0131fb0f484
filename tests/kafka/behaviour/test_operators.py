"""What operators see of topics and Kafka's groups: the command line, topology files, metrics and the console."""

import json
import struct
import subprocess
import urllib.request

import pytest
import rdkafka
import ticketrail
from batches import TIME_MS, Record, batch, numbers
from members import Member, form
from raw import ok
from support import PATIENCE_S, objects, wait_for
from support.cluster import program
from ticketrail.v1.message_pb2 import ExtraProperties


@pytest.fixture
def behind(raw, topic, group):
    """A group with a lag of 6 in partition 0, none in 1, and no position in 2. Each partition has 10 records."""
    for partition in range(3):
        ok(raw.produce(topic, batch(numbers(10)), partition))
    for partition, offset in [(0, 1), (0, 4), (1, 10)]:
        ok(raw.commit(group, topic, offset, partition))
    return group


@pytest.fixture
def console(cluster):
    """Calls the API of a console."""
    command = [program(), "--output=json", "console", "--listen=127.0.0.1:0"]
    env = {"TICKETRAIL_ENDPOINTS": cluster.endpoints, "TICKETRAIL_CONTEXTS_FILE": "/dev/null"}
    with subprocess.Popen(command, stdout=subprocess.PIPE, env=env) as process:
        try:
            address = json.loads(process.stdout.readline())["address"].rstrip("/")

            def call(path, **body):
                headers = {"content-type": "application/json", "origin": address, "ticketrail-page": "1"}
                data = json.dumps(body).encode() if body else None
                request = urllib.request.Request(f"{address}/api/{path}", data, headers)
                with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
                    return json.load(answer)

            yield call
        finally:
            process.kill()


def rows(done):
    return [line.split() for line in done.stdout.splitlines()]


def refusal(cluster, *arguments):
    done = cluster.cli(*arguments, check=False)
    assert done.returncode != 0, done.stdout
    return done.stderr


def message(body=b"", group_key="", **extra):
    properties = ticketrail.Properties(group_key=group_key, extra=ExtraProperties(**extra))
    return ticketrail.Message(body=body, properties=properties)


def test_the_command_line_creates_and_enlarges_a_topic(cluster, raw, name):
    cluster.cli("queue", "create", name, "--kind=stream", "--keep-age=1h", "--partitions=2")
    assert len(raw.describe(name).partitions) == 2
    cluster.cli("queue", "update", name, "--partitions=5")
    assert ["partitions", "5"] in rows(cluster.cli("queue", "show", name))
    assert "--partitions" in refusal(cluster, "queue", "update", name, "--partitions=4")
    assert "only a stream" in refusal(cluster, "queue", "create", f"{name}-work", "--partitions=2")


def test_programs_keep_starting_after_kafkas_tools_have_added_partitions(raw, client, name):
    raw.create(name, 2, {"retention.ms": 3_600_000})
    ok(raw.enlarge(name, 4))
    for declared in (None, 2, 4):
        assert client.create_stream(name, max_age=3600, partitions=declared).settings.partitions == 4
    with pytest.raises(ticketrail.AlreadyExists, match="partitions"):
        client.create_stream(name, max_age=3600, partitions=8)


def test_a_topology_file_leaves_partitions_and_kafkas_groups_alone(new_cluster, connect):
    cluster = new_cluster()
    raw, file = connect(cluster.nodes[0]), cluster.folder / "topology.toml"
    ok(raw.commit("search", raw.create("events", 2), 0))
    cluster.cli("group", "create", "events", "billing", "--from=earliest")
    exported = cluster.cli("topology", "export").stdout
    assert "partitions = 2" in exported and "billing" in exported and "search" not in exported
    ok(raw.enlarge("events", 3))
    for line, partitions in [("partitions = 2", 3), ("", 3), ("partitions = 4", 4)]:
        file.write_text(exported.replace("partitions = 2", line))
        cluster.cli("topology", "apply", file, "--delete-others", "--yes")
        assert (len(raw.describe("events").partitions), raw.position("search", "events")) == (partitions, 0)
    file.write_text(exported.replace("billing", "search"))
    assert "Kafka's consumers" in refusal(cluster, "topology", "apply", file)


def test_lists_and_metrics_mark_a_group_and_show_its_lag(cluster, node, raw, client, topic, behind):
    client.create_group(topic, "ours", start="earliest")
    form(Member(raw, behind, topic))
    _, kafkas, ours = rows(listed := cluster.cli("group", "list", topic))
    assert "without a commit" in listed.stderr
    assert (kafkas[:4], ours[:3]) == ([behind, "Kafka", "4", "6"], ["ours", "0", "30"])
    (row,) = (row for row in rows(cluster.cli("top", "--once")) if behind in row)
    assert (row[2], row[-2:]) == ("6", ["1", "Kafka"])
    labels = f'{{namespace="default",queue="{topic}",group="{behind}"}}'
    names = ("lag_messages", "kafka_members", "acknowledged_total")
    wait_for(lambda: [node.metric(f"group_{name}{labels}") for name in names] == [6, 1, 3])
    assert node.metric(f"group_lag_seconds{labels}") > 0
    assert f"kafka_members{labels.replace(behind, 'ours')}" not in node.metrics()


def test_group_show_has_the_partitions_and_members(cluster, node, topic, behind):
    settings = {"client.id": "indexer", "group.instance.id": "pod-0", "enable.auto.commit": False}
    with rdkafka.consumer(node, behind, settings) as consumer:
        consumer.subscribe([topic])
        rdkafka.consume(consumer, 1)
        shown = rows(cluster.cli("group", "show", topic, behind))
    assert [" ".join(row) for row in shown[-6:-3]] == ["0 4 10 6", "1 10 10 0", "2 - 10 - no commit"]
    assert "lag 6 messages, and up to 10 in partitions without a commit" in map(" ".join, shown)
    assert (shown[-1][1:3], shown[-1][-1]) == (["pod-0", "indexer"], "0-2")


def test_odd_positions_and_assignments_are_shown(cluster, raw, topic, behind):
    ok(raw.commit(behind, topic, 99, 1))
    ok(raw.delete_records(topic, 7))
    ok((member := Member(raw, behind, topic)).join())
    assert ["state", "rebalancing"] in rows(cluster.cli("group", "show", topic, behind))
    ok(member.sync({member.id: struct.pack(f">hih{len(topic)}si", 0, 1, len(topic), topic.encode(), 2**31 - 1)}))
    (shown,) = objects(cluster.cli, "group", "show", topic, behind)
    assert ([one["lag"] for one in shown["positions"]], shown["members"][0]["partitions"]) == ([3, 0, 0], [])
    assert cluster.cli("group", "show", topic, behind).stdout.count("out of range") == 2


def test_a_group_is_moved_without_members_and_deleted(cluster, raw, topic, behind):
    (member,) = form(Member(raw, behind, topic))
    seek = ("group", "seek", topic, behind, "--to=12", "--yes")
    assert "stop" in refusal(cluster, *seek)
    ok(member.leave())
    cluster.cli(*seek)
    assert [raw.position(behind, topic, partition) for partition in range(3)] == [10, 2, 0]
    cluster.cli("group", "update", topic, behind, "--idle-expiry=1d", "--yes")
    cluster.cli("group", "delete", topic, behind, "--yes")
    assert raw.position(behind, topic) == -1


def test_a_group_is_moved_in_one_partition(cluster, raw, client, console, topic, behind):
    seek = ("group", "seek", topic, behind, "--yes")

    def positions():
        return [raw.position(behind, topic, partition) for partition in range(3)]

    (member,) = form(Member(raw, behind, topic))
    assert "stop" in refusal(cluster, *seek, "--partition=0", "--to=5")
    ok(member.leave())
    for partition, to, words in [(3, 0, "below 3"), (0, 11, "outside of partition 0"), (0, "2h ago", "an offset")]:
        assert words in refusal(cluster, *seek, f"--partition={partition}", f"--to={to}")
    client.create_group(topic, "ours", start="earliest")
    assert "Kafka's consumers" in refusal(cluster, "group", "seek", topic, "ours", "--partition=0", "--to=1")
    (planned,) = objects(cluster.cli, *seek, "--partition=0", "--to=5", "--dry-run")
    assert (planned["previous_offset"], planned["skipped"], positions()) == (4, 1, [4, 10, -1])

    assert "1 message is skipped" in cluster.cli(*seek, "--partition=0", "--to=5").stdout
    assert positions() == [5, 10, -1]
    assert "to offset 5 of partition 0" in cluster.cli("audit").stdout
    cluster.cli(*seek, "--partition=2", "--to=latest")
    moved = console("group/seek-partition", namespace="default", queue=topic, group=behind, partition=1, offset="7")
    assert (moved["replayed"], positions()) == (3, [5, 7, 10])


def test_messages_show_their_partition_and_are_found_by_it(cluster, raw, console, topic):
    for partition, count in [(2, 3), (0, 2), (2, 1), (0, 1)]:
        ok(raw.produce(topic, batch(numbers(count)), partition))
    places = [(2, 0), (2, 1), (2, 2), (0, 0), (0, 1), (2, 3), (0, 2)]

    def places_of(messages):
        return [(one["in_partition"]["partition"], one["in_partition"]["offset"]) for one in messages]

    assert places_of(objects(cluster.cli, "queue", "peek", topic)) == places
    for start, count in [(1, 6), (4, 2), (6, 1)]:
        read = objects(cluster.cli, "stream", "read", topic, f"--from={start}", f"--count={count}")
        assert places_of(read) == places[start : start + count]
    (line,) = cluster.cli("stream", "read", topic, "--partition=2", "--offset=3").stdout.splitlines()
    assert line.startswith("5 ") and "(partition 2, offset 3)" in line
    found = console(f"stream/record?namespace=default&queue={topic}&partition=0&offset=1")
    shown = console(f"message?namespace=default&queue={topic}&id={found['message_id']}&offset={found['offset']}")
    assert (found["offset"], places_of([shown["message"]])) == (4, [(0, 1)])
    for partition, offset, words in [(3, 0, "below 3"), (0, 3, "has no record"), (0, 4, "outside of partition 0")]:
        assert words in refusal(cluster, "stream", "read", topic, f"--partition={partition}", f"--offset={offset}")


def test_commands_for_leases_say_what_to_do_instead(cluster, topic, behind):
    for command in [
        f"queue peek {topic} --group {behind}",
        f"consume {topic} --group {behind} --count 1",
        f"queue keys {topic} --group {behind}",
        f"group pause {topic} {behind}",
        f"group create {topic} {behind} --from earliest",
    ]:
        text = refusal(cluster, *command.split())
        assert "Kafka's consumers" in text and f"ticketrail stream read {topic}" in text, command


def test_the_forecast_of_a_lower_retention_allows_for_compression_and_positions(raw, client, console, topic, group):
    for partition in (0, 1, 1, 1):
        ok(raw.produce(topic, batch([b"x" * 1000] * 10, "gzip"), partition))
    ok(raw.commit(group, topic, 5))
    half = {"max_bytes": client.get_queue(topic).stream.bytes // 2}
    (loss,) = console("queue/settings", namespace="default", queue=topic, settings=half, preview=True)["losses"]
    assert (loss["messages"], loss["groups"]) == ([20, "about"], [[group, [5, "at_most"]]])


def test_the_console_shows_a_group_and_changes_its_idle_expiry(client, console, topic, behind):
    shown = console(f"group?namespace=default&queue={topic}&group={behind}")
    assert (shown["has_positions"], [one["lag"] for one in shown["positions"]]) == (True, [6, 0, 0])
    of = {"namespace": "default", "queue": topic, "group": behind}
    (change,) = console("queue/settings", **of, settings={"idle_expiry_seconds": 3600})["changes"]
    assert change["settings"] == [{"name": "idle_expiry", "before": "none", "after": "1h"}]
    assert client.get_group(topic, behind).settings.idle_expiry.seconds == 3600


def test_grpc_publishes_a_binary_key_a_tombstone_and_a_time(raw, client, name):
    client.publish(raw.create(name), message(key=b"\xff", tombstone=True, record_time_ms=TIME_MS))
    assert [(one.value, one.key) for one in raw.records(name)] == [(None, b"\xff")]
    assert [one.extra.record_time_ms for one in client.read_stream(name)] == [TIME_MS]
    for wrong, field in [
        (message(b"body", tombstone=True), "extra.tombstone"),
        (message(group_key="ada", key=b"\xff"), "extra.key"),
        (message(key=bytes(2 << 20)), "extra.key"),
    ]:
        with pytest.raises(ticketrail.Error, match=field):
            client.publish(name, wrong)


@pytest.mark.parametrize(("key", "text"), [(b"\xff\x00", "0xff00"), (b"k" * 200, "k" * 200)], ids=["binary", "long"])
def test_a_blocked_key_is_listed_and_its_tombstone_corrected(cluster, raw, client, topic, group, key, text):
    ok(raw.produce(topic, batch([Record(None, key)])))
    client.publish(topic, message(b"next", key=key))
    client.create_group(topic, group, start="earliest", on_key_failure="hold")
    (first,) = wait_for(lambda: client.receive(topic, group=group, max_messages=2))
    first.reject()
    for only in ([], ["--key", text]):
        (listed,) = objects(cluster.cli, "queue", "keys", topic, "--group", group, *only)
        assert (listed["key"], listed["waiting"], listed["head"]["extra"]["tombstone"]) == (text, 1, True)
    cluster.cli("dead", "edit", topic, first.id, "--group", group, "--body=corrected")
    (again,) = client.receive(topic, group=group, max_messages=2)
    assert (again.body, again.extra.key, again.extra.tombstone) == (b"corrected", key, False)


def test_a_worker_keeps_the_order_of_a_binary_key_through_failures(raw, client, topic, group):
    ok(raw.produce(topic, batch([Record(value, b"\xff") for value in numbers(30)])))
    client.create_group(topic, group, start="earliest", retry_backoff=0)
    done, failing = [], {b"3", b"17"}

    def handle(received):
        if received.body in failing:
            failing.remove(received.body)
            raise ValueError("once")
        done.append(received.body)

    with client.work(topic, handle, group=group, threads=4, key_prefetch=8):
        wait_for(lambda: len(done) >= 30)
    assert done == numbers(30)


def test_readers_cope_with_headers_that_grpc_could_not_publish(cluster, raw, client, console, topic, group):
    odd = (("", b"a"), ("n" * 1000, None), ("large", b"x" * 200_000), ("\x1b=\0", b"\0"))
    headers = (*odd, *((f"h{n}", b"%d" % n) for n in range(3000)))
    ok(raw.produce(topic, batch([Record(b"needle", b"\xff\x00", headers)], "gzip")))
    client.create_group(topic, group, start="earliest")
    (read,) = objects(cluster.cli, "stream", "read", topic, "--from=earliest")
    assert read["extra"] == {"key": "/wA=", "key_encoding": "base64", "record_time_ms": TIME_MS}
    assert read["headers"]["h2999"] == "2999"
    assert "key 0xff00" in cluster.cli("queue", "peek", topic).stdout
    assert "needle" in cluster.cli("message", "search", "needle", "--queue", topic).stdout
    (shown,) = console(f"stream/messages?namespace=default&queue={topic}&start=%22earliest%22")["messages"]
    assert shown["body"] == "needle"
    echo = "echo $TICKETRAIL_GROUP_KEY $TICKETRAIL_HEADER_H2999"
    assert "0xff00 2999" in cluster.cli("consume", topic, "--group", group, "--count=1", "--exec", echo).stdout
