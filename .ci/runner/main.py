"""Runs the suites of `.ci/run` or of `.ci/full`, and reports the time of each stage and the slowest tests."""

import argparse
import contextlib
import itertools
import os
import secrets
import shlex
import signal
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping
from pathlib import Path

import libtest
from commands import Command
from libtest import Result
from suites import Suite, Test, assign, load

SUITES = Path(".ci/suites.toml")
README_COMMAND = "cargo test --workspace"
# The test targets with `test = false`.
OTHER_TARGETS = "--test processes --test faults"
SLOWEST_SHOWN = 10


class Stop(Exception):
    """A stage failed that all later ones depend on."""


class Run:
    """What a run has found so far."""

    def __init__(self) -> None:
        self.began = time.monotonic()
        self.stages: list[tuple[str, float]] = []
        self.results: list[Result] = []
        self.failed: list[str] = []
        self.flaky: list[Result] = []
        self.ignored: list[str] = []

    @contextlib.contextmanager
    def stage(self, name: str) -> Iterator[None]:
        began = time.monotonic()
        print(f"\n== {name} (at {minutes(began - self.began)})")
        try:
            yield
        finally:
            self.stages.append((name, time.monotonic() - began))

    def require(self, stage: str, command: Command) -> None:
        with self.stage(stage):
            if not command.wait():
                raise Stop(stage)

    def test(self, line: str, env: Mapping[str, str], counts_messages: bool) -> None:
        """Runs a `cargo test`. A failed test gets one more run, alone, where that can hide no lost message."""
        command = Command(line, env)
        lines, kept = itertools.tee(command.lines())
        results = libtest.results(lines, libtest.threads(env))
        self.results += results
        failures = [result for result in results if result.outcome == "FAILED"]
        if not command.wait() and not libtest.only_tests_failed(list(kept), len(failures)):
            self.failed.append(line[:100])
        for failure in failures:
            if failure.may_be_repeated(counts_messages) and Command(cargo_test([failure.test]), env).wait():
                self.flaky.append(failure)
            else:
                self.failed.append(str(failure.test))

    def suite(self, suite: Suite, tests: list[Test]) -> None:
        for need, check in suite.needs.items():
            if subprocess.run(["bash", "-c", check], capture_output=True, check=False).returncode != 0:
                self.ignored.append(f"{suite.name}, {len(tests)} tests: this machine lacks {need}")
                return
        env = dict(suite.env)
        if suite.release_nodes and "TICKETRAIL_BIN" not in os.environ:
            env["TICKETRAIL_BIN"] = str(
                Path(os.environ.get("CARGO_TARGET_DIR", "target"), "release/ticketrail").resolve()
            )
        with self.stage(f"suite {suite.name}"):
            for line in suite.setup:
                if not Command(line, env).wait():
                    self.failed.append(line)
                    return
            for _, of_target in itertools.groupby(tests, lambda test: test.target):
                self.test(cargo_test(list(of_target)), env, suite.counts_messages)
            self.failed += [line for line in suite.commands if not Command(line, env).wait()]

    def report(self) -> None:
        for result in self.flaky:
            print(f"\n== the first failure of {result.test}\n{result.output}")
        print("\n== stages")
        for name, seconds in [*self.stages, ("all", time.monotonic() - self.began)]:
            print(f"{minutes(seconds):>7}  {name}")
        print("\n== slowest tests")
        for result in sorted(self.results, key=lambda result: -result.seconds)[:SLOWEST_SHOWN]:
            print(f"{minutes(result.seconds):>7}  {result.test}")
        print()
        for line in self.ignored:
            print(f"IGNORED  {line}")
        for result in self.flaky:
            print(f"FLAKY    {result.test} failed, and then passed alone. That is a bug: fix its cause")
        for line in self.failed:
            print(f"FAILED   {line}")
        passed = sum(result.outcome == "ok" for result in self.results)
        print(f"{passed} tests passed, {len(self.flaky)} were flaky; {len(self.failed)} failures")


def minutes(seconds: float) -> str:
    return f"{int(seconds) // 60}:{int(seconds) % 60:02}"


def cargo_test(tests: list[Test]) -> str:
    """The command that runs these tests of one target."""
    names = shlex.join(test.name for test in tests)
    # Unit tests have the name of their crate as their target.
    target = "--lib" if tests[0].target.startswith("ticketrail_") else f"--test {tests[0].target}"
    return f"{README_COMMAND} {target} -- --include-ignored --exact {names}"


