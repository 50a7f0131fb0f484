#!/usr/bin/env python3
"""Takes the place of Kafka's tool of this name, with the options that librdkafka's tests use."""

import argparse

from confluent_kafka.admin import AdminClient, NewPartitions, NewTopic

parser = argparse.ArgumentParser()
action = parser.add_mutually_exclusive_group(required=True)
for flag in ("--create", "--alter", "--delete"):
    action.add_argument(flag, action="store_true")
parser.add_argument("--bootstrap-server", required=True)
parser.add_argument("--topic", required=True)
parser.add_argument("--partitions", type=int)
parser.add_argument("--replication-factor", type=int)
parser.add_argument("--config", action="append", default=[], type=lambda setting: setting.split("=", 1))
asked = parser.parse_args()

admin = AdminClient({"bootstrap.servers": asked.bootstrap_server})
if asked.create:
    topic = NewTopic(asked.topic, asked.partitions, asked.replication_factor, config=dict(asked.config))
    results = admin.create_topics([topic])
elif asked.alter:
    results = admin.create_partitions([NewPartitions(asked.topic, asked.partitions)])
else:
    results = admin.delete_topics([asked.topic])
results[asked.topic].result()
