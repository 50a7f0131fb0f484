"""A producer waits while its queue is full, and continues when a worker makes space: python back_pressure.py"""

import ticketrail

cluster = ticketrail.Cluster()
cluster.create_queue("pictures", max_messages=100)
pictures = [f"picture {n}" for n in range(300)]

try:
    cluster.publish("pictures", *pictures, timeout=3)  # in batches of 100, each stored whole or not at all
except ticketrail.QueueFull as error:
    print(f"full after {error.stored} pictures; now a worker begins", flush=True)
    with cluster.work("pictures", lambda picture: None):
        cluster.publish("pictures", *pictures[error.stored :])  # without a timeout it waits for space
print(f"{len(pictures)} pictures published")
