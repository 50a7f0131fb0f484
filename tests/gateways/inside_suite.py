"""A pytest plugin for the process in which a client's own tests run. `support/outside.py` starts that process."""

import json
import os
import traceback
from collections.abc import Generator

import pytest

PORT = int(os.environ["BROKER_PORT"])


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Writes a line for each outcome to OUTCOMES_FILE. A test has a second one if its teardown fails."""
    report = yield
    if report.when == "call" or not report.passed:
        errors = [_describe(item, call.excinfo) if call.excinfo else report.longreprtext] if report.failed else []
        with open(os.environ["OUTCOMES_FILE"], "a") as file:
            print(json.dumps([report.nodeid, report.outcome, errors]), file=file)
    return report


def pytest_collectreport(report: pytest.CollectReport) -> None:
    """With several workers, pytest goes on without a file that it cannot import."""
    if report.failed:
        with open(os.environ["OUTCOMES_FILE"], "a") as file:
            print(json.dumps([report.nodeid, "failed", [report.longreprtext]]), file=file)


def _describe(item: pytest.Item, raised: pytest.ExceptionInfo[BaseException]) -> str:
    """The test's line and the exception, since an `assert 0 == 1` alone says little."""
    # They differ for an inherited test.
    files = (str(item.path), str(item.reportinfo()[0]))
    lines = [frame.line for frame in traceback.extract_tb(raised.tb) if frame.filename in files and frame.line]
    return " -> ".join([*lines[-1:], raised.exconly()])
