"""A cluster for the tests of users and TLS."""

import ssl
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pika

from support.cluster import Cluster

PASSWORD = "correct horse battery"


class Site:
    """One node with a certificate. By default it treats plain connections on loopback like those from another host."""

    def __init__(
        self, folder: Path, config: str = "", plain_loopback: bool = False, names: Sequence[str] = (), **ports: Any
    ) -> None:
        """`names` are further hosts in its certificate."""
        self.folder, self.ca = folder, folder / "ticketrail-ca.pem"
        tls = f"[tls]\ncertificate = '{folder}/ticketrail-1.pem'\nca = '{self.ca}'\n"
        tls += f"plain_loopback = {str(plain_loopback).lower()}\n"
        self.tls_settings = tls
        self.cluster = Cluster(folder, 1, f"{config}\n{tls}", **ports)
        (self.node,) = self.cluster.nodes
        self.cluster.cli("certificate", "create", "--nodes", self.node.host, *(f"--names={name}" for name in names))
        self.env = {"TICKETRAIL_CA": str(self.ca)}

    def __enter__(self) -> "Site":
        self.cluster.__enter__()
        return self

    def __exit__(self, *_: object) -> None:
        self.cluster.__exit__()

    def cli(self, *arguments: object, **options: Any) -> str:
        output = self.cluster.cli(*arguments, env=self.env, **options).stdout.strip()
        if any(str(it).startswith("--home") for it in arguments):
            # A relay that still knows the old home ends a new connection, too.
            self.cluster.catch_up_front()
        return output

    def become_admin(self) -> None:
        token = self.cli("user", "create", "ops")
        self.cli("user", "allow", "ops", "admin")
        self.env["TICKETRAIL_TOKEN"] = self.node.metrics_token = self.node.front.metrics_token = token

    def require_login(self) -> None:
        self.become_admin()
        self.cli("user", "delete", "anonymous", "--yes")

    def user(self, name: str, *secret: str, rights: str = "configure,publish,consume") -> str:
        """Creates a user with rights on the names that begin with its own. Returns its token, if it gets one."""
        token = self.cli("user", "create", name, *secret, input=PASSWORD)
        self.cli("user", "allow", name, rights, f"{name}*")
        return token

    def tls(self, certificate: str | None = None) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self.ca)
        if certificate:
            context.load_cert_chain(self.folder / f"{certificate}.pem", self.folder / f"{certificate}.key")
        return context

    def connect(
        self, user: str = "guest", password: str = "guest", certificate: str | None = None, **parameters: Any
    ) -> pika.BlockingConnection:
        """An AMQP connection with TLS."""
        options = pika.SSLOptions(self.tls(certificate), self.node.host)
        return self.node.connect("/", user, password, ssl_options=options, **parameters)
