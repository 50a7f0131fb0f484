"""A client that does not read. `test_memory.py` has what happens when there are many."""

from adapters import Access
from stalls import BACKLOG, LARGE, Readers
from steps import round_trip


def test_it_holds_up_nobody_and_loses_nothing_once_it_reads_on(protocol, cluster, node):
    with Readers(protocol, cluster) as reader:
        reader.wait_until_stalled()
        round_trip(protocol, Access(node), LARGE)
        (call,) = reader.calls
        assert not call.done()
        reader.relay.resume()
        assert [(body[0], len(body)) for body in call.result()] == [(body[0], len(body)) for body in BACKLOG]
