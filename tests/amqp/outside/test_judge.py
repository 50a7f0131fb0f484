"""Tests `support/outside.py`, which judges the outside suites of all protocols."""

from pathlib import Path

import pytest
import tomllib
from support import outside
from support.outside import FlakyTest, Judge, Outcome

EXCEPTIONS = """
[[client.fails]]
why = "The body is too large."
error = 'more than \\d+ bytes'
tests = ["::test_large["]

[[client.flaky]]
why = "It sleeps\\ninstead of waiting."
error = 'QueueEmpty'
tests = ["::test_sleepy["]
"""
PASSED, SKIPPED = Outcome("passed"), Outcome("skipped")
TOO_LARGE = Outcome("failed", ["refused: more than 100 bytes"])
EMPTY = Outcome("failed", ["QueueEmpty"])


@pytest.fixture
def judge(tmp_path, pytestconfig, capsys, monkeypatch):
    (tmp_path / "exceptions.toml").write_text(EXCEPTIONS)
    monkeypatch.setattr(outside, "FLAKY_FILE", tmp_path / "flaky")
    judge = Judge(tmp_path, pytestconfig, capsys)
    judge.word, judge.tests_original, judge._say = "", False, print
    return judge


def play(judge, name, *outcomes):
    """Judges a suite in which one test has these outcomes in turn, and another passes."""
    left = {name: iter(outcomes), "::test_good": iter([PASSED])}
    judge.suite("client", lambda names: {name: next(left[name]) for name in names}, list(left))


@pytest.mark.parametrize(
    ("name", "outcome"), [("::test_large", TOO_LARGE), ("::test_large[tls]", TOO_LARGE), ("::test_sleepy", PASSED)]
)
def test_a_listed_outcome_is_accepted(judge, name, outcome):
    play(judge, name, outcome)
    assert not outside.FLAKY_FILE.exists()


@pytest.mark.parametrize(
    ("name", "outcomes"),
    [
        pytest.param("::test_other", [EMPTY, PASSED], id="not listed, and would pass next time"),
        pytest.param("::test_larger", [TOO_LARGE] * 3, id="a longer name"),
        pytest.param("::test_large", [EMPTY], id="another error"),
        pytest.param("::test_large", [PASSED], id="no error"),
        pytest.param("::test_sleepy", [TOO_LARGE, PASSED], id="flaky, with another error"),
        pytest.param("::test_sleepy", [EMPTY, EMPTY, EMPTY, PASSED], id="flaky too often"),
        pytest.param("::test_sleepy", [EMPTY, SKIPPED, SKIPPED], id="flaky, then skipped"),
    ],
)
def test_any_other_outcome_fails_the_suite(judge, name, outcomes):
    with pytest.raises(AssertionError, match=f"{outcomes[0].how}: {name}"):
        play(judge, name, *outcomes)
    assert not outside.FLAKY_FILE.exists()


def test_a_flaky_test_is_repeated_and_reported_once(judge):
    line = "client: ::test_sleepy: It sleeps instead of waiting."
    outside.FLAKY_FILE.write_text("earlier\n")
    with pytest.warns(FlakyTest, match=line):
        play(judge, "::test_sleepy", EMPTY, EMPTY, PASSED)
    assert outside.FLAKY_FILE.read_text() == f"earlier\n{line}\n"


@pytest.mark.parametrize("kind", ["fails", "flaky"])
@pytest.mark.parametrize("fields", ["why = 'Because.'", "why = 'Because.'\nerror = '.*'", "why = ''\nerror = 'Empty'"])
def test_a_group_needs_a_reason_and_an_error(judge, kind, fields):
    (judge.folder / "exceptions.toml").write_text(f"[[client.{kind}]]\ntests = ['::test_large']\n{fields}")
    with pytest.raises(AssertionError, match="need (a reason|an error)"):
        play(judge, "::test_other", PASSED)


def test_the_lists_of_all_protocols_are_well_formed(pytestconfig, capsys):
    files = list(Path(__file__).parents[2].glob("*/outside/exceptions.toml"))
    assert files
    for file in files:
        for package, kinds in tomllib.loads(file.read_text()).items():
            assert set(kinds) <= {"left_out", "fails", "flaky"}
            assert all(Judge(file.parent, pytestconfig, capsys).exceptions(package, kind) for kind in kinds)


def test_the_errors_of_both_a_test_and_its_teardown_count(judge, tmp_path):
    (tmp_path / "redirect.py").touch()
    (tmp_path / "test_client.py").write_text("""
import pytest

def fail(is_other):
    raise OSError("reset" if is_other else f"more than {100} bytes")

@pytest.mark.parametrize("other", ["nowhere", "call", "teardown"])
def test_large(other, request):
    request.addfinalizer(lambda: fail(other == "teardown"))
    fail(other == "call")
""")
    with pytest.raises(AssertionError, match=r"(?s)\[call\].*OSError: reset.*\[teardown\].*OSError: reset") as raised:
        judge.pytest_suite("client", tmp_path, ["test_client.py"], 0, env={"PYTEST_ADDOPTS": "-p no:aiomisc"})
    assert "[nowhere]" not in str(raised.value)
