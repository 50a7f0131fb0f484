"""Counts the records of each key in a table of Faust: faust_counter.py BROKERS STATE_FOLDER."""

import sys

import faust

# Its web server would listen on all addresses.
app = faust.App(
    "counter",
    broker=[f"kafka://{address}" for address in sys.argv[1].split(",")],
    datadir=sys.argv[2],
    store="memory://",
    web_enabled=False,
    web_bind="127.0.0.1",
    web_host="127.0.0.1",
    topic_partitions=2,
    broker_commit_interval=0.2,
    broker_session_timeout=6,
    broker_heartbeat_interval=1,
)
counts = app.topic("counts", key_serializer="raw")
table = app.Table("totals", default=int)


@app.agent(app.topic("words", key_serializer="raw"))
async def count(words: faust.StreamT) -> None:
    async for key, _ in words.items():
        table[key.decode()] += 1
        await counts.send(key=key, value=table[key.decode()])


faust.Worker(app, loglevel="info").execute_from_commandline()
