"""moto's tests of SNS. Its other files test mobile push, HTTP signatures, CloudFormation, or moto's own server."""

import pytest

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

FILES = [f"tests/test_sns/test_{name}.py" for name in ("topics", "subscriptions", "publishing", "publish_batch")]


def test_moto_sns(moto):
    moto("sns", FILES)
