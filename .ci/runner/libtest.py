"""Reads what `cargo test` prints: the tests that there are, their results, and their times."""

import os
import re
import time
import tomllib
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

from suites import Test

TARGET = re.compile(r"^\s+(?:Running .*/out/(\w+)-[0-9a-f]+\)|(Doc-tests \w+))$")
BEGINNING = re.compile(r"^running \d+ tests?$")
RESULT = re.compile(r"^test (.+?)(?: - should panic| - compile)? \.\.\. (ok|FAILED|ignored)")
END = re.compile(r"^test result: \w+\. \d+ passed; (\d+) failed")
CRASH = re.compile(r"process didn't exit successfully|could not execute process|could not compile")
FAILURE = re.compile(r"^---- (.+) stdout ----$")

# A failure in these files of the harness is about messages, whatever the test.
MESSAGE_CHECKS = re.compile(r"panicked at \S*src/cluster/(checks|committed|traffic)\.rs")
# A node that is slow to start or to stop says nothing about messages.
SLOW_NODE = re.compile(r"waited \S+ for (node \d+ to serve|a leader|the newest version|the end of node \d+);")


@dataclass
class Result:
    """How a test ended. `output` is what a failed one printed."""

    test: Test
    outcome: str
    seconds: float
    output: str = ""

    def may_be_repeated(self, counts_messages: bool) -> bool:
        """Whether a test of real processes failed, and surely not in a check for lost or duplicated messages."""
        if self.test.target not in ("processes", "faults", "end_to_end", "kill") or MESSAGE_CHECKS.search(self.output):
            return False
        panics = self.output.split("panicked at")[1:]
        return bool(panics) and (not counts_messages or all(SLOW_NODE.search(panic) for panic in panics))


def threads(env: Mapping[str, str]) -> int:
    """How many tests run at a time in a `cargo test` with these variables."""
    of_cargo = tomllib.loads(Path(".cargo/config.toml").read_text(encoding="utf-8"))["env"]
    return int({**of_cargo, **os.environ, **env}["RUST_TEST_THREADS"])


def listed(lines: Iterable[str]) -> set[Test]:
    """The tests in the output of `--list`."""
    target, tests = "", set()
    for line in lines:
        if found := TARGET.match(line):
            target = found[1] or found[2]
        elif line.endswith(": test"):
            tests.add(Test(target, line.removesuffix(": test")))
    return tests


def only_tests_failed(lines: list[str], failures: int) -> bool:
    """Whether so many failed tests are all that went wrong: no test program crashed, hung or failed to start."""
    ends = [int(end[1]) for line in lines if (end := END.match(line))]
    beginnings = [line for line in lines if BEGINNING.match(line)]
    return len(ends) == len(beginnings) and sum(ends) == failures > 0 and not any(map(CRASH.search, lines))


def results(lines: Iterable[str], at_once: int, clock: Callable[[], float] = time.monotonic) -> list[Result]:
    """The results in the output of a run, whose lines must be read as they come.

    Stable Rust prints no times. But tests begin in the order of their names, each as soon as an earlier one has ended.
    """
    found: dict[Test, Result] = {}
    runs: list[tuple[list[float], list[Result]]] = []
    target, failure = "", None
    for line in lines:
        if header := TARGET.match(line):
            target, failure = header[1] or header[2], None
        elif BEGINNING.match(line):
            runs.append(([clock()] * at_once, []))
        elif header := FAILURE.match(line):
            failure = found.get(Test(target, header[1]))
        elif failure:
            failure.output += line + "\n"
        elif ended := RESULT.match(line):
            result = Result(Test(target, ended[1]), ended[2], clock())
            found[result.test] = result
            runs[-1][0].append(result.seconds)
            runs[-1][1].append(result)
    for beginnings, run in runs:
        for beginning, result in zip(beginnings, sorted(run, key=lambda result: result.test), strict=False):
            result.seconds -= beginning
    return list(found.values())
