"""Two groups read one stream, one replays it after a mistake, and a projection reads it: python events.py [--follow]"""

import sys
from collections import Counter
from contextlib import suppress
from datetime import timedelta

import ticketrail

cluster = ticketrail.Cluster()
cluster.create_stream("sales", max_age=timedelta(days=30))
for group in ("mails", "revenue"):
    cluster.create_group("sales", group, start="earliest")  # a group that exists stays where it is
for city, cups in [("Bern", 2), ("Basel", 1), ("Bern", 3)]:
    cluster.publish("sales", {"city": city, "cups": cups})

francs: dict[str, int] = {}  # by key, so that a message that is delivered again replaces its own result
price = 3  # the mistake: a cup costs 4


def book(sale: ticketrail.ReceivedMessage) -> None:
    francs[sale.key] = price * sale.json()["cups"]


def thank(sale: ticketrail.ReceivedMessage) -> None:
    print("a mail to", sale.json()["city"])


with cluster.work("sales", book, group="revenue") as revenue, cluster.work("sales", thank, group="mails") as mails:
    revenue.wait_until_idle()
    mails.wait_until_idle()
    print("revenue:", sum(francs.values()))

    price = 4
    moved = cluster.seek_group("sales", "revenue", "earliest")  # `mails` stays, so nobody gets a second mail
    revenue.wait_until_idle()
    print(f"revenue after a replay of {moved.replayed}:", sum(francs.values()))

# A projection in memory needs no group. At each start it reads from the beginning, and may then follow.
cups_by_city: Counter[str] = Counter()
with suppress(KeyboardInterrupt):
    for event in cluster.read_stream("sales", "earliest", follow="--follow" in sys.argv):
        cups_by_city[event.json()["city"]] += event.json()["cups"]
        print(f"cups up to offset {event.offset}:", dict(cups_by_city), flush=True)
