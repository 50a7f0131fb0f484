"""Lists as queues. `differential` has the many forms of each command."""

import pytest
from resp import Error, refused

DIRECTIONS = pytest.mark.parametrize(("push", "pop"), [("LPUSH", "RPOP"), ("RPUSH", "LPOP")])


@DIRECTIONS
def test_a_list_is_filled_at_one_end_and_read_at_the_other(r, push, pop):
    assert r.pipeline(f"{push}X jobs a", f"{push} jobs a b", f"{push}X jobs c") == [0, 2, 3]
    assert r.pipeline(f"{pop} jobs", f"{pop} jobs 5", f"{pop} jobs", f"{pop} jobs 5") == ["a", ["b", "c"], None, None]


@DIRECTIONS
def test_a_pop_at_the_entrance_takes_the_newest(r, push, pop):
    r(f"{push} jobs a b c")
    assert r(f"{push[0]}POP jobs 2") == ["c", "b"]
    assert r(f"{pop} jobs") == "a"


def test_places_count_from_the_left_whichever_end_is_filled(r):
    for key, push in [("left", "LPUSH left a c b a"), ("right", "RPUSH right a b c a")]:
        r(push)
        assert r(f"LRANGE {key} 1 -1") == ["b", "c", "a"]
        assert r.pipeline(f"LINDEX {key} -2", f"LINDEX {key} 4", f"LPOS {key} a RANK 2") == ["c", None, 3]
        assert r.pipeline(f"LREM {key} -1 a", f"LTRIM {key} 0 1", f"LRANGE {key} 0 -1") == [1, "OK", ["a", "b"]]


def test_a_worker_moves_a_job_aside_and_removes_it_when_it_is_done(r):
    r("LPUSH jobs a b c")
    assert r.pipeline("RPOPLPUSH jobs held", "LMOVE jobs held RIGHT LEFT", "LREM held 1 a") == ["a", "b", 1]
    assert r.pipeline("LRANGE jobs 0 -1", "LRANGE held 0 -1") == [["c"], ["b"]]


def test_a_move_within_a_list_rotates_it(r):
    r("LPUSH ring a b")
    assert [r("RPOPLPUSH ring ring") for _ in range(3)] == ["a", "b", "a"]


def test_a_pop_from_several_lists_takes_from_the_first_that_has_elements(r):
    r.pipeline("RPUSH low x", "RPUSH middle a b c")
    assert r("BLPOP high middle low 0") == ["middle", "a"]
    assert r("LMPOP 3 high middle low LEFT COUNT 9") == ["middle", ["b", "c"]]


@pytest.mark.parametrize("empty", ["RPOP jobs", "LREM jobs 0 a", "LTRIM jobs 1 0", "RPOPLPUSH jobs other", "DEL jobs"])
def test_an_empty_list_does_not_exist_and_forgets_its_direction_and_expiry(r, empty):
    r.pipeline("LPUSH jobs a", "EXPIRE jobs 1000", empty)
    assert r.pipeline("EXISTS jobs", "TYPE jobs", "TTL jobs", "KEYS jobs", "LPUSHX jobs a") == [0, "none", -2, [], 0]
    assert r.pipeline("RPUSH jobs a b", "LPOP jobs", "TTL jobs") == [2, "a", -1]


def test_the_key_of_an_emptied_list_may_become_a_stream(r):
    r.pipeline("LPUSH key a", "RPOP key", "XADD key * n 1")
    assert r.pipeline("TYPE key", "XLEN key") == ["stream", 1]


def test_an_element_is_any_bytes(r):
    elements = [b"", bytes(range(256)), b"\r\n", b"x" * (1 << 20)]
    r("RPUSH jobs", *elements)
    assert [element.encode(errors="surrogateescape") for element in r("LPOP jobs 9")] == elements


def test_a_long_push_keeps_its_order(r):
    elements = [str(number) for number in range(5000)]
    assert r("RPUSH jobs", *elements) == 5000
    assert r("LRANGE jobs 0 -1") == elements
    assert r("LPOP jobs 5000") == elements


@DIRECTIONS
def test_a_job_that_is_put_back_is_the_next_one_out(r, push, pop):
    side = {"L": "LEFT", "R": "RIGHT"}[pop[0]]
    r.pipeline(f"{push} jobs a b", "RPUSH working x y")
    assert r.pipeline(f"{pop} jobs", f"{pop[0]}PUSH jobs a", f"{push} jobs c") == ["a", 2, 3]
    assert r(f"LMOVE working jobs LEFT {side}") == "x"
    assert r.multi("LREM working 1 y", f"{pop[0]}PUSH jobs y") == [1, 5]
    assert r(f"{pop} jobs 9") == ["y", "x", "a", "b", "c"]


@pytest.mark.parametrize("protocol", [2])
@pytest.mark.parametrize(
    ("commands", "kept"),
    [
        (["LTRIM long 0 9"], range(10)),
        pytest.param(["LTRIM long -10 -1"], range(109_990, 110_000), marks=pytest.mark.slow),
        pytest.param(["LTRIM long 55000 -54999"], range(55_000, 55_002), marks=pytest.mark.slow),
        pytest.param(["LTRIM long -55000 55001"], range(55_000, 55_002), marks=pytest.mark.slow),
        pytest.param(["LTRIM long 0 9", "LPOP long"], range(1, 10), marks=pytest.mark.slow),
        pytest.param(["MULTI", "LTRIM long 109999 -1", "EXEC"], [109_999], marks=pytest.mark.slow),
    ],
)
def test_a_trim_may_remove_very_many_elements(r, commands, kept):
    for first in range(0, 110_000, 10_000):
        r("RPUSH long", *range(first, first + 10_000))
    assert not any(isinstance(answer, Error) for answer in r.pipeline(*commands))
    assert r("LRANGE long 0 -1") == [str(number) for number in kept]


@pytest.mark.differs
@pytest.mark.parametrize("command", ["LSET jobs 0 x", "LINSERT jobs AFTER a x"])
def test_what_a_queue_cannot_do_is_refused_with_a_sentence(r, command):
    r("LPUSH jobs b a")
    with refused("UNSUPPORTED", "queue"):
        r(command)
    assert r("LRANGE jobs 0 -1") == ["a", "b"]


@pytest.mark.differs
def test_a_pop_from_too_many_lists_is_refused_while_they_are_empty(r):
    with refused("UNSUPPORTED", "lists"):
        r("BRPOP", *range(1001), 1)


@pytest.mark.differs
def test_a_push_with_too_large_an_element_stores_none(r):
    with refused("UNSUPPORTED", "body_bytes_max"):
        r("RPUSH jobs small", bytes((1 << 20) + 1))
    assert r("EXISTS jobs") == 0


def test_an_error_in_a_pipeline_stops_no_other_command(r):
    answers = r.pipeline("RPUSH jobs a", "XLEN jobs", "RPUSH jobs b", "LPOP", "LPOP jobs", "LLEN jobs")
    assert answers == [1, Error("WRONGTYPE"), 2, Error("ERR"), "a", 1]


def test_a_client_may_write_a_long_pipeline_before_it_reads(r):
    # Together they are more than the sockets buffer.
    texts = [f"{number:0100000}" for number in range(150)]
    assert r.pipeline(*(f"ECHO {text}" for text in texts)) == texts


def test_large_elements_keep_their_order_in_a_pipeline(r):
    elements = [letter * 1_000_000 for letter in "abcdef"]
    assert r.pipeline(*(f"RPUSH jobs {element}" for element in elements)) == [1, 2, 3, 4, 5, 6]
    assert r("LPOP jobs 9") == elements
