"""Shows that the race of `aiormq_race.py` is the client's: only the time of `close-ok` decides it, not the broker."""

import asyncio
import select

import aiormq
import pytest
from aiormq_race import keep_reason_of_close
from support import PATIENCE_S

REASON = RuntimeError("the caller's reason")
# aiormq needs fewer to start waiting for the answer.
LOOP_TURNS = 20


@pytest.fixture(params=["node", pytest.param("rabbitmq", marks=pytest.mark.slow)])
def close(request, monkeypatch):
    """Closes a new connection with REASON, and returns the reason that aiormq then reports."""
    url = request.getfixturevalue(request.param).url()
    real_write = asyncio.StreamWriter.write

    async def close(answer_is_late):
        sent = asyncio.Future()

        def write(writer, data):
            real_write(writer, data)
            # The client stands still until the answer is there, as if a busy machine had taken its processor.
            assert select.select([writer.get_extra_info("socket")], [], [], PATIENCE_S)[0]
            if answer_is_late:
                writer.transport.pause_reading()
            sent.set_result(writer.transport)

        connection = await aiormq.connect(url)
        await connection.channel()
        monkeypatch.setattr(asyncio.StreamWriter, "write", write)
        closed = asyncio.create_task(connection.close(REASON))
        transport = await sent
        for _ in range(LOOP_TURNS):
            await asyncio.sleep(0)
        transport.resume_reading()
        await closed
        return connection.closing.exception()

    return lambda answer_is_late: asyncio.run(close(answer_is_late))


def test_a_late_answer_keeps_the_reason(close):
    assert close(answer_is_late=True) is REASON


def test_an_early_answer_loses_the_reason(close):
    assert close(answer_is_late=False) is None, "if aiormq has closed its race, delete aiormq_race.py"


def test_an_early_answer_keeps_the_reason_with_our_patch(close, monkeypatch):
    keep_reason_of_close(monkeypatch)
    assert close(answer_is_late=False) is REASON
