"""An urgent message overtakes 10,000 others: python priority.py"""

import ticketrail

cluster = ticketrail.Cluster()
cluster.create_queue("reports")

cluster.publish("reports", *["a monthly report"] * 10_000)
cluster.publish("reports", "the report for the meeting at ten", priority=9)  # 0 to 31; the others have 4

for message in cluster.receive("reports"):
    print("reports:", message.text())
    message.ack()
