"""How far a named producer has come. The process that opened it shares this with its forks."""

from __future__ import annotations

import errno
import mmap
import os
import sys
import tempfile
import uuid
from functools import cache

if sys.platform != "win32":  # which has no fork
    import fcntl


class Progress:
    """An epoch and a sequence in shared memory, and a lock between processes. Threads need a lock of their own.

    With a copy each, forks would use the same sequences, and the cluster would take new messages for repetitions. They
    cannot open the producer again, either: each would fence the others.
    """

    def __init__(self, epoch: int, last_sequence: int) -> None:
        self.numbers = memoryview(mmap.mmap(-1, 16)).cast("Q")
        self.file, self.byte = lock_file(), uuid.uuid4().int % (1 << 62)
        self.set(epoch, last_sequence)

    @property
    def epoch(self) -> int:
        """0 while the producer has to be opened again."""
        return self.numbers[0]

    @property
    def last_sequence(self) -> int:
        return self.numbers[1]

    def set(self, epoch: int, last_sequence: int) -> None:
        self.numbers[1], self.numbers[0] = last_sequence, epoch

    def try_lock(self) -> bool:
        """It does not wait, since the caller may be an event loop. The system frees the lock of a process that dies."""
        if sys.platform != "win32":
            try:
                fcntl.lockf(self.file, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, self.byte)
            except OSError as error:
                if error.errno not in (errno.EACCES, errno.EAGAIN):
                    raise
                return False
        return True

    def unlock(self) -> None:
        if sys.platform != "win32":
            fcntl.lockf(self.file, fcntl.LOCK_UN, 1, self.byte)


@cache
def lock_file() -> int:
    """An empty file without a name, of which each producer locks another byte."""
    if hasattr(os, "memfd_create"):  # a container may have no folder to write to
        return os.memfd_create("ticketrail-producers")
    with tempfile.TemporaryFile() as file:
        return os.dup(file.fileno())
