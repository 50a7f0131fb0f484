"""A reminder that is delivered later, and one that is cancelled before: python delay.py"""

import ticketrail

cluster = ticketrail.Cluster()
cluster.create_queue("reminders")

bill = cluster.publish("reminders", "pay the bill", delay=60)  # or `at`, a datetime
cluster.publish("reminders", "your table is free", delay=2)

too_late = cluster.cancel_delayed("reminders", bill.message_id)  # the bill is paid
print("too late to cancel" if too_late else "cancelled")

for message in cluster.receive("reminders", wait=20):
    print("reminders:", message.text())
    message.ack()
