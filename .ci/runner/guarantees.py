"""Checks that each section of the guarantees has a test in the gate, by the table in `tests/guarantees.md`."""

import re
import subprocess
from collections.abc import Callable
from pathlib import Path

from suites import Test

CONTRACT = Path("docs/guarantees.md")
TESTS = Path("tests/guarantees.md")


def mistakes(contract: str, page: str, is_in_gate: Callable[[str], bool]) -> list[str]:
    table = page.partition("<!-- gate: begin -->")[2].partition("<!-- gate: end -->")[0]
    rows = dict(re.findall(r"^\| (.+?) \|.+\| (.+?) \|$", table, re.MULTILINE))
    found = []
    for section in re.findall(r"^###? (.+)$", contract, re.MULTILINE):
        names = re.findall(r"`(.+?)`", rows.get(section, ""))
        if not names:
            found.append(f"`{section}` has no test in the gate: name one in {TESTS}")
        found += [f"`{section}` needs `{name}`, which the gate does not run" for name in names if not is_in_gate(name)]
    return found


def check(rust_tests: set[Test]) -> list[str]:
    """The mistakes, if the gate runs these tests and those of the protocols that are not marked as slow."""
    names = {test.name.rpartition("::")[2] for test in rust_tests}

    def is_in_gate(name: str) -> bool:
        if found := re.fullmatch(r"(tests/\w+)/(.+\.py)", name):
            collect = [f"{found[1]}/run", "--collect-only", "-m", "not slow", found[2]]
            return subprocess.run(collect, capture_output=True, check=False).returncode == 0
        return name in names

    return mistakes(CONTRACT.read_text(encoding="utf-8"), TESTS.read_text(encoding="utf-8"), is_in_gate)
