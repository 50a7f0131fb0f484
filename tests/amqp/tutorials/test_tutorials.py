"""Six clients in their default settings make the calls of RabbitMQ's six tutorials, and all print the same."""

import sys
from pathlib import Path

import pytest
from support.programs import output

JARS = ":".join(f"/usr/share/java/{name}.jar" for name in ("amqp-client", "slf4j-api", "slf4j-nop"))

# The routing key and the body of each message, and the correlation id and the body of the reply.
RECEIVED = """\
hello: Hello World!
task_queue: first
task_queue: second
: to all
: to all
error: log
kern.info: log
disk.critical: log
call-1: 42
"""


@pytest.mark.parametrize(
    "command",
    [
        pytest.param([sys.executable, "with_pika.py"], id="pika"),
        pytest.param([sys.executable, "with_aio_pika.py"], id="aio-pika"),
        pytest.param(["go", "run", "with_amqp091.go"], id="amqp091-go", marks=pytest.mark.slow),
        pytest.param(["ruby", "with_bunny.rb"], id="bunny", marks=pytest.mark.slow),
        pytest.param(["php", "with_amqplib.php"], id="php-amqplib", marks=pytest.mark.slow),
        pytest.param(["java", "--class-path", JARS, "WithJava.java"], id="java", marks=pytest.mark.slow),
    ],
)
def test_the_six_tutorials(command, url):
    assert output(*command, url, cwd=Path(__file__).parent) == RECEIVED


def test_amqp_tools_and_the_command_line_share_a_queue(node, vhost, cli):
    url = f"amqp://{node.host}:{node.port}/{vhost}"
    assert output("amqp-declare-queue", "-u", url, "-q", "tasks", "-d") == "tasks\n"
    output("amqp-publish", "-u", url, "-r", "tasks", "-p", "-b", "resize 7")
    assert "resize 7" in cli("receive", "tasks", "--ack").stdout
    cli("publish", "tasks", "resize 8")
    assert output("amqp-get", "-u", url, "-q", "tasks") == "resize 8"
