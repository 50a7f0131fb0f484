"""A queue that gives its workers at most five messages a second: python throttle.py"""

import time

import ticketrail

cluster = ticketrail.Cluster()
cluster.create_queue("texts", messages_per_second=5)
cluster.publish("texts", "text 1", "text 2", "text 3", "text 4")

began = time.monotonic()
for _ in range(4):
    for message in cluster.receive("texts", wait=5):
        print(f"{message.text()} after {time.monotonic() - began:.1f}s", flush=True)
        message.ack()
