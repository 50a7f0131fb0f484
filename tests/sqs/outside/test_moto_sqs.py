"""moto's tests of SQS. Its other files test CloudFormation, Lambda, IAM, STS, or moto's own server."""

import pytest

pytestmark = pytest.mark.timeout(900)

FILES = ["tests/test_sqs/test_sqs.py", "tests/test_sqs/test_sqs_message_attributes.py"]


@pytest.mark.parametrize("marks", ["not slow", pytest.param("slow", marks=pytest.mark.slow)], ids=["quick", "waiting"])
def test_moto_sqs(moto, marks):
    moto("sqs", FILES, "-m", marks)
