"""`rabbitmqadmin` and Debian's `nagios-plugins-rabbitmq` must print the same for us as for RabbitMQ."""

import contextlib
import json
import os
import re
import shlex
import subprocess
import sys
import time

import pytest
from support import PATIENCE_S, RabbitMQ
from support.rabbitmq import rabbitmqadmin

pytestmark = [pytest.mark.slow, pytest.mark.differs, pytest.mark.timeout(900)]

USER = "ops"
# Each virtual host of RabbitMQ has this exchange, and none of ours.
TRACE = "amq.rabbitmq.trace"

SET_UP = """
    declare exchange name=events type=topic arguments='{"alternate-exchange": "amq.fanout"}'
    declare exchange name=inner type=headers internal=true durable=false
    declare queue name=dead
    declare queue name=jobs queue_type=quorum
    declare queue name='a/b c' arguments='{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}'
    declare binding source=events destination='a/b c' routing_key='mail.*'
    declare binding source=events destination=inner destination_type=exchange routing_key='#.inner'
    declare binding source=amq.direct destination=jobs
    declare policy name=size pattern=.* definition='{"max-length-bytes": 9000000}'
    declare policy name=tries pattern=^jobs apply-to=quorum_queues priority=2 definition='{"delivery-limit": 5}'
    publish exchange=events routing_key=mail.eu payload=one
    publish exchange=events routing_key=mail.us payload=/wA= payload_encoding=base64
    publish routing_key='a/b c' payload=süß properties='{"priority": 1, "headers": {"n": 1, "list": [true, "a"]}}'
    publish routing_key=jobs payload=job properties='{"delivery_mode": 2, "user_id": "ops"}'
    publish exchange=events routing_key=nothing payload=lost
"""
LISTS = """
    list vhosts name --format=table
    list exchanges vhost name type durable auto_delete internal arguments
    list queues name type durable auto_delete messages messages_ready messages_unacknowledged consumers
    list queues name messages --sort=name --sort-reverse --format=table
    list bindings --format=table
    list bindings vhost source destination destination_type routing_key properties_key arguments
    list policies vhost name pattern apply-to definition priority --sort=name
    list connections user vhost channels state protocol ssl
    list channels user vhost number
    list consumers consumer_tag prefetch_count queue.name queue.vhost
    list nodes type running mem_alarm disk_free_alarm partitions
    show overview rabbitmq_version queue_totals.messages object_totals.queues object_totals.connections --format=table
"""
MISTAKES = """
    declare queue name=dead durable=false
    declare exchange name=events type=fanout
    declare exchange name=amq.mine type=topic
    declare binding source=nothing destination=dead
    delete queue name=nothing
    delete exchange name=amq.topic
    delete binding source=events destination_type=queue destination=dead properties_key=nothing
    declare policy name=odd pattern=.* definition='{"nothing": 1}'
    declare policy name=odd pattern=.* definition='{"max-length": "many"}'
    delete policy name=nothing
    purge queue name=nothing
    publish exchange=nothing routing_key=k payload=lost
    get queue=nothing
    get queue=dead ackmode=maybe
"""
CHANGES = """
    get queue='a/b c' count=5
    get queue='a/b c' ackmode=reject_requeue_true encoding=base64
    get queue='a/b c' ackmode=ack_requeue_false
    get queue='a/b c' ackmode=reject_requeue_false
    purge queue name='a/b c'
    get queue='a/b c'
    delete binding source=events destination_type=queue destination='a/b c' properties_key=mail.%2A
    delete binding source=amq.direct destination_type=queue destination=jobs
    declare policy name=tries pattern=^jobs apply-to=queues definition='{"message-ttl": 900000}' priority=1
    delete policy name=size
    delete exchange name=inner
    delete queue name='a/b c'
"""
CHECKS = """
    aliveness --vhost=shop
    aliveness --vhost=nowhere
    connections --warning=0 --critical=5
    connections --clientuser=nobody
    objects
    overview --warning=2,-1,-1 --critical=9,-1,-1
    queue --vhost=shop --queue=jobs --warning=-1,-1,-1,1: --critical=-1,-1,0,-1
    queue --vhost=shop --queue=nothing
    partition --node=NODE
    partition --node=nowhere
    watermark --node=NODE
    watermark --node=NODE --password=wrong
"""


