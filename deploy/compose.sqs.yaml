# Ports for the clients of Amazon SQS and SNS on the nodes of compose.yaml. It also works together with the other files here:
#
#     docker compose -f deploy/compose.yaml -f deploy/compose.sqs.yaml up --detach
#
# Clients outside use http://127.0.0.1:9324, and containers on the same network http://node-1:9324. With TLS the same ports
# serve https://. With compose.secure.yaml, users can have access keys.
#
# TICKETRAIL_SQS_1, _2, _3   the ports for clients outside [9324, 9325, 9326]

x-sqs: &sqs
  TICKETRAIL_SQS_LISTEN: 0.0.0.0:9324

services:
  node-1:
    environment: *sqs
    ports:
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_SQS_1:-9324}:9324"
  node-2:
    environment: *sqs
    ports:
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_SQS_2:-9325}:9324"
  node-3:
    environment: *sqs
    ports:
      - "${TICKETRAIL_BIND:-127.0.0.1}:${TICKETRAIL_SQS_3:-9326}:9324"
