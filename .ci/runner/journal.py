"""How each long suite ended, and on which tree. It is kept outside the checkout, so all clones share it."""

import contextlib
import json
import os
import subprocess
import tempfile
from dataclasses import asdict, dataclass
from pathlib import Path


@dataclass
class Entry:
    """One run of a suite. `remarks` has its flaky tests, and the checks that this machine could not do."""

    suite: str
    tree: str
    passed: bool
    ended: str
    seconds: int
    seed: int
    remarks: list[str]


def path() -> Path:
    return Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local/state", "ticketrail/full.jsonl")


def working_tree() -> str:
    """The id that git would give the files as they are now, with uncommitted changes and new files."""
    with tempfile.TemporaryDirectory() as folder:
        env = {**os.environ, "GIT_INDEX_FILE": f"{folder}/index"}
        line = "git read-tree HEAD && git add --all && git write-tree"
        return subprocess.check_output(line, shell=True, env=env, text=True).strip()


def append(entry: Entry) -> None:
    path().parent.mkdir(parents=True, exist_ok=True)
    with path().open("a", encoding="utf-8") as file:
        # The line break comes first, so that a torn line does not spoil the next one.
        file.write("\n" + json.dumps(asdict(entry)))


def latest(tree: str) -> dict[str, Entry]:
    """For each suite its last run on this tree, or else its last run on any."""
    entries = []
    for line in path().read_text(encoding="utf-8").splitlines() if path().exists() else []:
        with contextlib.suppress(json.JSONDecodeError):
            entries.append(Entry(**json.loads(line)))
    return {entry.suite: entry for entry in sorted(entries, key=lambda entry: entry.tree == tree)}


def passed_on(tree: str) -> set[str]:
    return {name for name, entry in latest(tree).items() if entry.tree == tree and entry.passed}
