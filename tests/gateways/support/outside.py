"""Runs the tests that a client ships, and compares their failures with an `exceptions.toml`.

That file has groups of `tests`, each with its reason in `why`:

    [[PACKAGE.left_out]]   are never started. Each entry is the beginning of their names.
    [[PACKAGE.fails]]      must fail, since Ticketrail differs on purpose. Each entry is a part of their names.
                           An entry that ends in `[` fits no longer name, but any parameters or none.
"""

import collections
import importlib.metadata
import subprocess
import sys
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

import pytest
import tomllib

from support.programs import output

TEST_SECONDS_MAX = 120
# Many of these tests sleep for 10 or 100 ms instead of waiting, so one slow sync fails them.
REPEATS_MAX = 2

# Runs the tests with these names, and returns "passed", "failed" or "skipped" for each.
Run = Callable[[Sequence[str]], dict[str, str]]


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
        groups = tomllib.loads((self.folder / "exceptions.toml").read_text()).get(package, {}).get(kind, ())
        assert all(group["why"] for group in groups)
        return tuple(name for group in groups for name in group["tests"])

    def suite(self, package: str, run: Run, tests: Sequence[str]) -> None:
        """Runs a suite, prints its counts and what was repeated, and compares its failures with the list."""
        listed = () if self.tests_original else self.exceptions(package, "fails")

        def is_listed(name: str) -> bool:
            return any(part in f"{name}[" for part in listed)

        outcomes = run(tests)
        for _ in range(REPEATS_MAX):
            if failed := [name for name, how in outcomes.items() if how == "failed" and not is_listed(name)]:
                self._say(f"{package}: repeating {' '.join(failed)}")
                outcomes |= run(failed)
        counts = collections.Counter(outcomes.values())
        self._say(f"{package}: " + ", ".join(f"{count} {outcome}" for outcome, count in counts.most_common()))
        wrong = [f"{how}: {name}" for name, how in outcomes.items() if (how == "failed") != is_listed(name)]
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
    ) -> None:
        """The same for a suite of pytest. It gets no variable of this process."""
        outcomes = source / "outcomes"
        plugins = f"{self.folder}:{Path(__file__).parents[1]}"
        env = {"PYTHONPATH": plugins, "BROKER_PORT": str(port), "OUTCOMES_FILE": str(outcomes), **(env or {})}
        command = [sys.executable, "-m", "pytest", "-p", "inside_suite", "-p", "redirect", "-k", self.word, *options]
        command += ["--quiet", "--tb=native", "--disable-warnings", "-o", "log_cli=false"]
        command += [f"--timeout={TEST_SECONDS_MAX}"]
        command += [f"--deselect={name}" for name in self.exceptions(package, "left_out")]

        def run(names: Sequence[str]) -> dict[str, str]:
            outcomes.write_text("")
            done = subprocess.run([*command, *names], cwd=source, env=env)
            assert done.returncode in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED)
            lines = (line.split(" ", 1) for line in outcomes.read_text().splitlines())
            return {name: outcome for outcome, name in lines}

        self.suite(package, run, tests)

    def _say(self, line: str) -> None:
        with self.capsys.disabled():
            print(f"\n{line}")
