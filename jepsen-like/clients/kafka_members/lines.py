"""How the workload talks to the program of a client: `PROGRAM produce|consume TOPIC SETTING=VALUE...`.

A producer sends each line `KEY VALUE` of its input to the partition whose number the key is. A member polls, prints
`polled`, and waits for a line of `PARTITION:OFFSET...`, which it commits unless it is empty. Both close their client at
the end of the input. They print:

    confirmed PARTITION OFFSET KEY VALUE
    read PARTITION OFFSET KEY VALUE
    assigned PARTITION...                  without any when they are revoked
    joined MEMBER_ID GENERATION            if the client tells them
    committed
    uncommitted REASON
    error REASON                           of a send or a poll

A worker, `PROGRAM transform TOPIC SETTING=VALUE...`, has a consumer and a producer with transactions. A setting that
begins with `consumer.` or `producer.` is only for that client. It prints `ready` when it has its transactional id.
After each poll with records it prints them as `read`, then `polled`, and reads lines of `TOPIC|PARTITION|KEY|VALUE` up
to an empty one. It writes those and its offsets in a transaction, prints `written`, and waits for the line `commit` or
`abort`. A transaction ends with one of:

    committed
    aborted REASON                         also after an error; it then reads the same records again
    fatal REASON                           it exits, also after a commit that has failed
"""

import json
import logging
import os
import sys
from typing import Any

POLL_MS = 200


def start() -> tuple[str, str, dict[str, Any]]:
    """Sends the client's log to stderr. Returns the role, the topic and the settings."""
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(name)s %(message)s")
    role, topic, *settings = sys.argv[1:]
    pairs = (setting.split("=") for setting in settings)
    return role, topic, {name: json.loads(text) if text.isdigit() or text == "true" else text for name, text in pairs}


def settings_of(client: str, settings: dict[str, Any]) -> dict[str, Any]:
    """Those for a worker's `consumer` or `producer`."""
    own = {name.removeprefix(f"{client}."): value for name, value in settings.items()}
    return {name: value for name, value in own.items() if not name.startswith(("consumer.", "producer."))}


def with_underscores(settings: dict[str, Any]) -> dict[str, Any]:
    return {name.replace(".", "_"): value for name, value in settings.items()}


def say(*words: object) -> None:
    """One write, so that the lines of two threads do not mix."""
    line = b" ".join(word if isinstance(word, bytes) else str(word).encode() for word in words)
    os.write(sys.stdout.fileno(), line.replace(b"\n", b" ") + b"\n")


def ask_for_commit() -> list[tuple[int, ...]] | None:
    """Partitions with their offsets, or None if the member is to leave."""
    say("polled")
    line = sys.stdin.readline()
    return [tuple(map(int, pair.split(":"))) for pair in line.split()] if line else None
