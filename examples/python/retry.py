"""Work that fails is tried again after growing waits, and becomes a dead letter in the end: python retry.py"""

import time

import ticketrail

cluster = ticketrail.Cluster()
cluster.create_queue("mail.dead")
cluster.create_queue("mail", max_deliveries=4, dead_letter="mail.dead", retry_backoff=0.2, retry_backoff_max=600)
cluster.publish("mail", "to nobody")

failed_at = time.monotonic()
for _ in range(4):
    for message in cluster.receive("mail", wait=5):
        print(f"try {message.delivery_count}, after {time.monotonic() - failed_at:.1f}s", flush=True)
        message.nack("no such address")  # with `delay=` the worker chooses the wait
        failed_at = time.monotonic()

for letter in cluster.receive("mail.dead", max_messages=100):
    print("mail.dead:", letter.text())
    letter.ack()
