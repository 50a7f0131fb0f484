"""The checker rejects a history for each kind of violation, and accepts the near misses."""

import pytest
from fifo_history import Delete, History, Hold, Message

A, B, OTHER = Message(7, 0), Message(7, 1), Message(8, 0)
# A worker takes both messages of group 7 and dies. Two others finish one each. Group 8 is held all the time.
DIED, TAKES_A, TAKES_B = Hold(7, [0, 1], 0, 1, 10), Hold(7, [0], 9, 11, 12), Hold(7, [1], 14, 15, 16)
BESIDE = Hold(8, [0], 0, 1, 20)
DELETES_A, DELETES_B, DELETES_OTHER = Delete(A, 12, 13), Delete(B, 16, 17), Delete(OTHER, 20, 21)
IDS = {(A, "a"), (B, "b"), (OTHER, "c")}
NEW = Message(9, 0)


def history(holds=(DIED, TAKES_A, TAKES_B), deletes=(DELETES_A, DELETES_B), **changes):
    sound = {"sent": {A, B, OTHER}, "confirmed": {A, B, OTHER}, "ids": IDS}
    return History(**sound | changes, holds=[BESIDE, *holds], deletes=[DELETES_OTHER, *deletes])


@pytest.mark.parametrize(
    ("broken", "expected"),
    [
        (history(sent={A, B, OTHER, NEW}, confirmed={NEW}), {"lost": [NEW]}),
        (history(deletes=[DELETES_A], confirmed=set()), {"lost": [B]}),
        (history(sent={A, OTHER}), {"phantom": [B]}),
        (history(ids={*IDS, (A, "another")}), {"stored twice": [A]}),
        (history([Hold(7, [1, 0], 0, 1, 10)]), {"out of order": [B, A]}),
        (history([Hold(7, [0, 0, 1], 0, 1, 10)]), {"out of order": [A]}),
        (history([Hold(7, [1], 0, 1, 10), TAKES_A, TAKES_B]), {"out of order": [B]}),
        (history([TAKES_A, Hold(7, [0, 1], 14, 15, 16)]), {"delivered after its delete": [A]}),
        (history([DIED, Hold(7, [0], 8, 9, 12), TAKES_B]), {"two holders": [A]}),
        # The first worker has deleted one message, and still holds the other.
        (history([Hold(7, [0, 1], 0, 1, 16), TAKES_B]), {"two holders": [B]}),
        # A short hold in between does not hide the long one.
        (history([DIED, Hold(7, [0], 2, 3, 4), Hold(7, [0], 5, 6, 7)]), {"two holders": [A, A]}),
    ],
)
def test_it_rejects(broken, expected):
    assert broken.violations() == expected


@pytest.mark.parametrize(
    "sound",
    [
        pytest.param(history(), id="a long poll that began during the hold before"),
        pytest.param(history(sent={A, B, OTHER, NEW}), id="an unconfirmed send that stored nothing"),
        pytest.param(history(confirmed=set()), id="unconfirmed sends that were stored"),
        pytest.param(history(deletes=[Delete(A, 12), DELETES_B]), id="an unanswered delete that worked"),
        pytest.param(history(deletes=[Delete(A, 2), DELETES_A, DELETES_B]), id="one that did not work"),
        pytest.param(history(deletes=[Delete(A, 12, 16), DELETES_B]), id="a confirm after the next delivery"),
        pytest.param(history([Hold(7, [0, 1], 0, 11.5, 10), TAKES_A, TAKES_B]), id="an answer after its visibility"),
    ],
)
def test_it_accepts(sound):
    assert sound.violations() == {}
