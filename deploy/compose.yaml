# Three nodes on one machine, each in a container with a volume of its own:
#
#     docker compose -f deploy/compose.yaml up --detach
#
# Clients outside use the published ports. Containers on the same network use node-1:7400, node-2:7400, node-3:7400. Any
# node serves any call. For nodes on machines of their own, use the same image and `serve` as in docs/clusters.md.
# Kafka's clients use 127.0.0.1:9092 outside and node-1:9092 on the same network. A node tells each the addresses that it can reach.
# This file alone encrypts nothing: compose.secure.yaml adds TLS and authentication, and compose.tls.yaml only TLS.
# compose.amqp.yaml opens the ports for RabbitMQ's clients, compose.redis.yaml those for Redis's, compose.sqs.yaml those for SQS's,
# and compose.activemq.yaml those for ActiveMQ's.
#
# TICKETRAIL_IMAGE            the image [ticketrail]
# TICKETRAIL_PORT_1, _2, _3   the ports that clients outside use [7400, 7401, 7402]
# TICKETRAIL_METRICS_1, ...   the ports of /metrics, /healthz and /readyz [7600, 7601, 7602]
# TICKETRAIL_KAFKA_1, ...     the ports that Kafka's clients outside use [9092, 9093, 9094]
# TICKETRAIL_BIND             the address of this machine at which they are published [127.0.0.1]
# TICKETRAIL_HOST             the name at which clients reach this machine: a stopping node redirects its clients to the
#                             other nodes under this name, and Kafka's clients are told it, also in containers [127.0.0.1]

x-node: &node
  image: ${TICKETRAIL_IMAGE:-ticketrail}
  build:
    context: ..
    dockerfile: deploy/Dockerfile
  restart: unless-stopped
  # More than `stop.timeout_ms`, 10 s: a stop that is cut short loses nothing, but clients notice it.
  stop_grace_period: 30s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # The same check as the image's, repeated here so that you can change it. It passes when the node is ready for clients.
  healthcheck:
    test: [CMD, ticketrail, health, --endpoints-only]
    interval: 5s
    timeout: 5s
    retries: 3
    start_period: 60s

x-environment: &environment
  TICKETRAIL_KAFKA_LISTEN: 0.0.0.0:9092
  # Each node's address for the other nodes, and after the @ its address for clients outside.
  TICKETRAIL_BOOTSTRAP: >-
    1=node-1:7500@${TICKETRAIL_HOST:-127.0.0.1}:${TICKETRAIL_PORT_1:-7400},2=node-2:7500@${TICKETRAIL_HOST:-127.0.0.1}:${TICKETRAIL_PORT_2:-7401},3=node-3:7500@${TICKETRAIL_HOST:-127.0.0.1}:${TICKETRAIL_PORT_3:-7402}

services:
  node-1:
    <<: *node
    environment:
      <<: *environment
      TICKETRAIL_NODE_ID: 1
      TICKETRAIL_KAFKA_ADVERTISE: "${TICKETRAIL_HOST:-127.0.0.1}:${TICKETRAIL_KAFKA_1:-9092}"
    ports:
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_PORT_1:-7400}:7400"
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_METRICS_1:-7600}:7600"
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_KAFKA_1:-9092}:9092"
    volumes: ["node-1:/var/lib/ticketrail"]
  node-2:
    <<: *node
    environment:
      <<: *environment
      TICKETRAIL_NODE_ID: 2
      TICKETRAIL_KAFKA_ADVERTISE: "${TICKETRAIL_HOST:-127.0.0.1}:${TICKETRAIL_KAFKA_2:-9093}"
    ports:
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_PORT_2:-7401}:7400"
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_METRICS_2:-7601}:7600"
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_KAFKA_2:-9093}:9092"
    volumes: ["node-2:/var/lib/ticketrail"]
  node-3:
    <<: *node
    environment:
      <<: *environment
      TICKETRAIL_NODE_ID: 3
      TICKETRAIL_KAFKA_ADVERTISE: "${TICKETRAIL_HOST:-127.0.0.1}:${TICKETRAIL_KAFKA_3:-9094}"
    ports:
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_PORT_3:-7402}:7400"
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_METRICS_3:-7602}:7600"
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_KAFKA_3:-9094}:9092"
    volumes: ["node-3:/var/lib/ticketrail"]

volumes:
  node-1:
  node-2:
  node-3:
