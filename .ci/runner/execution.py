"""Runs one suite: its set-up, its Rust tests and its commands."""

import itertools
import os
import shlex
import subprocess
import tempfile
from collections.abc import Mapping
from pathlib import Path

import libtest
from commands import Command
from report import Stage
from suites import Suite, Test

README_COMMAND = "cargo test --workspace"
# A broken fixture fails hundreds of tests.
FAILURES_NAMED_MAX = 5


def lacks(suite: Suite) -> list[str]:
    """What the suite needs, and this machine does not have."""
    return [
        need
        for need, check in suite.needs.items()
        if subprocess.run(["bash", "-c", check], capture_output=True, check=False).returncode != 0
    ]


def run_suite(stage: Stage, suite: Suite, tests: list[Test]) -> None:
    env = dict(suite.env)
    if suite.release_nodes and "TICKETRAIL_BIN" not in os.environ:
        env["TICKETRAIL_BIN"] = str(Path(os.environ.get("CARGO_TARGET_DIR", "target"), "release/ticketrail").resolve())
    for line in suite.setup:
        if not Command(line, env).wait():
            stage.failed.append(line)
            return
    for _, of_target in itertools.groupby(tests, lambda test: test.target):
        run_tests(stage, cargo_test(list(of_target)), env, suite.counts_messages)
    with (
        tempfile.NamedTemporaryFile("r") as flaky,
        tempfile.NamedTemporaryFile("r") as ignored,
        tempfile.NamedTemporaryFile("r") as failed,
    ):
        env.update(
            TICKETRAIL_FLAKY_FILE=flaky.name, TICKETRAIL_IGNORED_FILE=ignored.name, TICKETRAIL_FAILED_FILE=failed.name
        )
        for line in suite.commands:
            if not Command(line, env, in_background=suite.side_by_side or suite.in_background).wait():
                named = failed.read().splitlines()[:FAILURES_NAMED_MAX]
                stage.failed += [f"{line}: {test}" for test in named] or [line]
        stage.flaky += flaky.read().splitlines()
        stage.ignored += ignored.read().splitlines()


def run_tests(stage: Stage, line: str, env: Mapping[str, str], counts_messages: bool) -> None:
    """Runs a `cargo test`. A failed test gets one more run, alone, where that can hide no lost message."""
    command = Command(line, env)
    lines, kept = itertools.tee(command.lines())
    results = libtest.results(lines, libtest.threads(env))
    stage.results += results
    failures = [result for result in results if result.outcome == "FAILED"]
    if not command.wait() and not libtest.only_tests_failed(list(kept), len(failures)):
        stage.failed.append(line[:100])
    for failure in failures:
        if failure.may_be_repeated(counts_messages) and Command(cargo_test([failure.test]), env).wait():
            stage.flaky.append(f"{failure.test} failed, and then passed alone. That is a bug: fix its cause")
        else:
            stage.failed.append(str(failure.test))


def cargo_test(tests: list[Test]) -> str:
    """The command that runs these tests of one target."""
    names = shlex.join(test.name for test in tests)
    # Unit tests have the name of their crate as their target. `--lib` would also build those with `test = false`.
    target = "--tests" if tests[0].target.startswith("ticketrail_") else f"--test {tests[0].target}"
    return f"{README_COMMAND} {target} -- --include-ignored --exact {names}"
