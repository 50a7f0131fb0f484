"""Runs the tests that kafka-python and librdkafka ship, against a new cluster of three nodes.

`exceptions.toml` lists the tests that do not pass.
"""

import functools

import pytest
from librdkafka_suite import Suite
from support.outside import unpack

pytestmark = pytest.mark.timeout(3600)

# Both suites expect it.
SETTINGS = {"default_partitions": 4}
QUICK = [
    "test_admin_integration.py::test_create_delete_topics",
    "test_admin_integration.py::test_delete_groups_with_errors",
    "test_consumer_integration.py::test_kafka_consumer__offset_commit_resume",
    "test_consumer_integration.py::test_kafka_consumer_max_bytes_one_msg",
    "test_consumer_integration.py::test_kafka_consumer_offsets_for_time",
    "test_producer_integration.py::test_end_to_end[zstd]",
    "test_producer_integration.py::test_idempotent_producer_max_in_flight[5]",
]


@pytest.mark.parametrize(
    "tests", [pytest.param(QUICK, id="quick"), pytest.param([""], id="all", marks=pytest.mark.slow)]
)
def test_kafka_python(tests, new_cluster, judge, tmp_path):
    source = unpack("kafka-python", tmp_path, "test")
    (source / "test" / "__init__.py").touch()
    cluster = new_cluster(nodes=3, kafka=SETTINGS)
    follower = cluster.follower()
    env = {
        "KAFKA_URI": f"kafka://{follower.kafka_address}",
        # What the client infers from our list of calls.
        "KAFKA_VERSION": "3.3.0",
        # It only has to exist.
        "KAFKA_ROOT": str(source),
        "NODE_PORTS": " ".join(str(node.kafka_port) for node in cluster.nodes),
    }
    tests = [f"test/integration/{test}" for test in tests]
    judge.pytest_suite("kafka-python", source, tests, follower.kafka_port, ["--rootdir=."], env)


@pytest.mark.slow
@pytest.mark.parametrize("scenario", ["default", "noautocreate"])
def test_librdkafka(scenario, new_cluster, judge, tmp_path):
    suite = Suite()
    left_out = judge.exceptions("librdkafka", "left_out")
    # A test ends at its first failure. So if one of its subtests is an exception, each runs alone.
    split = {name.split("/")[0] for name in left_out + judge.exceptions("librdkafka", "fails") if "/" in name}
    names = [name for test in suite.tests(scenario) for name in (suite.subtests(test) if test in split else [test])]
    names = [name for name in names if judge.word in name and not name.startswith(left_out)]
    if not names and judge.word:
        pytest.skip("no test of this scenario has the word")
    suite.build(names)
    settings = {**SETTINGS, "auto_create_topics": scenario == "default", "initial_rebalance_delay_ms": None}
    cluster = new_cluster(nodes=3, kafka=settings)
    judge.suite("librdkafka", functools.partial(suite.run, scenario, cluster.kafka_address, tmp_path), names)
