"""`.ci/run` and `.ci/full`: chooses the suites, builds what they need, and runs them."""

import argparse
import json
import os
import secrets
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import guarantees
import journal
import libtest
from commands import Command
from execution import README_COMMAND, lacks, run_suite, run_tests
from report import Report, Stage, show_status
from suites import Suite, Test, assign, load

SUITES = Path(".ci/suites.toml")
# The test targets with `test = false`. The shell expands the braces.
OTHER_TARGETS = "--test={completeness,faults,histories,model,processes,sim}"
# Each of these suites runs one test at a time, and keeps less than one core busy.
SIDE_BY_SIDE_MAX = 2


class Stop(Exception):
    """A stage failed that all later ones depend on."""


class Run:
    """One run of some suites of a tier. Those that were `named` fail if this machine cannot run them."""

    def __init__(self, tier: str, chosen: list[Suite], named: bool) -> None:
        self.tier, self.chosen, self.named = tier, chosen, named
        self.is_whole_gate = tier == "gate" and not named
        self.seed = seed(tier)
        self.tree = journal.working_tree() if tier == "full" else None
        self.report = Report()
        self.tests: dict[tuple[str, str], list[Test]] = {}

    def all_stages(self, background: ThreadPoolExecutor, side_by_side: ThreadPoolExecutor) -> None:
        needs_tests = self.tier == "gate" or any(suite.tests or suite.again for suite in self.chosen)
        needs_release = any(suite.release_nodes for suite in self.chosen) and "TICKETRAIL_BIN" not in os.environ
        installing = Command(install(self.chosen), in_background=True)
        try:
            if self.is_whole_gate:
                self.require("format", "cargo fmt --all --check && cargo fmt --manifest-path bench/Cargo.toml --check")
            if needs_tests:
                Command(".ci/dependencies restore").wait()
                self.require("build of the README's tests", f"{README_COMMAND} --locked --no-run")
            self.require("rest of the installation", installing)
        finally:
            # It is not killed, since that could leave dpkg broken.
            installing.wait()
        beside = []
        if any(suite.in_background for suite in self.chosen):
            # Now, while no build writes them.
            Command(".ci/dependencies lints").wait()
            beside = [background.submit(self.suite, suite) for suite in self.chosen if suite.in_background]
        if self.is_whole_gate:
            # The nodes of the tests wait for their own syncs, not for what the builds left to be written.
            os.sync()
            with self.report.stage(README_COMMAND) as stage:
                run_tests(stage, f"{README_COMMAND} --no-fail-fast", {}, counts_messages=True)
        if needs_tests:
            self.require("build of the other tests", f"{README_COMMAND} --no-run {OTHER_TARGETS}")
            self.find_tests()
        if needs_release:
            self.require("release build", "cargo build --release --locked")
        if needs_tests or needs_release:
            os.sync()
        for suite in self.chosen:
            if not (suite.in_background or suite.side_by_side):
                self.suite(suite)
        for running in beside + [side_by_side.submit(self.suite, suite) for suite in self.chosen if suite.side_by_side]:
            running.result()
        if self.is_whole_gate:
            Command(".ci/dependencies save").wait()

    def require(self, name: str, command: str | Command) -> None:
        with self.report.stage(name) as stage:
            if not (Command(command) if isinstance(command, str) else command).wait():
                stage.failed.append(name)
                raise Stop

    def find_tests(self) -> None:
        def listed(arguments: str) -> set[Test]:
            return libtest.listed(Command(f"{README_COMMAND} {arguments} --list").lines(echo=False))

        with self.report.stage("list of the tests") as stage:
            default = listed("--tests --")
            of_readme = default - listed("--tests -- --ignored")
            suites = load(SUITES)
            try:
                self.tests = assign(suites, default | listed(f"{OTHER_TARGETS} --"), of_readme)
            except ValueError as mistakes:
                stage.failed += [f"{SUITES}: {line}" for line in str(mistakes).splitlines()]
                raise Stop from None
            if any(suite.name == "lints" for suite in self.chosen):
                of_gate = (self.tests[suite.tier, suite.name] for suite in suites if suite.tier == "gate")
                stage.failed += guarantees.check(of_readme.union(*of_gate))

    def suite(self, suite: Suite) -> None:
        beside = ", beside others" if suite.in_background or suite.side_by_side else ""
        with self.report.stage(f"suite {suite.name}{beside}") as stage:
            if missing := lacks(suite):
                (stage.failed if self.named else stage.ignored).append(f"{suite.name}: this machine lacks {missing[0]}")
                return
            run_suite(stage, suite, self.tests.get((suite.tier, suite.name), []))
        if self.tree is None:
            return
        if "TICKETRAIL_BIN" in os.environ:
            print(f"suite {suite.name} is not recorded: TICKETRAIL_BIN may be the program of another tree")
        elif journal.working_tree() != self.tree:
            print(f"suite {suite.name} is not recorded: files have changed during this run")
        else:
            ended, seconds = time.strftime("%Y-%m-%d %H:%M"), round(stage.seconds)
            entry = journal.Entry(suite.name, self.tree, not stage.failed, ended, seconds, self.seed, stage.remarks())
            journal.append(entry)
            print(f"suite {suite.name} is recorded as {'passed' if entry.passed else 'failed'} on {self.tree[:12]}")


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


