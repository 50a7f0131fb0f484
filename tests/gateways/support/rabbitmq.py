"""The RabbitMQ that settles what a test should expect. It is installed from conda-forge at its first start."""

import os
from http import HTTPStatus
from pathlib import Path

from support.process import HOST
from support.programs import output
from support.server import Server
from support.waiting import PATIENCE_S, wait_for

PACKAGE = "rabbitmq-server=4.2.5"
ROOT = Path(__file__).resolve().parents[3]
# One scheduler of each kind, none of which spins while it waits.
SCHEDULERS = "+S 1 +SDcpu 1 +sbwt none +sbwtdcpu none +sbwtdio none"
ERLANG_FLAGS = SCHEDULERS + " -kernel inet_dist_use_interface {127,0,0,1}"


def rabbitmqadmin() -> Path:
    """The Python script that comes with this RabbitMQ."""
    prefix = Path(output(ROOT / ".ci/with-conda", PACKAGE, "which", "rabbitmq-server", cwd=ROOT).strip()).parents[1]
    (script,) = prefix.glob("lib/rabbitmq/plugins/rabbitmq_management-*/priv/www/cli/rabbitmqadmin")
    return script


class RabbitMQ(Server):
    """A fresh node that shares no port, file or port mapper with a RabbitMQ that the machine may run."""

    node_name = "tests@localhost"

    def start(self, *more_hosts: str) -> None:
        """It listens for AMQP on loopback, and on these addresses."""
        listeners = (f"listeners.tcp.{n} = {host}:{self.port}\n" for n, host in enumerate([HOST, *more_hosts], 1))
        (self.folder / "plugins").write_text("[rabbitmq_management].")
        (self.folder / "rabbitmq.conf").write_text(
            f"{''.join(listeners)}"
            f"management.tcp.ip = {HOST}\n"
            f"management.tcp.port = {self.management_port}\n"
            "collect_statistics_interval = 500\n"
        )
        mapper_port = self.reserve_port()
        self.env = env = {
            "PATH": output(ROOT / ".ci/with-conda", PACKAGE, "printenv", "PATH", cwd=ROOT).strip(),
            "HOME": str(self.folder),
            "ERL_EPMD_ADDRESS": HOST,
            "ERL_EPMD_PORT": str(mapper_port),
            # With this, the script becomes the Erlang process, so that a kill leaves nothing behind.
            "RUNNING_UNDER_SYSTEMD": "true",
            "RABBITMQ_NODENAME": self.node_name,
            "RABBITMQ_DIST_PORT": str(self.reserve_port()),
            "RABBITMQ_CONF_ENV_FILE": os.devnull,
            "RABBITMQ_CONFIG_FILE": str(self.folder / "rabbitmq.conf"),
            "RABBITMQ_ENABLED_PLUGINS_FILE": str(self.folder / "plugins"),
            "RABBITMQ_MNESIA_BASE": str(self.folder),
            "RABBITMQ_LOG_BASE": str(self.folder),
            "RABBITMQ_LOGS": "-",
            # These also reach the Erlang processes that RabbitMQ starts.
            "ERL_FLAGS": ERLANG_FLAGS,
        }
        # RabbitMQ would start a port mapper that outlives it, unless one listens.
        self.process = self._spawn(["epmd"], env)
        wait_for(lambda: self._listens(mapper_port))
        self.launch()

    def launch(self) -> None:
        """Starts the node, also after a kill, and returns when it listens."""
        self.process = self._spawn(["rabbitmq-server"], self.env)
        wait_for(lambda: self._listens(self.port) and self._listens(self.management_port), within=5 * PATIENCE_S)

    def tools_env(self) -> dict[str, str]:
        """The variables with which `rabbitmqctl` and `rabbitmq-plugins` reach this node, one command at a time."""
        ports = dict.fromkeys(["RABBITMQ_CTL_DIST_PORT_MIN", "RABBITMQ_CTL_DIST_PORT_MAX"], str(self.reserve_port()))
        return self.env | ports | {"RABBITMQ_CTL_ERL_ARGS": ERLANG_FLAGS, "LANG": "C.UTF-8"}

    def create_vhost(self, name: str) -> None:
        # Whoever creates a virtual host gets all rights in it.
        status, answer = self.api(f"/api/vhosts/{name}", method="PUT", body={})
        assert status == HTTPStatus.CREATED, answer
