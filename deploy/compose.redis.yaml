# Ports for Redis's clients on the nodes of compose.yaml. It also works together with the other files here:
#
#     docker compose -f deploy/compose.yaml -f deploy/compose.redis.yaml up --detach
#
# Clients outside use redis://127.0.0.1:6379, and containers on the same network redis://node-1. With TLS the same ports
# serve rediss://.
#
# TICKETRAIL_REDIS_1, _2, _3   the ports for clients outside [6379, 6380, 6381]

x-redis: &redis
  TICKETRAIL_REDIS_LISTEN: 0.0.0.0:6379

services:
  node-1:
    environment: *redis
    ports:
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_REDIS_1:-6379}:6379"
  node-2:
    environment: *redis
    ports:
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_REDIS_2:-6380}:6379"
  node-3:
    environment: *redis
    ports:
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_REDIS_3:-6381}:6379"
