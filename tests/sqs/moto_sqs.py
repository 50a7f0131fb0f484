"""moto's server, which stands in for Amazon. Run as a program, this file is that server."""

import os
import sys
from pathlib import Path

from support import Process, wait_for


class Moto(Process):
    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self.sqs_port = self.reserve_port()
        self.sqs_url = f"http://{self.host}:{self.sqs_port}"

    def start(self) -> None:
        command = [sys.executable, __file__, "--host", self.host, "--port", str(self.sqs_port)]
        self.process = self._spawn(command, os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)})
        wait_for(lambda: self._listens(self.sqs_port))


def free_groups_when_their_timeouts_end() -> None:
    """Of several messages of a FIFO group whose visibility timeout has ended, moto would deliver the last one first."""
    from moto.sqs.models import Queue

    Queue.pending_message_groups = property(
        lambda self: {it.group_id for it in self.pending_messages if not it.visible}
    )


if __name__ == "__main__":
    from moto.server import main

    free_groups_when_their_timeouts_end()
    main()
