"""Closes a race in aiormq, which would fail tests of aiormq and aio-pika by chance, with any broker.

When `close-ok` arrives, aiormq's reader calls `close(None)`. If it arrives before the event loop's next turn, that call
overtakes the caller's `close(reason)`. Then the reason is lost, and aio-pika's `close` returns before its channels are
freed. `test_aiormq_race.py` shows both, also with RabbitMQ.
"""

import asyncio

import aiormq
import pytest

# aiormq needs fewer to start waiting for the answer.
LOOP_TURNS = 20


def hold_back_close_ok(patch: pytest.MonkeyPatch) -> None:
    """The reader takes `close-ok` only when the caller waits for it, as on an idle machine."""
    name = "_Connection__handle_close_ok"
    real = getattr(aiormq.Connection, name)

    async def handle(self: aiormq.Connection, frame: aiormq.spec.Connection.CloseOk) -> None:
        for _ in range(LOOP_TURNS):
            await asyncio.sleep(0)
        await real(self, frame)

    patch.setattr(aiormq.Connection, name, handle)
