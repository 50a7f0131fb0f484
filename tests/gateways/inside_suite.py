"""A pytest plugin for the process in which a client's own tests run. `support/outside.py` starts that process."""

import os

import pytest

PORT = int(os.environ["BROKER_PORT"])


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    """Writes a line for each outcome to OUTCOMES_FILE."""
    if report.when == "call" or not report.passed:
        with open(os.environ["OUTCOMES_FILE"], "a") as file:
            print(report.outcome, report.nodeid, file=file)
