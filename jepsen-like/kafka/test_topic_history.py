"""The checker rejects a history for each kind of violation, and accepts the near misses."""

import pytest
from topic_history import Commit, End, History, Placed, Position

A, B, C, OTHER = Placed(0, 0, "a"), Placed(0, 1, "b"), Placed(0, 2, "c"), Placed(1, 0, "other")
B_AGAIN, B_FIRST, A_SECOND = Placed(0, 2, "b"), Placed(0, 0, "b"), Placed(0, 1, "a")
COMMITS = [Commit({0: 0, 1: 0}, 0, 1), Commit({0: 2}, 10, 12)]
FENCED, FENCED_CONFIRMED = Commit({0: 1}, 20, is_fenced=True), Commit({0: 1}, 20, 21, is_fenced=True)


def history(*stored, **changes):
    """Unless it is changed, all that is stored was confirmed and read."""
    stored = [*(stored or (A, B)), OTHER]
    sound = {"sent": ["other", "a", "b", "c"], "confirmed": stored, "reads": [[one] for one in stored]}
    return History(**sound | changes, stored=stored)


def told(position, *commits):
    return history(commits=[*COMMITS, *commits], positions=[position])


@pytest.mark.parametrize(
    ("broken", "expected"),
    [
        (history(confirmed=[A, B, C]), {"lost": [C]}),
        (history(reads=[[A, B, C], [OTHER]]), {"lost": [C]}),
        (history(confirmed=[A, B_AGAIN]), {"wrong offset": [B_AGAIN]}),
        (history(confirmed=[B_FIRST]), {"wrong offset": [B_FIRST], "two records at one offset": [(0, 0)]}),
        (history(A, B_FIRST), {"two records at one offset": [(0, 0)]}),
        (history(sent=["a", "other"]), {"phantom": [B]}),
        (history(A, C), {"gap": [C]}),
        (history(B, C), {"gap": [B]}),
        (history(A, B, B_AGAIN), {"stored twice": ["b"]}),
        (history(B_FIRST, A_SECOND), {"stored out of order": [A_SECOND]}),
        (history(reads=[[A], [OTHER]], confirmed=[]), {"never read": [B]}),
        (history(reads=[[B, A], [OTHER]]), {"read out of order": [A]}),
        (history(reads=[[A, B, B], [OTHER]]), {"read out of order": [B]}),
        (history(A, B, C, reads=[[A, C], [B], [OTHER]]), {"read out of order": [C]}),
        (history(commits=[FENCED_CONFIRMED]), {"fenced commit confirmed": [FENCED_CONFIRMED]}),
        (history(ends=[End(0, 1, 2)]), {"stale end": [End(0, 1, 2)]}),
        (history(errors=["OFFSET_OUT_OF_RANGE"]), {"error": ["OFFSET_OUT_OF_RANGE"]}),
    ],
)
def test_it_rejects(broken, expected):
    assert broken.violations() == expected


@pytest.mark.parametrize(
    ("position", "commits", "kind"),
    [
        (Position(0, 0, 13, 14), [], "position lost"),
        (Position(1, -1, 2, 3), [], "position lost"),
        # An unanswered commit arrives after a later one was confirmed.
        (Position(0, 1, 13, 14), [Commit({0: 1}, 5)], "position lost"),
        (Position(0, 1, 22, 23), [FENCED], "position moved by a fenced member"),
        (Position(1, 1, 22, 23), [Commit({1: 1}, 20, is_fenced=True)], "position moved by a fenced member"),
        (Position(0, 2, 8, 9), [], "position never committed"),
        (Position(1, 2, 13, 14), [], "position never committed"),
    ],
)
def test_it_rejects_a_position(position, commits, kind):
    assert told(position, *commits).violations() == {kind: [position]}


@pytest.mark.parametrize(
    "sound",
    [
        pytest.param(history(), id="an unconfirmed record that was not stored"),
        pytest.param(history(confirmed=[]), id="unconfirmed records that were stored"),
        pytest.param(history(reads=[[A, B], [A, B], [OTHER]]), id="the next member reads them again"),
        pytest.param(history(B_FIRST, A_SECOND, B_AGAIN, is_idempotent=False), id="retries without idempotence"),
        pytest.param(history(ends=[End(0, 2, 2), End(0, 2, 1)]), id="an end at or beyond the confirms"),
        pytest.param(told(Position(0, 0, 11, 14)), id="the old position during a commit"),
        pytest.param(told(Position(0, 2, 9, 11)), id="the new position during a commit"),
        pytest.param(told(Position(1, 1, 22, 23), Commit({1: 1}, 20)), id="an unanswered commit that counted"),
        pytest.param(told(Position(1, 0, 22, 23), Commit({1: 1}, 20)), id="one that did not count"),
        pytest.param(told(Position(0, 2, 22, 23), FENCED), id="a fenced commit without an effect"),
        pytest.param(told(Position(0, 2, 22, 23), Commit({0: 2}, 20, is_fenced=True)), id="one at the position"),
    ],
)
def test_it_accepts(sound):
    assert sound.violations() == {}
