"""Puts messages into a table of SQLite, many at a time: python batches.py QUEUE DATABASE

A message that is delivered again finds its row, so each has one, whatever dies. A message whose row the database
refuses is set aside. Ends with Ctrl-C.
"""

import contextlib
import sqlite3
import sys
from datetime import timedelta

import ticketrail as tr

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


def store(cluster: tr.Cluster, database: sqlite3.Connection, queue: str, deliveries: list[tr.Delivery]) -> None:
    """One transaction for all of them. Where it is refused, one for each half, until the row at fault is alone."""
    try:
        with database:
            database.executemany(INSERT, [(tr.key(queue, one), one.message.body) for one in deliveries])
    except REFUSED as why:
        if half := len(deliveries) // 2:
            store(cluster, database, queue, deliveries[:half])
            store(cluster, database, queue, deliveries[half:])
        else:
            cluster.set_aside(queue, deliveries[0], why)
    else:
        cluster.acknowledge(deliveries)


def main(queue: str, path: str) -> None:
    database, cluster = opened(path), tr.Cluster()
    # 500, or what has come a second after the first one.
    request = tr.ReceiveRequest(
        queue=queue, max_messages=500, wait=timedelta(seconds=20), max_batch_wait=timedelta(seconds=1)
    )
    while True:
        if deliveries := list(cluster.consumer.Receive(request).deliveries):
            store(cluster, database, queue, deliveries)
            (count,) = database.execute("SELECT count(*) FROM messages").fetchone()
            print(count, "rows", flush=True)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    with contextlib.suppress(KeyboardInterrupt):
        main(*sys.argv[1:])
