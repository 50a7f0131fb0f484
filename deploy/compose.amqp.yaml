# Ports for the clients of RabbitMQ, AMQP 1.0 and Service Bus on the nodes of compose.yaml. It also works with the other files here:
#
#     docker compose -f deploy/compose.yaml -f deploy/compose.amqp.yaml up --detach
#
# Clients outside use amqp://127.0.0.1:5672, and containers on the same network amqp://node-1. With TLS the same ports
# serve amqps://.
#
# TICKETRAIL_AMQP_1, _2, _3           the ports of AMQP for clients outside [5672, 5673, 5674]
# TICKETRAIL_AMQP_MANAGEMENT_1, ...   the ports of RabbitMQ's HTTP API [15672, 15673, 15674]
# TICKETRAIL_SERVICEBUS_1             that of Service Bus's administration API, which only the first node publishes [5300]
# TICKETRAIL_AMQPS_1                  that to which its SDKs connect with TLS, likewise [5671]

x-amqp: &amqp
  TICKETRAIL_AMQP_LISTEN: 0.0.0.0:5672
  TICKETRAIL_AMQP_MANAGEMENT_LISTEN: 0.0.0.0:15672
  TICKETRAIL_AMQP_SERVICEBUS_LISTEN: 0.0.0.0:5300

services:
  node-1:
    environment: *amqp
    ports:
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_AMQP_1:-5672}:5672"
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_AMQP_MANAGEMENT_1:-15672}:15672"
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_SERVICEBUS_1:-5300}:5300"
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_AMQPS_1:-5671}:5672"
  node-2:
    environment: *amqp
    ports:
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_AMQP_2:-5673}:5672"
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_AMQP_MANAGEMENT_2:-15673}:15672"
  node-3:
    environment: *amqp
    ports:
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_AMQP_3:-5674}:5672"
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_AMQP_MANAGEMENT_3:-15674}:15672"
