"""The suites of `suites.toml`, and which tests belong to each."""

import tomllib
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple


class Test(NamedTuple):
    """A test, by the name of its cargo target and its own."""

    target: str
    name: str

    def __str__(self) -> str:
        return f"{self.target} {self.name}"


@dataclass
class Suite:
    """One table of `suites.toml`, which explains the fields."""

    tier: str
    name: str
    about: str
    tests: list[str] = field(default_factory=list)
    again: list[str] = field(default_factory=list)
    commands: list[str] = field(default_factory=list)
    packages: list[str] = field(default_factory=list)
    install: list[str] = field(default_factory=list)
    needs: dict[str, str] = field(default_factory=dict)
    setup: list[str] = field(default_factory=list)
    env: dict[str, str] = field(default_factory=dict)
    in_background: bool = False
    side_by_side: bool = False
    release_nodes: bool = False
    counts_messages: bool = True


def load(path: Path) -> list[Suite]:
    """All suites, in the order of the file."""
    tiers = tomllib.loads(path.read_text(encoding="utf-8"))
    sets = tiers.pop("package_sets")
    suites = [Suite(tier, name, **table) for tier, tables in tiers.items() for name, table in tables.items()]
    for suite in suites:
        suite.packages = [package for name in suite.packages for package in sets.get(name, [name])]
    return suites


def assign(suites: list[Suite], tests: Iterable[Test], in_cargo_test: set[Test]) -> dict[tuple[str, str], list[Test]]:
    """The tests of each suite, by its tier and name.

    A test that `cargo test` leaves out belongs to the suite with the longest prefix of its name.

    Raises:
        ValueError: Such a test is in no suite, or a prefix selects no test.
    """
    owners = {prefix: suite for suite in suites for prefix in suite.tests}
    unused = {prefix for suite in suites for prefix in suite.tests + suite.again}
    assigned: dict[tuple[str, str], list[Test]] = {(suite.tier, suite.name): [] for suite in suites}
    mistakes = []
    for test in sorted(tests):
        for suite in suites:
            if repeated := {prefix for prefix in suite.again if str(test).startswith(prefix)}:
                assigned[suite.tier, suite.name].append(test)
                unused -= repeated
        if test in in_cargo_test:
            continue
        if prefixes := [prefix for prefix in owners if str(test).startswith(prefix)]:
            longest = max(prefixes, key=len)
            assigned[owners[longest].tier, owners[longest].name].append(test)
            unused.discard(longest)
        else:
            mistakes.append(f"nothing runs `{test}`: add it to a suite")
    mistakes += [f"`{prefix}` selects no test: correct or remove it" for prefix in sorted(unused)]
    if mistakes:
        raise ValueError("\n".join(mistakes))
    return assigned
