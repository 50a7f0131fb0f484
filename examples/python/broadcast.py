"""A broadcast: each queue of the exchange gets a copy: python broadcast.py"""

import ticketrail

QUEUES = ["cache", "search", "newsletter"]

cluster = ticketrail.Cluster()
cluster.create_exchange("prices", "fanout")
for queue in QUEUES:
    cluster.create_queue(queue)
    cluster.bind("prices", queue)

cluster.publish_to_exchange("prices", "coffee is 3")

for queue in QUEUES:
    for message in cluster.receive(queue, max_messages=100):
        print(f"{queue}: {message.text()}")
        message.ack()
