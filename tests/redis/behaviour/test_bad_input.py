"""Broken clients get an error or the end of their connection and cost little memory. Others notice nothing."""

import contextlib
import random

import pytest
from resp import Error, refused, request

pytestmark = pytest.mark.parametrize("protocol", [2])

GROWTH_MAX = 48 << 20
PUSH = b"*3\r\n$5\r\nRPUSH\r\n$4\r\njobs\r\n"

BROKEN = {
    "a count that is no number": b"*many\r\n",
    "a count beyond 64 bits": b"*99999999999999999999\r\n",
    "a count of 2 Gi": b"*2147483648\r\n",
    "a length of 2 GiB": PUSH + b"$2147483648\r\n",
    "a negative length": PUSH + b"$-1\r\n",
    "a number as an argument": PUSH + b":1\r\n",
    "arrays within arrays": b"*1\r\n" * 1000,
    "an open quote": b'RPUSH jobs "a\r\n',
}

# How each request begins, and what it repeats.
ENDLESS = {
    "line": (b"RPUSH jobs ", b"a"),
    "length": (PUSH + b"$", b"1"),
    "element": (PUSH + b"$500000000\r\n", b"a"),
    "arguments": (b"*100000000\r\n$5\r\nRPUSH\r\n", b"$1\r\na\r\n"),
    "large arguments": (b"*5000\r\n$5\r\nRPUSH\r\n", b"$65536\r\n%s\r\n" % bytes(65536)),
    "transaction": (request("MULTI"), request("RPUSH jobs", bytes(65536))),
    "pipeline behind a blocked call": (request("BLPOP nothing 0"), request("ECHO", bytes(65536))),
    "pipeline whose answers nobody reads": (b"", request("ECHO", bytes(65536))),
}


@pytest.fixture(autouse=True)
def bystander(block, connect):
    """Another client waits during the test. It gets the first element that is pushed afterwards."""
    waiter = block("BLPOP jobs 0")
    yield
    connect()("RPUSH jobs", "in order")
    assert waiter.answer() == ["jobs", "in order"]


@pytest.mark.parametrize("name", BROKEN)
def test_a_broken_request_gets_an_error_and_ends_the_connection(r, name):
    r.send(BROKEN[name])
    with refused("ERR", "Protocol error"):
        r.answer()
    with pytest.raises(ConnectionError):
        r.answer()


def test_a_request_may_be_inline_or_arrive_byte_by_byte(r):
    for byte in b'\r\n*0\r\nrpush torn "a b"\n' + request("LPOP torn"):
        r.send(bytes([byte]))
    assert (r.answer(), r.answer()) == (1, "a b")


def test_a_request_that_is_cut_off_does_nothing(connect):
    whole = request("RPUSH jobs torn")
    for end in [1, 4, len(PUSH), len(whole) - 3, len(whole) - 1]:
        client = connect()
        client.send(whole[:end])
        assert client.leave() == b""


def test_a_request_from_a_web_page_does_nothing(r):
    r.send(b"POST / HTTP/1.1\r\nHost: localhost\r\n\r\nRPUSH jobs forged\r\n")
    with pytest.raises(ConnectionError):
        while True:
            assert r.frame().kind == "-"


