"""Moves a list, or copies a stream with its groups: from Redis 6.2 or later to Ticketrail, or back. It needs redis-py.

The variables SOURCE and TARGET have the servers' URLs. The source changes only after the target has confirmed, so you
can kill this program and start it again. Up to 100 elements or entries then arrive twice. Run one for each key.
"""

import argparse
import os
import sys
from collections.abc import Callable, Iterator
from typing import Any

import redis

BATCH = 100
# Ticketrail takes up to 4 MiB in one push or transaction.
BATCH_BYTES = 1 << 20
# The position of this group, at the source, is the last entry that the target has confirmed.
CURSOR = b"move_redis"


def connect(url: str) -> Any:
    client = redis.Redis.from_url(url, protocol=2, socket_timeout=60)
    # Answers stay as they are sent. An entry's fields would become a dict, which loses a repeated name.
    client.response_callbacks.clear()
    return client


def batches(items: list[Any], size_of: Callable[[Any], int]) -> Iterator[list[Any]]:
    start = size = 0
    for end, item in enumerate(items):
        if end > start and size + size_of(item) > BATCH_BYTES:
            yield items[start:end]
            start, size = end, 0
        size += size_of(item)
    yield items[start:]


def move_list(source: Any, target: Any, key: str, pop_end: str) -> None:
    """Takes elements as a worker would. They wait in a second list until the target has them."""
    held, push, moved = f"{key}.moving", {"left": "RPUSH", "right": "LPUSH"}[pop_end], 0
    while True:
        takes = source.pipeline(transaction=False)
        for _ in range(BATCH - source.execute_command("LLEN", held)):
            takes.execute_command("LMOVE", key, held, pop_end, "right")
        takes.execute()
        if not (elements := source.execute_command("LRANGE", held, 0, -1)):
            return
        for batch in batches(elements, len):
            target.execute_command(push, key, *batch)
            # Unlike an `LTRIM`, these remove nothing unsent if the client repeats them after a lost answer.
            removals = source.pipeline(transaction=False)
            for element in batch:
                removals.execute_command("LREM", held, 1, element)
            removals.execute()
        moved += len(elements)
        print(f"\r{moved} moved", end="", flush=True)


def last_delivered(server: Any, key: str) -> dict[bytes, bytes]:
    """The id of the last entry that each group has read."""
    found = server.execute_command("XINFO", "GROUPS", key) if server.execute_command("EXISTS", key) else []
    groups = (dict(zip(group[::2], group[1::2], strict=True)) for group in found)
    return {group[b"name"]: group[b"last-delivered-id"] for group in groups}


def order(end: bytes) -> tuple[int, int, bool]:
    """Sorts the ends of ranges. One that begins with `(` leaves out its id."""
    time, sequence = end.removeprefix(b"(").split(b"-")
    return int(time), int(sequence), not end.startswith(b"(")


def copy_entries(source: Any, target: Any, key: str, end: bytes) -> None:
    cursor = last_delivered(source, key)[CURSOR]
    while entries := source.execute_command("XRANGE", key, b"(" + cursor, end, "COUNT", BATCH):
        for batch in batches(entries, lambda entry: sum(map(len, entry[1]))):
            adds = target.pipeline(transaction=True)
            for _, fields in batch:
                adds.execute_command("XADD", key, "*", *fields)
            adds.execute()
            cursor = batch[-1][0]
            source.execute_command("XGROUP", "SETID", key, CURSOR, cursor)
        print(f"\rcopied up to {cursor.decode()}", end="", flush=True)


def copy_stream(source: Any, target: Any, key: str) -> None:
    """Entries get new ids. So each group is created when the copy has reached its first unacknowledged entry."""
    positions = last_delivered(source, key)
    if CURSOR not in positions:
        if target.execute_command("XLEN", key):
            sys.exit(f"`{key}` has other entries at the target, which its groups would skip: copy into an empty stream")
        source.execute_command("XGROUP", "CREATE", key, CURSOR, 0)
    elif not target.execute_command("EXISTS", key):
        source.execute_command("XGROUP", "SETID", key, CURSOR, 0)

    ends = {}
    for group in positions.keys() - last_delivered(target, key).keys() - {CURSOR}:
        pending, oldest, *_ = source.execute_command("XPENDING", key, group)
        ends[group] = b"(" + oldest if pending else positions[group]
        if order(ends[group]) < order(last_delivered(source, key)[CURSOR]) and target.execute_command("XLEN", key):
            sys.exit(f"an earlier run has copied entries that `{group.decode()}` needs: create it at the target first")
    for group in sorted(ends, key=lambda group: order(ends[group])):
        copy_entries(source, target, key, ends[group])
        target.execute_command("XGROUP", "CREATE", key, group, "$", "MKSTREAM")
    copy_entries(source, target, key, b"+")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("key")
    parser.add_argument("--pop", choices=["left", "right"], help="for a list: the end from which its workers take")
    given = parser.parse_args()
    urls = os.environ.get("SOURCE", ""), os.environ.get("TARGET", "")
    if not all(urls) or urls[0] == urls[1]:
        parser.error("set SOURCE and TARGET to two different URLs, such as rediss://shop:TOKEN@broker:6379/0")
    source, target = map(connect, urls)
    if given.pop:
        # Nothing leaves the list before the target has answered.
        target.execute_command("LLEN", given.key)
        move_list(source, target, given.key, given.pop)
        print("\nthe source is empty")
    elif source.execute_command("TYPE", given.key) == b"stream":
        copy_stream(source, target, given.key)
        print("\nthe target has all entries")
    else:
        parser.error(f"`{given.key}` is not a stream at the source; a list needs --pop")


if __name__ == "__main__":
    main()
