"""Runs the tests that redis-py and fakeredis ship for lists and streams, against a follower of a new cluster.

Their sources come from PyPI. `exceptions.toml` lists the tests that do not pass.
"""

import pytest
from debian_redis import Redis
from support.outside import unpack

pytestmark = pytest.mark.timeout(1800)

FAKEREDIS_FILES = ["list_commands", "streams_commands", "stream_groups", "stream_trimming"]


@pytest.fixture
def port(request, tmp_path_factory):
    """That of a server which these tests may flush."""
    if request.config.getoption("--redis"):
        with Redis(tmp_path_factory.mktemp("redis")) as redis:
            yield redis.redis_port
    else:
        cluster = request.getfixturevalue("new_cluster")(nodes=3, config="redis.allow_flush = true")
        yield cluster.follower().redis_port


@pytest.mark.parametrize(
    ("folder", "protocol"),
    [
        pytest.param("tests", 3, id="blocking-resp3"),
        pytest.param("tests", 2, id="blocking-resp2", marks=pytest.mark.slow),
        pytest.param("tests/test_asyncio", 3, id="asyncio-resp3", marks=pytest.mark.slow),
        pytest.param("tests/test_asyncio", 2, id="asyncio-resp2", marks=pytest.mark.slow),
    ],
)
def test_redis_py(folder, protocol, port, judge, tmp_path):
    options = [f"--protocol={protocol}", *(f"--redis-{kind}url=redis://127.0.0.1:{port}/0" for kind in ("", "mod-"))]
    judge.pytest_suite("redis", unpack("redis", tmp_path), [f"{folder}/test_commands.py"], port, options)


@pytest.mark.slow
def test_fakeredis(port, judge, tmp_path):
    """Those marked `real` go to a server, once in each version of the protocol."""
    tests = [f"test/test_mixins/test_{name}.py" for name in FAKEREDIS_FILES]
    judge.pytest_suite("fakeredis", unpack("fakeredis", tmp_path), tests, port, ["-m", "real"])
