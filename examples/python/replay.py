"""Work that was rejected is inspected and redriven, once the worker is repaired: python replay.py"""

import ticketrail

cluster = ticketrail.Cluster()
cluster.create_queue("drinks.dead")
cluster.create_queue("drinks", dead_letter="drinks.dead")
for customer, drink in [("ann", "coffee"), ("ben", "tea"), ("ann", "water")]:
    cluster.publish("drinks", drink, headers={"customer": customer})

for message in cluster.receive("drinks", max_messages=3):  # a worker that understands none of them
    message.reject("not on the menu")

for letter in cluster.read_dead_letters("drinks.dead", headers={"customer": "ann"}):  # this takes nothing
    print(f"dead: {letter.text()}, {letter.failure_reason}")

# The redrive runs in the cluster. It continues even if this program exits.
job = cluster.redrive("drinks.dead", headers={"customer": "ann"}, messages_per_second=100)
print(f"{job.moved} sent back")

for message in cluster.receive("drinks", max_messages=100):
    print("drinks:", message.text())
    message.ack()
