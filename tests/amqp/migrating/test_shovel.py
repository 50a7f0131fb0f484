"""RabbitMQ's shovel moves a backlog here and back, by the commands of the page."""

import pika
import pytest
from page import PASSWORD, QUEUES, VHOST, Page, drain, fill, rabbitmq_with_a_user
from support import PATIENCE_S, Site, wait_for
from support.movers import first_copies
from support.relay import Relay, shut_down

pytestmark = [pytest.mark.slow, pytest.mark.differs, pytest.mark.timeout(900)]

COUNT = 30_000
# The shovel stalls there, after about 5,000 messages. It could otherwise finish before its commands have returned.
BYTES_BEFORE_THE_KILL = 2_000_000
PROPERTIES = pika.BasicProperties(
    content_type="application/octet-stream",
    content_encoding="identity",
    headers={"n": 7, "text": "größe", "bytes": b"\xff\0", "table": {"list": [1, True]}, "CC": ["nowhere"]},
    delivery_mode=2,
    priority=3,
    correlation_id="request-7",
    reply_to="replies",
    expiration="86400000",
    message_id="job-7",
    timestamp=1_700_000_000,
    type="resize",
    user_id="shop",
    app_id="web",
)
# The last one is larger than a node takes by default.
BODIES = [b"", bytes(range(256)), *(b"%d" % n for n in range(COUNT - 3)), bytes(2_000_000)]


def test_every_message_moves_here_and_back_although_rabbitmq_is_killed(tmp_path):
    with (
        rabbitmq_with_a_user(tmp_path / "rabbitmq") as rabbitmq,
        Site(tmp_path / "site", "limits.body_bytes_max = 3_000_000") as site,
    ):
        site.require_login()
        with rabbitmq.connect(VHOST) as connection, connection.channel() as channel:
            for queue in QUEUES:
                channel.queue_declare(queue, durable=True)
        page = Page(rabbitmq, site, site.node.host)
        page.run("rabbitmqctl --silent export_definitions - > definitions.json")
        site.cli("topology", "import", "definitions.json")
        page.prepare_shovels()
        token = (site.folder / "shovel.token").read_text().strip()
        sides = {"old": lambda: rabbitmq.connect(VHOST, "shop", PASSWORD), "new": lambda: page.connect("shovel", token)}

        def count_here():
            with site.cluster.client(VHOST, ca=str(site.ca), token=site.env["TICKETRAIL_TOKEN"]) as client:
                stats = client.stats("jobs")
            return stats.ready + stats.in_flight

        is_empty = {"old": page.is_rabbitmq_empty, "new": lambda: count_here() == 0}
        for source, target in [("old", "new"), ("new", "old")]:
            with sides[source]() as connection:
                fill(connection, "jobs", ((body, PROPERTIES) for body in BODIES))
            before = count_here()
            with Relay(site.node.port, sent_max=BYTES_BEFORE_THE_KILL, read_max=BYTES_BEFORE_THE_KILL) as relay:
                through_relay = {"node1:5672": f"{site.node.host}:{relay.port}"}
                page.run(f'shovel "${source}" "${target}" jobs jobs.DQ jobs.XQ', **through_relay)
                wait_for(lambda before=before: abs(count_here() - before) > 1_000)
                rabbitmq.kill()
                assert 0 < count_here() < COUNT, f"the shovel from the {source} side had finished before the kill"
                for link in relay.links:
                    shut_down(link.node)
                relay.resume()
                rabbitmq.launch()
                wait_for(is_empty[source], within=4 * PATIENCE_S)

            with sides[target]() as connection:
                moved = drain(connection, "jobs")
            assert first_copies(body for body, _ in moved) == BODIES
            assert all(properties == PROPERTIES for _, properties in moved)
