"""A topic bus: one queue wants all events of the kernel, another one all errors: python topics.py"""

import ticketrail

cluster = ticketrail.Cluster()
cluster.create_exchange("bus", "topic")
for queue, pattern in [("kernel", "kern.*"), ("errors", "*.error")]:
    cluster.create_queue(queue)
    cluster.bind("bus", queue, key=pattern)

for key in ("kern.info", "kern.error", "mail.error", "mail.info"):
    confirm = cluster.publish_to_exchange("bus", key, key=key, mandatory=False)  # so that 0 queues is not an error
    print(f"{key} reached {confirm.queues} of 2 queues")

for queue in ("kernel", "errors"):
    for message in cluster.receive(queue, max_messages=100):
        print(f"{queue}: {message.text()}")
        message.ack()
