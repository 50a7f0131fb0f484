"""Closes a race in aiormq, which would fail tests of aiormq and aio-pika by chance, with any broker.

When `close-ok` arrives, aiormq's reader calls `close(None)`. If it arrives before the event loop's next turn, that call
overtakes the caller's `close(reason)`, and the reason is lost. `test_aiormq_race.py` shows it, also with RabbitMQ.
"""

import asyncio
from typing import Any

import aiormq
import pytest


def keep_reason_of_close(patch: pytest.MonkeyPatch) -> None:
    """A `close` without a reason takes that of the first one. An error that the reader has met still counts."""
    real = aiormq.Connection.close

    async def close(self: aiormq.Connection, exc: Any = asyncio.CancelledError, timeout: float | None = None) -> None:
        first = vars(self).setdefault("first_reason", exc)
        await real(self, first if exc is None else exc, timeout)

    patch.setattr(aiormq.Connection, "close", close)
