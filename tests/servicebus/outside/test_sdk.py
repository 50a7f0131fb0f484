"""The SDK's live tests. Its other files need no broker, or test Azure's logins and other hosts."""

import pytest

pytestmark = [pytest.mark.slow, pytest.mark.timeout(3600)]

TOPICS = ("queues", "sessions", "topic", "subscriptions")
ADMINISTRATION = ("namespaces", "queues", "rules", "subscriptions", "topics")
# They mostly wait for timeouts.
SIDE_BY_SIDE = ("--numprocesses=16", "--dist=worksteal")


def test_messaging(sdk):
    sdk("messaging", [f"test_{name}.py" for name in TOPICS], *SIDE_BY_SIDE)


def test_messaging_with_asyncio(sdk):
    sdk("asyncio", [f"async_tests/test_{name}_async.py" for name in TOPICS], "--asyncio-mode=auto", *SIDE_BY_SIDE)


def test_administration(sdk):
    sdk("administration", [f"mgmt_tests/test_mgmt_{name}.py" for name in ADMINISTRATION])


def test_administration_with_asyncio(sdk):
    files = [f"mgmt_tests/async/test_mgmt_{name}_async.py" for name in ADMINISTRATION]
    sdk("administration", files, "--asyncio-mode=auto")
