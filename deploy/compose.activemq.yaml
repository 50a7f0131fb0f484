# Ports for ActiveMQ's clients on the nodes of compose.yaml. It also works together with the other files here:
#
#     docker compose -f deploy/compose.yaml -f deploy/compose.activemq.yaml up --detach
#
# Clients outside use failover:(tcp://127.0.0.1:61616,tcp://127.0.0.1:61617,tcp://127.0.0.1:61618), and containers on the same
# network tcp://node-1:61616. With TLS the same ports serve ssl://.
#
# TICKETRAIL_ACTIVEMQ_1, _2, _3   the ports for JMS clients outside [61616, 61617, 61618]
# TICKETRAIL_STOMP_1, _2, _3      those for STOMP clients [61613, 61614, 61615]
# TICKETRAIL_MQTT_1, _2, _3       those for MQTT clients [1883, 1884, 1885]

x-activemq: &activemq
  TICKETRAIL_ACTIVEMQ_LISTEN: 0.0.0.0:61616
  TICKETRAIL_ACTIVEMQ_STOMP_LISTEN: 0.0.0.0:61613
  TICKETRAIL_ACTIVEMQ_MQTT_LISTEN: 0.0.0.0:1883

services:
  node-1:
    environment: *activemq
    ports:
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_ACTIVEMQ_1:-61616}:61616"
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_STOMP_1:-61613}:61613"
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_MQTT_1:-1883}:1883"
  node-2:
    environment: *activemq
    ports:
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_ACTIVEMQ_2:-61617}:61616"
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_STOMP_2:-61614}:61613"
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_MQTT_2:-1884}:1883"
  node-3:
    environment: *activemq
    ports:
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_ACTIVEMQ_3:-61618}:61616"
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_STOMP_3:-61615}:61613"
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_MQTT_3:-1885}:1883"
