apiVersion: v2
name: ticketrail
description: A replicated message broker, with TLS and authentication from its first start
type: application
version: 0.5.0
appVersion: 0.5.0
# Pods are numbered from 1, and read their number from a label.
kubeVersion: ">=1.31.0-0"
keywords: [queue, message-broker, kafka, amqp]
