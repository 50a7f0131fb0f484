"""Five clients in their default settings use a list, a transaction, a pipeline and a group. All print the same."""

import sys
from pathlib import Path

import pytest
from support.programs import output

PRINTED = """\
2
resize 7
resize 8
1 0
BUSYGROUP
keyboard
1
"""


@pytest.mark.parametrize(
    "command",
    [
        pytest.param(["bash", "with_redis_cli.sh"], id="redis-cli"),
        pytest.param([sys.executable, "with_redis_py.py"], id="redis-py"),
        pytest.param(["node", "with_node_redis.js"], id="node-redis", marks=pytest.mark.slow),
        pytest.param(["php", "with_phpredis.php"], id="phpredis", marks=pytest.mark.slow),
        pytest.param(["ruby", "with_redis.rb"], id="ruby", marks=pytest.mark.slow),
    ],
)
def test_a_list_and_a_group(command, url):
    assert output(*command, url, cwd=Path(__file__).parent) == PRINTED


@pytest.mark.slow
@pytest.mark.differs
def test_phpredis_throws_for_what_redis_would_have_stored(url):
    assert output("php", "with_laravels_push.php", url, cwd=Path(__file__).parent) == "UNSUPPORTED\n" * 4