@pytest.mark.slow
@pytest.mark.differs
@pytest.mark.parametrize("name", ENDLESS)
def test_an_endless_request_is_not_kept(r, node, name):
    before, (beginning, piece) = node.resident_bytes(), ENDLESS[name]
    chunk = piece * ((1 << 20) // len(piece))
    # The node may close the connection, stop reading, or read and forget.
    r.socket.settimeout(3)
    with contextlib.suppress(ConnectionError, TimeoutError):
        r.send(beginning)
        for _ in range(3 * GROWTH_MAX // len(chunk)):
            r.send(chunk)
    assert node.resident_bytes() - before < GROWTH_MAX
    r.close()


@pytest.mark.differs
def test_a_million_arguments_are_refused(r):
    with pytest.raises((Error, ConnectionError)):
        r.send(b"*1000002\r\n$5\r\nRPUSH\r\n$4\r\njobs\r\n" + b"$1\r\na\r\n" * 1_000_000)
        r.answer()


@pytest.mark.differs
def test_clients_that_stall_inside_large_elements_hold_up_nobody(r, connect, node):
    before = node.resident_bytes()
    for _ in range(200):
        connect().send(PUSH + b"$1048576\r\nbegun")
    assert r("RPUSH other small") == 1
    assert node.resident_bytes() - before < GROWTH_MAX


@pytest.mark.differs
@pytest.mark.parametrize("name", [b"\xff\xfe", b"", b"n" * 256], ids=["no text", "empty", "too long"])
def test_a_name_is_text_of_1_to_255_bytes(r, name):
    longest = "n" * 255
    assert r(f"XGROUP CREATE {longest} {longest} 0 MKSTREAM") == "OK"
    for command in [
        ("RPUSH", name, "a"),
        ("XADD", name, "*", "n", "1"),
        (f"XGROUP CREATE {longest}", name, "0"),
        (f"XGROUP CREATECONSUMER {longest} {longest}", name),
        (f"XADD {longest} *", b"\xff", "1"),
    ]:
        with refused("UNSUPPORTED"):
            r(*command)
    assert r.pipeline("KEYS *", f"XLEN {longest}") == [[longest], 0]


def test_a_line_break_in_an_error_makes_no_second_answer(r):
    for command in [("", b"A\r\n+OK"), ("XGROUP", b"A\r\n+OK"), ("NONSENSE", b"A\r\n+OK")]:
        with refused("ERR"):
            r(*command)
    assert r("PING") == "PONG"


def test_a_command_on_the_wrong_type_changes_nothing(r):
    r.pipeline("RPUSH list a", "XADD stream * n 1")
    commands = [
        *("RPUSH stream a", "LPOP stream", "BLPOP stream 0", "LRANGE stream 0 -1", "LTRIM stream 1 0"),
        *("LMOVE list stream LEFT RIGHT", "XADD list * n 1", "XTRIM list MAXLEN 0", "XGROUP CREATE list g 0"),
        *("XREAD BLOCK 0 STREAMS list 0", "XACK list g 1-1", "XINFO STREAM list"),
    ]
    assert dict(zip(commands, r.pipeline(*commands), strict=True)) == dict.fromkeys(commands, Error("WRONGTYPE"))
    assert r.pipeline("LLEN list", "XLEN stream") == [1, 1]


def test_numbers_at_their_limits_are_served_or_refused(r):
    most = 2**63 - 1
    entry = r.pipeline("RPUSH list a", "XADD stream * n 1")[1]
    assert r(f"XRANGE stream 0 {2**64 - 1}-{2**64 - 1} COUNT {most}") == [[entry, ["n", "1"]]]
    commands = [f"EXPIRE list {most}", f"LPOP list {most + 1}", "LPOP list -1", "BLPOP list -1", "BLPOP list nan"]
    commands += [f"LMPOP {most} list LEFT", f"XRANGE stream {2**64} +", f"XRANGE stream ({2**64 - 1}-{2**64 - 1} +"]
    assert dict(zip(commands, r.pipeline(*commands), strict=True)) == dict.fromkeys(commands, Error("ERR"))
    assert r.pipeline(f"LRANGE list {-most - 1} {most}", f"LPOP list {most}") == [["a"], ["a"]]


@pytest.mark.slow
def test_damaged_conversations_end_and_cause_no_panic(connect, node):
    seed = random.randrange(1 << 32)
    print("seed", seed)
    dice = random.Random(seed)
    conversation = [
        *("HELLO 3", "XGROUP CREATE s g $ MKSTREAM", "MULTI", "XADD s MAXLEN ~ 5 * n 1", "RPUSH l a b", "EXEC"),
        *(
            "XREADGROUP GROUP g c COUNT 2 STREAMS s >",
            "XAUTOCLAIM s g d 0 0-0",
            "LMPOP 1 l LEFT COUNT 2",
            "KEYS [a-z]*",
        ),
    ]
    for _ in range(300):
        damaged = bytearray(b"".join(map(request, conversation)))
        damaged[dice.randrange(len(damaged))] = dice.randrange(256)
        with connect() as client, contextlib.suppress(ConnectionError):
            client.send(damaged)
            client.leave()
    assert "panicked" not in node.log()
