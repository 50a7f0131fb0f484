"""A pytest plugin that points a client's own tests at the server on BROKER_PORT, and chooses among them.

As they ship, these tests flush whatever listens on this machine: redis-py on 6379 and 6479, and fakeredis on 6390.
"""

import re

import pytest
from inside_suite import PORT
from loopback import redirect_connections

# redis-py has all commands in one file.
ON_LISTS_OR_STREAMS = re.compile(r"test_(x|b?[lr]p(ush|op)|b?lm(ove|pop)|l(index|insert|len|pos|range|rem|set|trim))")


def pytest_configure() -> None:
    redirect_connections(lambda _: PORT)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    items[:] = [item for item in items if item.path.name != "test_commands.py" or ON_LISTS_OR_STREAMS.match(item.name)]
