"""Debian's SDKs for Go and PHP, which speak forms and XML, use a queue and a topic. Both print the same."""

import secrets
from pathlib import Path

import pytest
from support.programs import output

pytestmark = pytest.mark.slow

# The checksums follow Amazon's description, and were computed without Ticketrail. The body is printed in hexadecimal.
PRINTED = """\
/000000000000/jobs
eecc86dc193d91bac292e0ad17dc8d39 d22267f83ba1c1f4a59fcf87fbc0bd43
3c6772c3b6c39f653e202620372b310d0a d22267f83ba1c1f4a59fcf87fbc0bd43
Number.int 640 00ff
receive 2
first second
a b ReceiptHandleIsInvalid
600 0 1
from the topic
400 AWS.SimpleQueueService.NonExistentQueue
"""


each_program = pytest.mark.parametrize(
    "command",
    [
        pytest.param(["go", "run", "with_aws_sdk.go"], id="go"),
        pytest.param(["php", "with_async_aws.php"], id="async-aws"),
    ],
)


@each_program
def test_a_queue_and_a_topic(command, node, monkeypatch):
    monkeypatch.setenv("AWS_ENDPOINT_URL", node.sqs_url)
    assert output(*command, node.sqs_url, "jobs", cwd=Path(__file__).parent) == PRINTED


@each_program
def test_its_signatures_are_accepted(command, new_cluster, tmp_path, monkeypatch):
    (tmp_path / "signing.key").write_text(secrets.token_hex(32))
    cluster = new_cluster(config=f"sqs.signing_key_file = '{tmp_path}/signing.key'")
    for variable in cluster.cli("user", "create", "shop", "--access-key").stdout.split():
        monkeypatch.setenv(*variable.split("="))
    cluster.cli("user", "allow", "shop", "configure,publish,consume,operate", "*")
    url = cluster.nodes[0].sqs_url
    monkeypatch.setenv("AWS_ENDPOINT_URL", url)
    assert output(*command, url, "jobs", cwd=Path(__file__).parent) == PRINTED
    assert "jobs" in cluster.cli("audit", "--user=shop").stdout