def find_tests(suites: list[Suite]) -> dict[str, list[Test]]:
    def listed(arguments: str) -> set[Test]:
        return libtest.listed(Command(f"{README_COMMAND} {arguments} --list").lines(echo=False))

    default = listed("--tests --")
    try:
        return assign(suites, default | listed(f"{OTHER_TARGETS} --"), default - listed("--tests -- --ignored"))
    except ValueError as mistakes:
        print(mistakes)
        raise Stop(str(SUITES)) from None


def install(suites: list[Suite]) -> str:
    """The command that installs the Debian packages of these suites, if any is missing, and what else they list."""
    # The harness sends signals with the `kill` of procps.
    packages = " ".join(sorted({"procps", *(package for suite in suites for package in suite.packages)}))
    apt = "DEBIAN_FRONTEND=noninteractive apt-get -qq"
    others = "\n".join(line for suite in suites for line in suite.install)
    return f"""
        states=$(dpkg-query --show --showformat='${{db:Status-Status}}\\n' {packages} 2>&1 | sort -u) || true
        [ "$states" = installed ] || {{ {apt} update && {apt} install -y --no-install-recommends {packages}; }}
        {others}
    """


def seed(tier: str) -> int:
    """In the gate the author of a commit has run the same seed as CI. The full tier looks for new faults."""
    if given := os.environ.get("TICKETRAIL_TEST_SEED"):
        return int(given)
    if tier == "full":
        return secrets.randbits(40)
    tree = subprocess.run(["git", "rev-parse", "HEAD^{tree}"], capture_output=True, text=True, check=True).stdout
    return int(tree[:10], 16)


def run_tier(run: Run, chosen: list[Suite], suites: list[Suite], is_whole_gate: bool) -> None:
    with contextlib.ExitStack() as background:

        def start(line: str) -> Command:
            command = Command(line, in_background=True)
            background.callback(command.kill)
            return command

        # It is never killed, since that could leave dpkg broken.
        installing = Command(install(chosen), in_background=True)
        background.callback(installing.wait)
        if is_whole_gate:
            run.require(
                "format", Command("cargo fmt --all --check && cargo fmt --manifest-path bench/Cargo.toml --check")
            )
        run.require("build of the README's tests", Command(f"{README_COMMAND} --locked --no-run"))
        run.require("rest of the installation", installing)
        beside = {suite.name: start("\n".join(suite.commands)) for suite in chosen if suite.in_background}
        run.require("build of the other tests", Command(f"{README_COMMAND} --no-run {OTHER_TARGETS}"))
        if any(suite.release_nodes for suite in chosen) and "TICKETRAIL_BIN" not in os.environ:
            run.require("release build", Command("cargo build --release --locked"))
        tests = find_tests(suites)
        # The nodes of the tests wait for their own syncs, not for what the builds left to be written.
        os.sync()
        if is_whole_gate:
            with run.stage(README_COMMAND):
                run.test(f"{README_COMMAND} --no-fail-fast", {}, counts_messages=True)
        for suite in chosen:
            if not suite.in_background:
                run.suite(suite, tests[suite.name])
        for name, command in beside.items():
            run.require(f"rest of suite {name}", command)


def main() -> int:
    tier, *arguments = sys.argv[1:]
    suites = load(SUITES)
    of_tier = {suite.name: suite for suite in suites if suite.tier == tier}
    parser = argparse.ArgumentParser(
        prog=".ci/run" if tier == "gate" else ".ci/full",
        epilog="To repeat a run, set the TICKETRAIL_TEST_SEED that it printed.",
    )
    parser.add_argument("suite", nargs="*", help="run only these suites")
    parser.add_argument("--list", action="store_true", help="list the suites")
    asked = parser.parse_args(arguments)
    if asked.list:
        for suite in of_tier.values():
            print(f"{suite.name:<16}{suite.about}")
        return 0
    if unknown := [name for name in asked.suite if name not in of_tier]:
        parser.error(f"there is no suite `{unknown[0]}`; choose from {', '.join(of_tier)}")

    number = str(seed(tier))
    print(f"to repeat this run: TICKETRAIL_TEST_SEED={number}")
    os.environ.update(TICKETRAIL_TEST_SEED=number, PROPTEST_RNG_SEED=number, CARGO_TERM_COLOR="never")
    # Nothing is built a second time in CI, and what a later build could use costs time.
    os.environ.setdefault("CARGO_INCREMENTAL", "0")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    run = Run()
    try:
        chosen = [of_tier[name] for name in asked.suite or of_tier]
        run_tier(run, chosen, suites, is_whole_gate=tier == "gate" and not asked.suite)
        if asked.suite:
            run.failed, run.ignored = run.failed + run.ignored, []
    except Stop as stage:
        run.failed.append(str(stage))
    except KeyboardInterrupt:
        run.failed.append("the run was interrupted")
    run.report()
    return 1 if run.failed else 0


if __name__ == "__main__":
    sys.exit(main())
