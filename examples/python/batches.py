"""Puts messages into a table of SQLite, many at a time: python batches.py QUEUE DATABASE

A message that is delivered again finds its row, so each has one, whatever dies. A message whose row the database
refuses is set aside. Ends with Ctrl-C.
"""

import contextlib
import sqlite3
import sys

import ticketrail

# Skips a delivery that has its row, and nothing else. INSERT OR IGNORE would also skip what breaks another rule.
INSERT = "INSERT INTO messages (delivery, body) VALUES (?, ?) ON CONFLICT (delivery) DO NOTHING"
# The row is at fault. Any other error, such as a full disk, ends the program, and its messages are delivered again.
REFUSED = (sqlite3.IntegrityError, sqlite3.DataError)


def opened(path: str) -> sqlite3.Connection:
    database = sqlite3.connect(path, timeout=20)  # so long it waits for another worker's transaction
    with database:
        database.execute("BEGIN IMMEDIATE")
        database.execute("CREATE TABLE IF NOT EXISTS messages (id INTEGER PRIMARY KEY, body BLOB, delivery TEXT)")
        if not database.execute("SELECT 1 FROM pragma_table_info('messages') WHERE name = 'delivery'").fetchone():
            database.execute("ALTER TABLE messages ADD COLUMN delivery TEXT")  # a table that was there before
        database.execute("CREATE UNIQUE INDEX IF NOT EXISTS messages_by_delivery ON messages (delivery)")
    return database


def store(cluster: ticketrail.Cluster, database: sqlite3.Connection, batch: list[ticketrail.ReceivedMessage]) -> None:
    """One transaction for all of them. If it is refused, one for each half, until the row at fault is alone."""
    try:
        with database:
            database.executemany(INSERT, [(message.key, message.body) for message in batch])
    except REFUSED as why:
        if half := len(batch) // 2:
            store(cluster, database, batch[:half])
            store(cluster, database, batch[half:])
        else:
            cluster.set_aside(batch[0], why)
    else:
        cluster.acknowledge(batch)


def main(queue: str, path: str) -> None:
    database, cluster = opened(path), ticketrail.Cluster()
    while True:
        # 500, or those that have arrived a second after the first one.
        if batch := cluster.receive(queue, max_messages=500, wait=20, max_batch_wait=1):
            store(cluster, database, batch)
            print(*database.execute("SELECT count(*) FROM messages").fetchone(), "rows", flush=True)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    with contextlib.suppress(KeyboardInterrupt):
        main(*sys.argv[1:])
