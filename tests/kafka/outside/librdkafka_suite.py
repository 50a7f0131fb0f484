"""Builds librdkafka's own tests, and runs each in a process of its own.

Their source comes with the crate `rdkafka-sys`. They are linked to the library in the wheel of confluent-kafka.
They connect to the brokers in their `test.conf`, and have no default.
"""

import hashlib
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import confluent_kafka
from support.outside import Outcome
from support.programs import output

CRATE_VERSION = "4.11.1+2.16.0"
CRATE_SHA256 = "88df612f0d688c1fe3a7926af3a5efbf53b9dc9f95843bb9acdeda0e9a868616"
# The first release that has dropped the old record formats, which we lack too.
KAFKA_VERSION = "4.0.0"
# The tests mostly wait.
TESTS_AT_ONCE = 8
TEST_SECONDS_MAX = 900
# The broker's answer is often some lines above the assertion that fails.
FAILURE_LINES = 20
HERE = Path(__file__).parent


class Suite:
    """A name is that of a test, or `TEST/FUNCTION` for one of its subtests."""

    def __init__(self) -> None:
        assert CRATE_VERSION.endswith(f"+{confluent_kafka.libversion()[0]}"), "take the crate of the wheel's librdkafka"
        crate = Path(sys.prefix, f"rdkafka-sys-{CRATE_VERSION}")
        if not crate.exists():
            _download(crate)
        self.source = crate / "librdkafka" / "tests"

    def tests(self, scenario: str) -> list[str]:
        """Those that need a broker with the settings of this scenario."""
        table = (self.source / "test.c").read_text().partition("struct test tests[] =")[2].partition(";\n")[0]
        rows = (row.split(",", 1) for row in table.split("_TEST(")[1:])
        return [
            name
            for name, flags in rows
            if not re.search("TEST_F_(LOCAL|MANUAL)", flags)
            and not name.endswith("_mock")
            and scenario in (flags if ".scenario" in flags else "default")
        ]

    def subtests(self, test: str) -> list[str]:
        """Those in the test's file that start no mock cluster."""
        (file,) = self.source.glob(f"{test[:4]}-*.c*")
        functions = re.findall(r"^(?:static )?void\s+(\w+)\([^;{]*\{(.*?)^\}", file.read_text(), re.M | re.S)
        return [f"{test}/{name}" for name, body in functions if "SUB_TEST" in body and "mock_cluster" not in body]

    def build(self, names: Iterable[str]) -> None:
        """Adds these tests to the runner."""
        (library,) = Path(confluent_kafka.__file__).parent.with_suffix(".libs").glob("librdkafka*")
        numbers = " ".join({name[:4] for name in names} | {built.name[:4] for built in self.source.glob("0*.o")})
        output("make", "-f", HERE / "librdkafka.mk", f"LIBRARY={library}", f"NUMBERS={numbers}", cwd=self.source)

    def run(self, scenario: str, brokers: str, folder: Path, names: Sequence[str]) -> dict[str, Outcome]:
        """The outcome of each. Their logs stay in `folder`, and they get no variable of this process."""
        (folder / "test.conf").write_text(f"bootstrap.servers={brokers}\n")
        env = {
            "TEST_SCENARIO": scenario,
            "TEST_KAFKA_VERSION": KAFKA_VERSION,
            # With it, the tests allow for a busy machine.
            "CI": "true",
            # For bin/kafka-topics.sh.
            "KAFKA_PATH": str(HERE),
            "BROKERS": brokers,
            "PATH": f"{sys.prefix}/bin",
        }
        with ThreadPoolExecutor(TESTS_AT_ONCE) as pool:
            return dict(pool.map(lambda name: (name, self._outcome(name, folder, env)), names))

    def _outcome(self, name: str, folder: Path, env: dict[str, str]) -> Outcome:
        test, _, subtest = name.partition("/")
        env = env | {"TESTS": test, "SUBTESTS": f"{subtest}:"}
        log = folder / f"{name.replace('/', '.')}.log"
        with log.open("w") as file:
            try:
                # `-a` ends at the first failure. `-L` bars the tests without a broker: some dial fixed ports.
                command = [str(self.source / "test-runner"), "-a", "-L"]
                subprocess.run(
                    command, cwd=folder, env=env, stdout=file, stderr=file, timeout=TEST_SECONDS_MAX, check=True
                )
            except subprocess.SubprocessError as error:
                # A repetition must not overwrite it.
                log = log.replace(log.with_suffix(".failed"))
                return Outcome("failed", [f"{log}: {error}\n{_first_failure(log)}"])
        passed = rf"\[ {subtest}:.*: PASS" if subtest else f"Test {test} PASSED"
        return Outcome("passed" if re.search(passed, log.read_text(errors="replace")) else "skipped")


def _first_failure(log: Path) -> str:
    """The lines that end with its message, or the log's last lines after a crash."""
    text = log.read_text(errors="replace")
    if failure := re.search(r'### Test ".*" failed at .*\n.*', text):
        text = text[: failure.end()]
    return "\n".join([line for line in text.splitlines() if "test(s) running" not in line][-FAILURE_LINES:])


def _download(crate: Path) -> None:
    # `cargo info` puts the crate into cargo's cache, and runs nothing of it.
    output("cargo", "info", f"rdkafka-sys@{CRATE_VERSION}", cwd=Path("/"))
    cargo_home = Path(os.environ.get("CARGO_HOME", Path.home() / ".cargo"))
    archive = next(cargo_home.glob(f"registry/cache/*/{crate.name}.crate"))
    assert hashlib.sha256(archive.read_bytes()).hexdigest() == CRATE_SHA256, f"{archive} is not the pinned crate"
    with tempfile.TemporaryDirectory(dir=crate.parent) as folder:
        output("tar", "--extract", "--file", archive, "--directory", folder)
        Path(folder, crate.name).rename(crate)
