"""The processes of producers and members. What they print goes into the history: see `programs/lines.py`."""

import contextlib
import signal
import subprocess
import threading
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from support.threads import STALL_MAX_S
from topic_history import Commit, History, Placed, Position

WORK_S = 0.4  # between a member's poll and its commit


def placed(text: str) -> Placed:
    partition, offset, record = text.split(" ", 2)
    return Placed(int(partition), int(offset), record)


class Program:
    """A thread calls the method `on_EVENT` for each line of the program."""

    def __init__(self, command: Sequence[str], log: Path, history: History) -> None:
        self.name, self.history, self._log = log.stem, history, log
        self._is_ending = False
        with log.open("a") as errors:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors)
        self._listener = threading.Thread(target=self._listen, daemon=True)
        self._listener.start()

    def tell(self, lines: Sequence[str]) -> None:
        with contextlib.suppress(BrokenPipeError):  # `check` reports it, unless the test has killed the program
            self.process.stdin.write("".join(f"{line}\n" for line in lines).encode())
            self.process.stdin.flush()

    def check(self) -> None:
        assert self._listener.is_alive() or self._is_ending, f"{self.name} has ended: see {self._log}"

    def stop(self) -> None:
        self._is_ending = True
        self.process.stdin.close()
        assert self.process.wait(STALL_MAX_S) == 0, f"{self.name} has failed: see {self._log}"

    def kill(self) -> None:
        self._is_ending = True
        self.process.kill()
        self.process.wait()

    def note(self, text: str) -> None:
        """Adds a line to the program's log, with the history's time."""
        with self._log.open("a") as log:
            print(time.strftime("%F %T"), f"({time.monotonic():.3f})", text, file=log)

    def on_error(self, reason: str) -> None:
        self.history.errors.append(f"{self.name}: {reason}")

    def _listen(self) -> None:
        with self.process.stdout as lines:
            for line in lines:
                if line.endswith(b"\n"):  # a kill may tear the last one
                    event, _, rest = line.decode().strip().partition(" ")
                    if event not in ("confirmed", "read", "polled", "joined"):
                        self.note(f"{event} {rest}")
                    getattr(self, f"on_{event}")(rest)


class Producer(Program):
    def on_confirmed(self, text: str) -> None:
        self.history.confirmed.append(placed(text))


class Member(Program):
    """It commits all that it has read after each poll."""

    def __init__(self, command: Sequence[str], log: Path, history: History) -> None:
        self.identity: tuple[str, int] | None = None  # its id and generation
        self.is_fenced = False
        self.refusals_when_fenced: list[str] = []
        self.reads: dict[int, list[Placed]] = {}  # of each partition that it has now
        self.committed: dict[int, Placed] = {}  # the last record of each that a confirmed commit covers
        self._polled_at = self._assigned_after = time.monotonic()
        self._committing: dict[int, Placed] = {}
        self._may_commit, self._is_held = threading.Event(), threading.Event()
        self._may_commit.set()
        super().__init__(command, log, history)

    @contextlib.contextmanager
    def held(self) -> Iterator[None]:
        """Waits until it has read records, and keeps it from committing them."""
        self._is_held.clear()
        self._may_commit.clear()
        try:
            assert self._is_held.wait(STALL_MAX_S), f"{self.name} reads nothing"
            yield
        finally:
            self._may_commit.set()

    def on_joined(self, text: str) -> None:
        member_id, generation = text.split()
        self.identity = member_id, int(generation)

    def on_assigned(self, partitions: str) -> None:
        self.reads, self.committed = {int(partition): [] for partition in partitions.split()}, {}
        self.history.reads.extend(self.reads.values())
        self._assigned_after = self._polled_at
        if self.reads:
            self.is_fenced = False

    def on_read(self, text: str) -> None:
        one = placed(text)
        if not self.reads[one.partition]:
            self.history.positions.append(Position(one.partition, one.offset, self._assigned_after, time.monotonic()))
        self.reads[one.partition].append(one)

    def on_polled(self, _: str) -> None:
        self._polled_at = time.monotonic()
        last = (read[-1] for read in self.reads.values() if read)
        self._committing = {one.partition: one for one in last if one != self.committed.get(one.partition)}
        offsets = {partition: one.offset + 1 for partition, one in self._committing.items()}
        if offsets:
            time.sleep(WORK_S)
            if not self._may_commit.is_set():
                self._is_held.set()
                self._may_commit.wait()
            if self._is_ending:
                return
            self._commit = Commit(offsets, time.monotonic(), is_fenced=self.is_fenced)
            self.history.commits.append(self._commit)
            self.note(f"commits {offsets}")
        self.tell([" ".join(f"{partition}:{offset}" for partition, offset in offsets.items())])

    def on_committed(self, _: str) -> None:
        self._commit.confirmed_at = time.monotonic()
        self.committed = self.committed | self._committing

    def on_uncommitted(self, reason: str) -> None:
        if self._commit.is_fenced:
            self.refusals_when_fenced.append(reason)


@contextlib.contextmanager
def frozen(process: subprocess.Popen[bytes]) -> Iterator[None]:
    process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        process.send_signal(signal.SIGCONT)