def parse(tier: str, arguments: list[str], suites: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog=".ci/run" if tier == "gate" else ".ci/full",
        epilog="To repeat a run, set the TICKETRAIL_TEST_SEED that it printed.",
    )
    parser.add_argument("suite", nargs="*", help="run only these suites")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--list", action="store_true", help="list the suites")
    if tier == "full":
        mode.add_argument("--matrix", action="store_true", help="list their names in JSON, for a workflow")
        mode.add_argument("--status", action="store_true", help="show which have passed; exit with 1 unless all have")
        mode.add_argument("--again", action="store_true", help="also run those that have passed on these files")
    parser.set_defaults(matrix=False, status=False, again=tier == "gate")
    asked = parser.parse_args(arguments)
    if unknown := [name for name in asked.suite if name not in suites]:
        parser.error(f"there is no suite `{unknown[0]}`; choose from {', '.join(suites)}")
    return asked


def main() -> int:
    tier, *arguments = sys.argv[1:]
    suites = {suite.name: suite for suite in load(SUITES) if suite.tier == tier}
    asked = parse(tier, arguments, list(suites))
    names = asked.suite or list(suites)
    if asked.list or asked.matrix:
        print(json.dumps(names) if asked.matrix else "\n".join(f"{name:<18}{suites[name].about}" for name in names))
        return 0
    if asked.status:
        return 0 if show_status(names, journal.working_tree()) else 1
    if not (asked.suite or asked.again) and (passed := journal.passed_on(journal.working_tree())):
        print(f"already passed on these files (--again runs them, too): {', '.join(sorted(passed))}")
        names = [name for name in names if name not in passed]

    run = Run(tier, [suites[name] for name in names], named=bool(asked.suite))
    print(f"to repeat this run: TICKETRAIL_TEST_SEED={run.seed}")
    os.environ.update(TICKETRAIL_TEST_SEED=str(run.seed), PROPTEST_RNG_SEED=str(run.seed), CARGO_TERM_COLOR="never")
    # Nothing is built a second time in CI, and what a later build could use costs time.
    os.environ.setdefault("CARGO_INCREMENTAL", "0")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with ThreadPoolExecutor() as background, ThreadPoolExecutor(SIDE_BY_SIDE_MAX) as side_by_side:
        try:
            run.all_stages(background, side_by_side)
        except Stop:
            pass
        except KeyboardInterrupt:
            run.report.stages.append(Stage("interruption", failed=["the run was interrupted"]))
        finally:
            Command.end_all()
    run.report.show()
    return 1 if run.report.failures() else 0


if __name__ == "__main__":
    sys.exit(main())
