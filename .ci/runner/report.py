"""What a run has found, and how it and the journal are shown."""

import contextlib
import time
from collections.abc import Iterator
from dataclasses import dataclass, field

import journal
from libtest import Result

SLOWEST_SHOWN = 10


@dataclass
class Stage:
    """A build or a suite, and what it has found."""

    name: str
    seconds: float = 0
    results: list[Result] = field(default_factory=list)
    failed: list[str] = field(default_factory=list)
    flaky: list[str] = field(default_factory=list)
    ignored: list[str] = field(default_factory=list)

    def remarks(self) -> list[str]:
        kinds = {"IGNORED": self.ignored, "FLAKY": self.flaky, "FAILED": self.failed}
        return [f"{kind:<9}{line}" for kind, lines in kinds.items() for line in lines]


class Report:
    """The stages of a run so far."""

    def __init__(self) -> None:
        self.began = time.monotonic()
        self.stages: list[Stage] = []

    @contextlib.contextmanager
    def stage(self, name: str) -> Iterator[Stage]:
        stage, began = Stage(name), time.monotonic()
        print(f"\n== {name} (at {minutes(began - self.began)})")
        self.stages.append(stage)
        try:
            yield stage
        finally:
            stage.seconds = time.monotonic() - began

    def failures(self) -> int:
        return sum(len(stage.failed) for stage in self.stages)

    def show(self) -> None:
        results = [result for stage in self.stages for result in stage.results]
        print("\n== stages")
        for stage in [*self.stages, Stage("all", time.monotonic() - self.began)]:
            print(f"{minutes(stage.seconds):>7}  {stage.name}")
        if results:
            print("\n== slowest tests")
        for result in sorted(results, key=lambda result: -result.seconds)[:SLOWEST_SHOWN]:
            print(f"{minutes(result.seconds):>7}  {result.test}")
        print("", *(line for stage in self.stages for line in stage.remarks()), sep="\n")
        passed = sum(result.outcome == "ok" for result in results)
        flaky = sum(len(stage.flaky) for stage in self.stages)
        counted = f"{passed} Rust tests passed; " if results else ""
        print(f"{counted}{flaky} flaky tests, {self.failures()} failures")


def minutes(seconds: float) -> str:
    return f"{int(seconds) // 60}:{int(seconds) % 60:02}"


def show_status(suites: list[str], tree: str) -> bool:
    """Prints the last run of each suite; whether all have passed on this tree."""
    row = "{:<18}{:<11}{:<24}{:<17}{:>6}  {}".format
    print(row("suite", "this tree", "last run", "ended", "took", "seed"))
    latest = journal.latest(tree)
    for name in suites:
        if entry := latest.get(name):
            outcome = "passed" if entry.passed else "failed"
            here = outcome if entry.tree == tree else "not run"
            print(row(name, here, f"{outcome} on {entry.tree[:12]}", entry.ended, minutes(entry.seconds), entry.seed))
            for line in entry.remarks:
                print(f"    {line}")
        else:
            print(row(name, "not run", "never", "", "", "").rstrip())
    passed = len(journal.passed_on(tree).intersection(suites))
    print(f"\n{passed} of {len(suites)} suites have passed on this tree, {tree[:12]} (from {journal.path()})")
    return passed == len(suites)