class Tools:
    """The tools, aimed at one broker."""

    def __init__(self, server, node, password, script):
        self.server, self.node, self.password, self.script = server, node, password, script

    def run(self, program, *arguments):
        address = [f"--host={self.server.host}", f"--port={self.server.management_port}"]
        command = [*program, *address, f"--username={USER}", f"--password={self.password}", *arguments]
        # Neither a proxy nor the developer's own settings may apply.
        env = {"PATH": os.defpath, "HOME": str(self.server.folder), "PYTHONUTF8": "1"}
        return subprocess.run(command, env=env, input="", capture_output=True, encoding="utf-8", timeout=PATIENCE_S)

    def admin(self, line):
        done = self.run([sys.executable, self.script], "--vhost=shop", "--format=raw_json", *shlex.split(line))
        printed = done.stdout
        if printed.startswith("["):
            printed = [item for item in json.loads(printed) if item.get("name") != TRACE]
        # The reasons of bad requests are each broker's own.
        error = re.search(r"^\*\*\* (Not found.*|Access refused.*)?", done.stderr, re.MULTILINE)
        assert error or not done.returncode, done.stderr
        return done.returncode, printed, error and error[0]

    def nagios(self, line):
        name, *arguments = line.replace("NODE", self.node).split()
        done = self.run([f"/usr/bin/check_rabbitmq_{name}"], *arguments)
        text, _, data = done.stdout.replace(f":{self.server.management_port}/", "/").partition("|")
        assert text.startswith("RABBITMQ_"), done.stderr
        # We count no bytes of connections.
        figures = {name: int(value) for name, value in re.findall(r"(\w+)=(\d+)", data) if not name.endswith("_rate")}
        if name == "objects" and isinstance(self.server, RabbitMQ):
            # See TRACE. Its `/` also has `amq.rabbitmq.log`.
            figures["exchange"] -= len(self.server.api("/api/vhosts")[1]) + 1
        return done.returncode, re.sub(r"\w+_rate \w+ \(\d+\)", "", text), figures


@pytest.fixture
def both(new_cluster, tmp_path):
    """A new broker of each kind, since the tools count all virtual hosts. Both need the same login."""
    cluster = new_cluster(config="amqp.management_writes = true")
    node = cluster.leader()
    token = cluster.cli("user", "create", USER).stdout.strip()
    cluster.cli("user", "allow", USER, "admin")
    cluster.cli("user", "delete", "anonymous", "--yes", env={"TICKETRAIL_TOKEN": token})
    with contextlib.closing(RabbitMQ(tmp_path)) as rabbitmq:
        # Nagios's plugins know no other name before the `@`.
        rabbitmq.node_name = "rabbit@localhost"
        rabbitmq.start()
        user = {"password": token, "tags": "administrator"}
        assert rabbitmq.api(f"/api/users/{USER}", method="PUT", body=user)[0] == 201
        everything = dict.fromkeys(["configure", "write", "read"], ".*")
        assert rabbitmq.api(f"/api/permissions/%2F/{USER}", method="PUT", body=everything)[0] == 201
        script = rabbitmqadmin()
        yield Tools(node, "node-1", token, script), Tools(rabbitmq, "localhost", token, script)


def compare(both, tool, lines, within=0):
    """Returns the exit codes. RabbitMQ's statistics lag, so a read is repeated for `within` seconds."""
    codes = []
    for line in map(str.strip, lines.strip().splitlines()):
        deadline = time.monotonic() + within
        while True:
            ours, theirs = (tool(side, line) for side in both)
            if ours == theirs or time.monotonic() >= deadline:
                break
        assert ours == theirs, line
        codes.append(ours[0])
    return codes


def test_the_tools_print_what_they_print_for_rabbitmq(both):
    assert not any(compare(both, Tools.admin, f"declare vhost name=shop{SET_UP}"))
    with contextlib.ExitStack() as connections:
        for side in both:
            connection = side.server.connect("shop", USER, side.password, heartbeat=0)
            channel = connections.enter_context(connection).channel()
            channel.basic_qos(prefetch_count=3)
            channel.basic_consume("jobs", lambda *_: None, consumer_tag="worker")
        assert not any(compare(both, Tools.admin, LISTS, PATIENCE_S))
        assert compare(both, Tools.nagios, CHECKS, PATIENCE_S) == [0, 3, 1, 0, 0, 1, 2, 2, 0, 3, 0, 3]
        # It needs Erlang's processes, which we lack, and sockets, which RabbitMQ 4 no longer counts.
        assert [side.nagios("server --node=NODE")[0] for side in both] == [2, 2]
        assert all(compare(both, Tools.admin, MISTAKES))
        assert not any(compare(both, Tools.admin, CHANGES))
        assert not any(compare(both, Tools.admin, LISTS, PATIENCE_S))
    last = "delete vhost name=shop\nlist vhosts name --format=table\nlist queues"
    assert compare(both, Tools.admin, last) == [0, 0, 1]
