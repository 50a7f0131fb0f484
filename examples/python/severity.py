"""Logs by severity: errors go to the pager, errors and infos to the archive: python severity.py"""

import ticketrail

cluster = ticketrail.Cluster()
cluster.create_exchange("severity", "direct")
for queue, severity in [("pager", "error"), ("archive", "error"), ("archive", "info")]:
    cluster.create_queue(queue)
    cluster.bind("severity", queue, key=severity)

cluster.publish_to_exchange("severity", "eth0 is up", key="info")
cluster.publish_to_exchange("severity", "disk full", key="error")

for queue in ("pager", "archive"):
    for message in cluster.receive(queue, max_messages=100):
        print(f"{queue}: {message.text()}")
        message.ack()
