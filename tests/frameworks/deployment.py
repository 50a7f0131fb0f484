"""A producer and a worker of `application.py`, and what their journal says."""

import contextlib
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import application
import aws
import loopback
from support import PATIENCE_S, Node, wait_for

# Celery waits up to 32 s before it connects again.
RECOVERY_S = 4 * PATIENCE_S
# The time of many jobs.
STALL_S = 2


class Deployment(contextlib.AbstractContextManager["Deployment"]):
    def __init__(self, framework: str, protocol: str, node: Node, folder: Path) -> None:
        self.folder, self.journal = folder, folder / "journal"
        self.journal.touch()
        url = {"amqp": node.url(), "sqs": f"sqs://any:any@{node.host}:{node.sqs_port}"}[protocol]
        self.command = [sys.executable, application.__file__, framework, url, str(self.journal)]
        self.env = aws.environment(node.sqs_url) | {"PYTHONPATH": str(Path(loopback.__file__).parent)}
        self.running: dict[str, subprocess.Popen[bytes]] = {}

    def __exit__(self, *_: object) -> None:
        for role in list(self.running):
            self.kill(role)

    def start(self, role: str) -> None:
        with (self.folder / f"{role}.log").open("ab") as log:
            command = [*self.command, role]
            self.running[role] = subprocess.Popen(command, stdout=log, stderr=log, env=self.env, start_new_session=True)

    def kill(self, role: str) -> None:
        process = self.running.pop(role)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()

    def noted(self, event: str, kind: str = "") -> set[str]:
        """The names of the messages with this event. `kind` is `job` or `result`."""
        *lines, _unfinished = self.journal.read_text().split("\n")
        return {line.removeprefix(f"{event} ") for line in lines if line.startswith(f"{event} {kind}")}

    def until(self, what: str, condition: Callable[[], object]) -> None:
        __tracebackhide__ = True

        def has_come() -> object:
            for role, process in self.running.items():
                assert process.poll() is None, f"the program `{role}` has ended"
            return condition()

        try:
            wait_for(has_come, within=RECOVERY_S)
        except AssertionError as error:
            undone = sorted(self.noted("sent") - self.noted("done"))
            raise AssertionError(f"not seen: {what}. Not done: {undone[:20]}. Logs: {self.folder}") from error

    def until_held_up(self) -> None:
        """Returns when the producer gets an error, or waits."""
        refused, sent, since = self.noted("refused", "job"), self.noted("sent", "job"), time.monotonic()

        def is_held_up() -> bool:
            nonlocal sent, since
            if (now := self.noted("sent", "job")) != sent:
                sent, since = now, time.monotonic()
            return self.noted("refused", "job") != refused or time.monotonic() - since > STALL_S

        self.until("the producer is held up", is_held_up)

    def until_recovered(self) -> None:
        """Returns when new jobs have results again, and all that was sent before them is done."""
        earlier = results_of(self.noted("sent", "job"))
        self.until("new jobs have results", lambda: len(self.noted("done", "result") - earlier) >= 10)
        sent = self.noted("sent")
        self.until("all that was sent is done", lambda: sent <= self.noted("done") | failed_with(self.noted("refused")))


def results_of(jobs: set[str]) -> set[str]:
    return {name.replace("job", "result") for name in jobs}


def failed_with(refused: set[str]) -> set[str]:
    """The jobs that ran, and got an error for their result."""
    return {name.replace("result", "job") for name in refused if name.startswith("result")}
