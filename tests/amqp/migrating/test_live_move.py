"""A RabbitMQ with users, policies, a backlog and running Dramatiq workers is moved by the steps of its page."""

import os
import sys
from pathlib import Path

import dramatiq
import pika
import pytest
from other_machine import other_machine
from page import PASSWORD, QUEUES, VHOST, Page, drain, fill, put, rabbitmq_with_a_user
from support import PATIENCE_S, Site, ready, wait_for

pytestmark = [pytest.mark.slow, pytest.mark.differs, pytest.mark.timeout(1800)]

BACKLOG = 100_000
PREFETCH = 200
POLICIES = {
    "bounded": {"pattern": "^jobs", "definition": {"max-length": 1_000_000, "overflow": "reject-publish"}},
    "newest": {"pattern": "^reports", "definition": {"max-length": 2}},
}
APPLICATION = Path(__file__).with_name("dramatiq_shop.py")
COMMANDS = {
    "worker": ["-m", "dramatiq", APPLICATION.stem, "--path", str(APPLICATION.parent), "--processes=1", "--threads=4"],
    "producer": [str(APPLICATION)],
}


class Programs:
    """The worker and the producer of `dramatiq_shop.py`. Their machine trusts the cluster's CA."""

    def __init__(self, machine, folder, ca):
        self.machine, self.folder, self.running = machine, folder, {}
        self.env = {"PATH": os.environ["PATH"], "SSL_CERT_FILE": str(ca), "dramatiq_queue_prefetch": str(PREFETCH)}
        folder.mkdir()
        (folder / "journal").touch()

    def start(self, role, scheme, port):
        env = self.env | {"BROKER_URL": f"{scheme}://shop:{PASSWORD}@{self.machine.host}:{port}/{VHOST}"}
        self.running[role] = self.machine.start(sys.executable, *COMMANDS[role], cwd=self.folder, env=env)

    def stop(self, role):
        process = self.running.pop(role)
        assert process.poll() is None, f"the {role} has ended: see {self.folder}/log"
        process.terminate()
        process.wait(PATIENCE_S)

    def noted(self, event, *kinds):
        """The names of the jobs with this event, of these kinds or of all."""
        *lines, _unfinished = (self.folder / "journal").read_text().split("\n")
        names = (line.removeprefix(f"{event} ") for line in lines if line.startswith(event))
        return {name for name in names if name.startswith(kinds or "")}

    def until(self, condition, within=2 * PATIENCE_S):
        def has_come():
            for role, process in self.running.items():
                assert process.poll() is None, f"the {role} has ended: see {self.folder}/log"
            return condition()

        wait_for(has_come, within=within)


def job(name):
    message = dramatiq.Message(queue_name="jobs", actor_name="work", args=(name,), kwargs={}, options={})
    return message.encode(), pika.BasicProperties(delivery_mode=2)


def until_found(page, queue, names):
    """Takes the jobs of a queue at the node until all of these were among them."""
    missing = set(names)
    assert missing

    def has_all():
        missing.difference_update(dramatiq.Message.decode(body).args[0] for body, _ in drain(connection, queue))
        return not missing

    with page.connect("shop", PASSWORD) as connection:
        wait_for(has_all)


def build_up(rabbitmq, programs):
    """Leaves running programs, jobs in all three queues, and a backlog that grows. Returns the backlog's names."""
    for name, policy in POLICIES.items():
        put(rabbitmq, f"policies/{VHOST}/{name}", policy | {"apply-to": "queues"})
    for role in COMMANDS:
        programs.start(role, "amqp", rabbitmq.port)
    programs.until(lambda: programs.noted("done", "delayed") and programs.noted("done", "retried"))
    backlog = [f"backlog-{n}" for n in range(BACKLOG + 5 * PREFETCH)]
    with rabbitmq.connect(VHOST) as connection, connection.channel() as channel:
        programs.until(lambda: ready(channel, "jobs.XQ"))
        (programs.folder / "slow").touch()
        fill(connection, "jobs", map(job, backlog))
        assert ready(channel, "jobs") >= BACKLOG
    return set(backlog)


def move(page, programs):
    """The steps of the page, from the second on."""
    page.run("rabbitmqctl --silent export_definitions - > definitions.json")
    page.run("ticketrail topology import definitions.json --users")
    page.prepare_shovels()
    page.run('shovel "$old" "$new" jobs jobs.DQ jobs.XQ')

    programs.stop("worker")
    done_on_rabbitmq = programs.noted("done")
    assert len(done_on_rabbitmq) < BACKLOG / 10
    programs.start("worker", "amqps", page.site.node.port)
    (programs.folder / "slow").unlink()
    programs.until(lambda: programs.noted("done") - done_on_rabbitmq)

    programs.stop("producer")
    sent_to_rabbitmq = programs.noted("sent")
    programs.start("producer", "amqps", page.site.node.port)
    programs.until(lambda: len(programs.noted("sent") - sent_to_rabbitmq) >= 50)

    programs.until(page.is_rabbitmq_empty, within=10 * PATIENCE_S)
    for queue in QUEUES:
        page.run("rabbitmqctl -p shop clear_parameter shovel QUEUE", QUEUE=queue)
    page.run("ticketrail user delete shovel --yes")
    page.rabbitmq.kill()


def test_programs_change_only_their_address_and_no_job_is_lost(tmp_path):
    with other_machine() as machine:
        site = Site(tmp_path / "site", names=[machine.host])
        site.node.flags = [flag for flag in site.node.flags if not flag.startswith("--amqp-listen=")]
        site.node.flags.append(f"--amqp-listen={machine.host}:{site.node.port}")
        programs = Programs(machine, tmp_path / "programs", site.ca)
        with site, rabbitmq_with_a_user(tmp_path / "rabbitmq", machine.host) as rabbitmq:
            site.require_login()
            page = Page(rabbitmq, site, machine.host)
            backlog = build_up(rabbitmq, programs)
            move(page, programs)

            programs.stop("producer")
            due = backlog | programs.noted("sent", "plain", "delayed", "retried")
            programs.until(lambda: due <= programs.noted("done"), within=30 * PATIENCE_S)
            until_found(page, "jobs.XQ", programs.noted("sent", "failing"))
            programs.stop("worker")
            until_found(page, "jobs.DQ", programs.noted("sent", "tomorrow"))

            # The policies hold for an imported queue, and for one that a program declares later.
            with site.cluster.client(VHOST, ca=str(site.ca), token=site.env["TICKETRAIL_TOKEN"]) as client:
                assert client.get_queue("jobs").settings.max_messages == 1_000_000
            with page.connect("shop", PASSWORD) as connection:
                connection.channel().queue_declare("reports.daily", durable=True)
                fill(connection, "reports.daily", [(body, pika.BasicProperties()) for body in (b"1", b"2", b"3")])
                assert [body for body, _ in drain(connection, "reports.daily")] == [b"2", b"3"]
