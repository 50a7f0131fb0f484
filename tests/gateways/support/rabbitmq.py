"""Debian's RabbitMQ, which settles what a test should expect."""

import os
from http import HTTPStatus

from support.process import HOST
from support.server import Server
from support.waiting import PATIENCE_S, wait_for

PROGRAM = "/usr/lib/rabbitmq/bin/rabbitmq-server"


class RabbitMQ(Server):
    """A fresh node that shares no port, file or port mapper with a RabbitMQ that the machine may run."""

    def start(self) -> None:
        assert os.path.exists(PROGRAM), "install the Debian package rabbitmq-server"
        (self.folder / "plugins").write_text("[rabbitmq_management].")
        (self.folder / "rabbitmq.conf").write_text(
            f"listeners.tcp.1 = {HOST}:{self.port}\n"
            f"management.tcp.ip = {HOST}\n"
            f"management.tcp.port = {self.management_port}\n"
            "collect_statistics_interval = 500\n"
        )
        env = {
            "PATH": os.environ["PATH"],
            "HOME": str(self.folder),
            "ERL_EPMD_ADDRESS": HOST,
            "ERL_EPMD_PORT": str(self.reserve_port()),
            # With this, the script becomes the Erlang process, so that a kill leaves nothing behind.
            "RUNNING_UNDER_SYSTEMD": "true",
            "RABBITMQ_NODENAME": "tests@localhost",
            "RABBITMQ_DIST_PORT": str(self.reserve_port()),
            "RABBITMQ_CONF_ENV_FILE": os.devnull,
            "RABBITMQ_CONFIG_FILE": str(self.folder / "rabbitmq.conf"),
            "RABBITMQ_ENABLED_PLUGINS_FILE": str(self.folder / "plugins"),
            "RABBITMQ_MNESIA_BASE": str(self.folder),
            "RABBITMQ_LOG_BASE": str(self.folder),
            "RABBITMQ_LOGS": "-",
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "+S 1 +sbwt none -kernel inet_dist_use_interface {127,0,0,1}",
        }
        self._spawn(["epmd"], env)
        self.process = self._spawn([PROGRAM], env)
        wait_for(lambda: self._listens(self.port) and self._listens(self.management_port), within=5 * PATIENCE_S)

    def create_vhost(self, name: str) -> None:
        # Whoever creates a virtual host gets all rights in it.
        status, answer = self.api(f"/api/vhosts/{name}", method="PUT", body={})
        assert status == HTTPStatus.CREATED, answer
