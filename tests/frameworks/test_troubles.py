"""Each job of a framework is done, or its producer got an error."""

import pytest
from application import JOB_BYTES
from deployment import Deployment, results_of
from support import wait_for

pytestmark = pytest.mark.slow

OVER_AMQP = [("dramatiq", "amqp"), ("celery", "amqp")]
QUOTA_BYTES = 200_000


def full_quota(cluster, node, deployment):
    with cluster.client() as client:
        client.create_queue("ballast")
        for _ in range(20):
            client.publish("ballast", bytes(1_000_000))
        cluster.cli("namespace", "quota", "default", "--max-bytes", QUOTA_BYTES)
        deployment.until_held_up()
        client.delete_queue("ballast")
    cluster.cli("namespace", "quota", "default", "--max-bytes", "none")


def short_disk(cluster, node, deployment):
    """One short disk stops the publishes at all nodes, so the programs keep their connections."""
    other = next(one for one in cluster.nodes if one not in (node, cluster.leader()))
    config, other.config = other.config, f"limits.disk_free_bytes_min = 1_000_000_000_000_000\n{other.config}"
    other.stop()
    other.launch()
    wait_for(lambda: node.metric('publishes_blocked{bound="disk"}'))
    deployment.until_held_up()
    other.config = config
    other.restart()


def restart(cluster, node, deployment):
    node.restart()


def death_of_all_nodes(cluster, node, deployment):
    for one in cluster.nodes:
        one.kill()
    cluster.start()


@pytest.mark.parametrize(("framework", "protocol"), [*OVER_AMQP, ("celery", "sqs")])
def test_no_job_is_lost_in_a_full_quota_a_short_disk_or_a_restart(new_cluster, tmp_path, framework, protocol):
    cluster = new_cluster(3)
    node = cluster.follower()
    with Deployment(framework, protocol, node, tmp_path) as deployment:
        deployment.start("work")
        deployment.start("produce")
        deployment.until_recovered()
        for trouble in (full_quota, short_disk, restart, death_of_all_nodes):
            print(trouble.__name__)
            trouble(cluster, node, deployment)
            deployment.until_recovered()


@pytest.mark.parametrize("producer", ["leaves", "stays"])
@pytest.mark.parametrize(("framework", "protocol"), OVER_AMQP)
def test_a_worker_finishes_a_backlog_that_fills_the_quota(new_cluster, tmp_path, framework, protocol, producer):
    cluster = new_cluster()
    cluster.cli("namespace", "quota", "default", "--max-bytes", QUOTA_BYTES)
    with Deployment(framework, protocol, *cluster.nodes, tmp_path) as deployment, cluster.client() as client:
        deployment.start("produce")
        deployment.until("a job is sent", lambda: deployment.noted("sent"))
        deployment.until("the quota is full", lambda: client.stats("jobs").bytes > QUOTA_BYTES - 2 * JOB_BYTES)
        deployment.until_held_up()
        if producer == "leaves":
            deployment.kill("produce")
        # Not even a small message fits.
        cluster.cli("namespace", "quota", "default", "--max-bytes", client.stats("jobs").bytes)
        results = results_of(deployment.noted("sent"))
        deployment.start("work")
        deployment.until("each job has its result", lambda: results <= deployment.noted("done"))
        assert not results & deployment.noted("refused")
