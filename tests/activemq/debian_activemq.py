"""Debian's ActiveMQ, which settles what a test should expect."""

import os
from pathlib import Path

import jms
from support import Process, wait_for

BROKER = ["broker", "console", "kahadb-store", "openwire-legacy", "protobuf", "stomp"]
JARS = jms.jars(*(f"activemq-{part}" for part in BROKER), "jackson-annotations", "jackson-core", "jackson-databind")
SHELL = "org.apache.activemq.console.command.ShellCommand"


class ActiveMQ(Process):
    """Runs inside a `with`, and shares no port or file with an ActiveMQ that the machine may run."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self.openwire_port, self.stomp_port = self.reserve_port(), self.reserve_port()

    def __enter__(self) -> "ActiveMQ":
        ports = f"{jms.url(self.openwire_port)},{jms.url(self.stomp_port, 'stomp')}"
        uri = f"broker:({ports})?useJmx=false&schedulerSupport=true&dataDirectory={self.folder}"
        self.process = self._spawn(
            ["java", *jms.JVM_OPTIONS, "-cp", ":".join(JARS), SHELL, "start", uri], {"PATH": os.environ["PATH"]}
        )
        wait_for(lambda: self._listens(self.openwire_port) and self._listens(self.stomp_port))
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
