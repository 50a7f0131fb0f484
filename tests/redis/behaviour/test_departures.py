"""Clients that leave before their commands have run."""

import contextlib
import signal
import time

import pytest
from resp import Client, request
from support import wait_for

STALL_S = 0.5


@contextlib.contextmanager
def frozen(node):
    node.freeze()
    try:
        yield
        # The length of the pause is what makes it a stall.
        time.sleep(STALL_S)
    finally:
        node.process.send_signal(signal.SIGCONT)


@pytest.mark.differs
def test_a_node_that_thaws_runs_only_the_pushes_and_acks_of_clients_that_have_left(new_cluster):
    (node,) = new_cluster().nodes
    with Client(node) as r:
        r.pipeline("RPUSH jobs a b c", "XGROUP CREATE s g 0 MKSTREAM")
        ids = r.pipeline(*["XADD s * n 1"] * 2)
        r("XREADGROUP GROUP g ada COUNT 1 STREAMS s >")
        conversations = [
            *([command] for command in ["RPOP jobs 10", "LMOVE jobs other LEFT LEFT", "DEL jobs s", "LTRIM jobs 1 0"]),
            *([command] for command in ["LREM jobs 0 a", "PEXPIRE jobs 1", "XTRIM s MAXLEN 0", "XGROUP DESTROY s g"]),
            ["XREADGROUP GROUP g ada NOACK STREAMS s >"],
            ["MULTI", "RPUSH jobs d", "LPOP jobs", "EXEC"],
            ["MULTI", "RPUSH jobs d", "DEL s", "EXEC"],
            [f"XACK s g {ids[0]}", "DEL jobs", "DEL s"],
        ]
        leavers = [Client(node) for _ in conversations]
        assert all(leaver("PING") for leaver in leavers)
        with frozen(node):
            for leaver, commands in zip(leavers, conversations, strict=True):
                leaver.send(b"".join(map(request, [*commands, "RPUSH left 1"])))
                leaver.close()
        wait_for(lambda: r("LLEN left") == len(leavers))
        assert r.pipeline("LRANGE jobs 0 -1", "TTL jobs", "XLEN s") == [["a", "b", "c"], -1, 2]
        assert r("XPENDING s g")[0] == 0
        assert r("XREADGROUP GROUP g ada STREAMS s >") == [["s", [[ids[1], ["n", "1"]]]]]


@pytest.mark.parametrize("protocol", [2])
def test_a_deletion_runs_although_its_client_does_not_wait_for_the_reply(r, connect):
    def is_deleted():
        r("RPUSH jobs a")
        leaver = connect()
        leaver.send(request("DEL jobs"))
        leaver.leave()
        return r("EXISTS jobs") == 0

    # On a busy machine, an attempt may meet a stall.
    wait_for(is_deleted)
