"""Fixtures for the tests of SNS, which has only forms."""

import functools
from collections.abc import Callable
from typing import Any

import pytest
from topics import Topic


@pytest.fixture
def protocol() -> str:
    """That of the queues' client, unless a test has a parameter of this name."""
    return "json"


@pytest.fixture
def create_topic(sns: Any) -> Callable[..., Topic]:
    return functools.partial(Topic.create, sns)


@pytest.fixture
def topic(create_topic: Callable[..., Topic]) -> Topic:
    return create_topic("orders")
