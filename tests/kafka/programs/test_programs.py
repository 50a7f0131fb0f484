"""Real programs are killed, lose all that they have stored locally, and go on from their compacted topics."""

import collections
import contextlib
import shutil
from pathlib import Path

import pytest
from batches import Record, batch
from connect_worker import TOPICS, ConnectWorker
from program import Program, python
from raw import ok
from support import wait_for

# The first run downloads the programs.
pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

PARTITIONS = range(2)
KEYS = [b"key-%d" % n for n in range(20)]
ROUNDS = 20


class Counter(Program):
    """Runs a script of this folder, which reads `words`, and writes each key's count so far to `counts`."""

    def __init__(self, folder, script, raw):
        super().__init__(folder)
        self.raw, self.rounds = raw, 0
        self.command = [python(), Path(__file__).with_name(script), raw.node.kafka_address, folder / "state"]
        for topic in ("words", "counts"):
            raw.create(topic, len(PARTITIONS))
        self.start(self.command)

    def feed(self):
        """Sends each key once more."""
        for partition in PARTITIONS:
            records = [Record(b"{}", key) for key in KEYS[partition :: len(PARTITIONS)]]
            ok(self.raw.produce("words", batch(records), partition))
        self.rounds += 1

    def feed_and_wait(self):
        """Each round has its own commit, so the changelog gets many values of each key."""
        for _ in range(ROUNDS):
            self.feed()
            self.wait_for(self.has_committed)

    def has_committed(self):
        return all(self.raw.position("counter", "words", n) == self.raw.bounds("words", n)[1] for n in PARTITIONS)

    def assert_counted_once(self):
        total = self.rounds * len(KEYS)
        self.wait_for(lambda: sum(len(self.raw.committed("counts", n)) for n in PARTITIONS) >= total)
        counts = collections.defaultdict(list)
        for partition in PARTITIONS:
            for record in self.raw.kept("counts", partition).values():
                counts[record.key].append(int(record.value))
        assert counts == dict.fromkeys(KEYS, list(range(1, self.rounds + 1)))

    def changelog(self):
        (name,) = (one.name for one in self.raw.call("Metadata", topics=None).topics if "changelog" in one.name)
        return name

    def restart_from_compacted_changelog(self):
        self.kill()
        shutil.rmtree(self.folder / "state", ignore_errors=True)
        changelog = self.changelog()
        assert self.raw.configs(changelog)["cleanup.policy"] == "compact"
        ok(self.raw.alter(changelog, {"max.compaction.lag.ms": 100}))
        wait_for(lambda: sum(len(self.raw.committed(changelog, n)) for n in PARTITIONS) == len(KEYS))
        self.start(self.command)


@pytest.fixture
def raw(new_cluster, connect):
    return connect(new_cluster(nodes=3).follower())


def test_quix_streams_counts_exactly_once(raw, tmp_path):
    def has_uncommitted_counts():
        return any(len(raw.committed("counts", n)) < len(raw.kept("counts", n)) for n in PARTITIONS)

    with contextlib.closing(Counter(tmp_path, "quix_counter.py", raw)) as counter:
        counter.feed_and_wait()
        counter.wait_for(lambda: counter.feed() or has_uncommitted_counts())
        counter.restart_from_compacted_changelog()
        counter.feed_and_wait()
        counter.assert_counted_once()


def test_a_table_of_faust_is_rebuilt(raw, tmp_path):
    with contextlib.closing(Counter(tmp_path, "faust_counter.py", raw)) as counter:
        counter.feed_and_wait()
        # Without transactions, it would count again what it has not committed, and lose what it has not sent.
        counter.assert_counted_once()
        changes = counter.rounds * len(KEYS)
        counter.wait_for(lambda: sum(raw.bounds(counter.changelog(), n)[1] for n in PARTITIONS) == changes)
        counter.restart_from_compacted_changelog()
        # Faust's streams skip an event that they hold while its table is recovered.
        counter.wait_for(lambda: counter.log().count("Worker ready") == 2)
        counter.feed_and_wait()
        counter.assert_counted_once()


def test_distributed_connect_goes_on_after_a_kill(raw, tmp_path):
    file, lines = tmp_path / "lines.txt", []

    def append():
        new = [b"line %d" % n for n in range(len(lines), len(lines) + 100)]
        with file.open("ab") as opened:
            opened.write(b"".join(line + b"\n" for line in new))
        lines.extend(new)

    def append_and_wait():
        append()
        worker.wait_for(lambda: lines[-1] in raw.committed("lines"))

    file.touch()
    source = {"connector.class": "FileStreamSource", "file": str(file), "topic": raw.create("lines")}
    with contextlib.closing(ConnectWorker(tmp_path, raw.node.kafka_address)) as worker:
        worker.launch()
        worker.wait_for(lambda: worker.try_put("lines", source | {"exactly.once.support": "required"}))
        for _ in range(3):
            append_and_wait()
        append()
        worker.kill()
        for topic in TOPICS.values():
            ok(raw.alter(topic, {"max.compaction.lag.ms": 100}))
        partitions = range(len(raw.describe(TOPICS["offset"]).partitions))
        wait_for(lambda: sum(len(raw.committed(TOPICS["offset"], n)) for n in partitions) == 1)
        # Only the topics tell it of its connector, and of its place in the file.
        worker.launch()
        append_and_wait()
        assert raw.committed("lines") == lines
