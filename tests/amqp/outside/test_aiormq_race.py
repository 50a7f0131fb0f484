"""Shows that the race of `aiormq_race.py` is the client's: only the time of `close-ok` decides it, not the broker."""

import asyncio
import gc
import select
import weakref

import aio_pika
import aiormq
import pytest
from aiormq_race import LOOP_TURNS, hold_back_close_ok
from support import PATIENCE_S

REASON = RuntimeError("the caller's reason")


@pytest.fixture(params=["node", pytest.param("rabbitmq", marks=pytest.mark.slow)])
def url(request):
    return request.getfixturevalue(request.param).url()


def write_and_stand_still(writer, data):
    """Until the answer is there, as if a busy machine had taken the client's processor."""
    writer.transport.write(data)
    assert select.select([writer.get_extra_info("socket")], [], [], PATIENCE_S)[0]


@pytest.fixture
def close(url, monkeypatch):
    """Closes a new connection with REASON, and returns the reason that aiormq then reports."""

    async def close(answer_is_late):
        sent = asyncio.Future()

        def write(writer, data):
            write_and_stand_still(writer, data)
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
    hold_back_close_ok(monkeypatch)
    assert close(answer_is_late=False) is REASON


@pytest.mark.parametrize("is_patched", [False, True])
@pytest.mark.parametrize("connect", [aio_pika.connect, aio_pika.connect_robust])
def test_an_early_answer_leaves_a_channel_in_memory_without_our_patch(url, connect, is_patched, monkeypatch):
    async def is_freed():
        async with await connect(url) as connection:
            channel = weakref.ref(await connection.channel())
            monkeypatch.setattr(asyncio.StreamWriter, "write", write_and_stand_still)
        gc.collect()
        return channel() is None

    if is_patched:
        hold_back_close_ok(monkeypatch)
    assert asyncio.run(is_freed()) == is_patched
