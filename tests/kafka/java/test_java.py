"""Kafka's Java client. The stories are the methods of the classes in this folder, and check their own results."""

from pathlib import Path

import pytest
from java_client import compiled
from support.programs import output
from support.site import Site

# The first test may have to download the client.
pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    java = compiled(tmp_path_factory.mktemp("classes"), *Path(__file__).parent.glob("*.java"))

    def run(story, node, name, *settings):
        output(*java, "Story", story, name, f"bootstrap.servers={node.kafka_address}", *settings)

    return run


@pytest.mark.parametrize(
    "story",
    [
        "Records.comeBackAsSent",
        "Records.seekByOffset",
        "Records.seekByTime",
        "Groups.defaultMemberStartsAtTheEndAndTheNextResumes",
        "Groups.cooperativeMemberGivesUpOnlyWhatMoves",
        "Groups.staticMembersRestartWithoutRebalance",
        "Groups.replacedStaticMemberCannotCommit",
        "Tools.describeCluster",
        "Tools.createEnlargeAndDeleteTopic",
        "Tools.changeTopic",
        "Tools.deleteRecords",
        "Tools.describeMoveAndDeleteGroup",
        "Transactions.outputsAndOffsetsAreCommittedTogether",
        "Transactions.adminFencesProducer",
        "Transactions.changelogIsRestored",
        "Refusals.kip848",
        "Refusals.shareGroups",
    ],
)
def test_story(story, run, node, name):
    run(story, node, name)


@pytest.mark.parametrize(
    "setting",
    [
        *(f"compression.type={codec}" for codec in ("gzip", "snappy", "lz4", "zstd")),
        "enable.idempotence=false",
        "acks=1",
        "isolation.level=read_committed",
    ],
)
def test_records_come_back_with(setting, run, node, name):
    run("Records.comeBackAsSent", node, name, setting)


@pytest.mark.parametrize(
    ("mechanism", "module", "protocol"),
    [
        ("PLAIN", "plain.PlainLoginModule", "SASL_SSL"),
        ("SCRAM-SHA-256", "scram.ScramLoginModule", "SASL_PLAINTEXT"),
        ("SCRAM-SHA-512", "scram.ScramLoginModule", "SASL_SSL"),
    ],
)
def test_login(mechanism, module, protocol, run, tmp_path):
    with Site(tmp_path, kafka=True) as site:
        site.require_login()
        token = site.user("shop", rights="configure,publish,consume,peek")

        def login(password):
            return [
                f"security.protocol={protocol}",
                "ssl.truststore.type=PEM",
                f"ssl.truststore.location={site.ca}",
                f"sasl.mechanism={mechanism}",
                f"sasl.jaas.config=org.apache.kafka.common.security.{module} required "
                f'username=shop password="{password}";',
            ]

        run("Records.comeBackAsSent", site.node, "shop-events", *login(token))
        run("Refusals.topicWithoutRight", site.node, "salaries", *login(token))
        run("Refusals.wrongPassword", site.node, "shop-events", *login("wrong"))
