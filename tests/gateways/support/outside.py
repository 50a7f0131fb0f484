"""Runs the tests that a client ships, and compares their failures with an `exceptions.toml`.

That file has groups of `tests`, each with its reason in `why`:

    [[PACKAGE.left_out]]   are never started. Each entry is the beginning of their names.
    [[PACKAGE.fails]]      must fail, since Ticketrail differs on purpose. Each entry is a part of their names.
                           An entry that ends in `[` fits no longer name, but any parameters or none.
    [[PACKAGE.flaky]]      may fail by chance, and are then repeated and reported. The entries are as in `fails`.

Groups of the last two kinds also have an `error`: a regular expression, which must be found in the test's error.
Any other failure fails the suite, and is not repeated.
"""

import collections
import importlib.metadata
import json
import os
import re
import subprocess
import sys
import warnings
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Literal, NamedTuple

import pytest
import tomllib

from support.programs import output

TEST_SECONDS_MAX = 120
REPEATS_MAX = 2
# It gets a line for each flaky test. Read here, because `fixtures.py` removes such variables before the first test.
FLAKY_FILE = os.environ.get("TICKETRAIL_FLAKY_FILE")


class Outcome(NamedTuple):
    how: Literal["passed", "failed", "skipped"]
    errors: Sequence[str] = ()


# Runs the tests with these names.
Run = Callable[[Sequence[str]], dict[str, Outcome]]


class Group(NamedTuple):
    """A table of `exceptions.toml`."""

    why: str
    tests: Sequence[str]
    error: str = ""

    def has(self, name: str) -> bool:
        return any(part in f"{name}[" for part in self.tests)

    def explains(self, outcome: Outcome) -> bool:
        return bool(outcome.errors) and all(re.search(self.error, error, re.DOTALL) for error in outcome.errors)


class FlakyTest(UserWarning):
    """Puts a test that passed only when it was repeated into pytest's summary."""


def unpack(package: str, folder: Path, *paths: str) -> Path:
    """The source of the installed version, or only these paths of it. Wheels have no tests."""
    wanted = f"{package}=={importlib.metadata.version(package)}"
    kept = Path(sys.prefix, "sources", wanted)
    if not any(kept.glob("*.tar.gz")):
        output(sys.executable, "-m", "pip", "download", "--no-deps", "--no-binary", package, "--dest", kept, wanted)
    (archive,) = kept.glob("*.tar.gz")
    members = (f"{archive.name.removesuffix('.tar.gz')}/{path}" for path in paths)
    output("tar", "--extract", "--strip-components=1", "--file", archive, *members, cwd=folder)
    return folder


class Judge:
    """`folder` has `exceptions.toml`, and the plugin `redirect.py` that points the suites at our server."""

    def __init__(self, folder: Path, config: pytest.Config, capsys: pytest.CaptureFixture[str]) -> None:
        self.folder, self.capsys = folder, capsys
        self.word: str = config.getoption("outside_test")
        self.tests_original: bool = config.getoption("original")

    def exceptions(self, package: str, kind: str) -> tuple[str, ...]:
        return tuple(name for group in self._groups(package, kind) for name in group.tests)

    def suite(self, package: str, run: Run, tests: Sequence[str]) -> None:
        """Runs a suite, prints its counts, and compares its failures with the list."""
        fails = [] if self.tests_original else self._groups(package, "fails")
        flaky = self._groups(package, "flaky")
        outcomes = run(tests)
        for group in flaky:
            for name in filter(group.has, outcomes):
                outcomes[name] = _repeat(package, run, name, outcomes[name], group)
        counts = collections.Counter(outcome.how for outcome in outcomes.values())
        self._say(f"{package}: " + ", ".join(f"{count} {how}" for how, count in counts.most_common()))
        wrong = [line for name, outcome in outcomes.items() for line in _objections(name, outcome, fails)]
        assert counts.total() > counts["skipped"], "no test ran"
        assert not wrong, "\n".join(["not as exceptions.toml says:", *wrong])

    def pytest_suite(
        self,
        package: str,
        source: Path,
        tests: Sequence[str],
        port: int,
        options: Sequence[str] = (),
        env: Mapping[str, str] | None = None,
        seconds_max: int = TEST_SECONDS_MAX,
    ) -> None:
        """The same for a suite of pytest. It gets no variable of this process."""
        outcomes = source / "outcomes"
        plugins = f"{self.folder}:{Path(__file__).parents[1]}"
        env = {"PYTHONPATH": plugins, "BROKER_PORT": str(port), "OUTCOMES_FILE": str(outcomes), **(env or {})}
        command = [sys.executable, "-m", "pytest", "-p", "inside_suite", "-p", "redirect", "-k", self.word, *options]
        command += ["--quiet", "--tb=native", "--disable-warnings", "-o", "log_cli=false"]
        command += [f"--timeout={seconds_max}"]
        command += [f"--deselect={name}" for name in self.exceptions(package, "left_out")]

        def run(names: Sequence[str]) -> dict[str, Outcome]:
            outcomes.write_text("")
            done = subprocess.run([*command, *names], cwd=source, env=env)
            assert done.returncode in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED)
            return _read_outcomes(outcomes)

        self.suite(package, run, tests)

    def _groups(self, package: str, kind: str) -> list[Group]:
        tables = tomllib.loads((self.folder / "exceptions.toml").read_text()).get(package, {}).get(kind, ())
        groups = [Group(**table) for table in tables]
        for group in groups:
            assert group.why, f"{group.tests} need a reason"
            assert kind == "left_out" or not re.search(group.error, ""), f"{group.tests} need an error"
        return groups

    def _say(self, line: str) -> None:
        with self.capsys.disabled():
            print(f"\n{line}")


def _repeat(package: str, run: Run, name: str, outcome: Outcome, flaky: Group) -> Outcome:
    """Repeats a test while it fails with the error of its group."""
    for _ in range(REPEATS_MAX):
        if not flaky.explains(outcome):
            break
        again = run([name])[name]
        if again.how == "passed":
            _report_flaky(f"{package}: {name}: {' '.join(flaky.why.split())}")
        if again.how != "skipped":
            outcome = again
    return outcome


def _report_flaky(line: str) -> None:
    warnings.warn(line, FlakyTest, stacklevel=1)
    if FLAKY_FILE:
        with open(FLAKY_FILE, "a") as file:
            print(line, file=file)


def _objections(name: str, outcome: Outcome, fails: Sequence[Group]) -> list[str]:
    """What to print about a test, or nothing if it ended as the list says."""
    group = next((group for group in fails if group.has(name)), None)
    lines = [f"{outcome.how}: {name}", *(f"    error: {error}" for error in outcome.errors)]
    if group:
        return [] if group.explains(outcome) else [*lines, f"    expected: {group.error}"]
    return lines if outcome.how == "failed" else []


def _read_outcomes(file: Path) -> dict[str, Outcome]:
    """Reads what `inside_suite.py` writes. A later line for a test never hides its earlier failure."""
    outcomes: dict[str, Outcome] = {}
    for name, how, errors in map(json.loads, file.read_text().splitlines()):
        errors = [*outcomes[name].errors, *errors] if name in outcomes else errors
        outcomes[name] = Outcome("failed" if errors else how, errors)
    return outcomes
