# One node that stands in for Amazon SQS and SNS in tests. It needs no other file, so copy its service into your own compose file:
#
#     docker build -f deploy/Dockerfile -t ticketrail .
#     docker compose -f deploy/compose.sqs-test.yaml up --detach --wait
#     docker compose -f deploy/compose.sqs-test.yaml down --volumes
#
# Clients outside use http://127.0.0.1:9324, and containers on the same network http://sqs:9324. Any access key works.
#
# TICKETRAIL_IMAGE   the image [ticketrail]
# TICKETRAIL_SQS_1   the port for clients outside [9324]

services:
  sqs:
    image: ${TICKETRAIL_IMAGE:-ticketrail}
    environment:
      TICKETRAIL_NODE_ID: 1
      TICKETRAIL_BOOTSTRAP: 1=127.0.0.1:7500@127.0.0.1:7400
      TICKETRAIL_SQS_LISTEN: 0.0.0.0:9324
      # Scripts that were written for Amazon ask for encryption.
      TICKETRAIL_SQS_KEEP_ENCRYPTION_ATTRIBUTES: "true"
    ports: ["127.0.0.1:${TICKETRAIL_SQS_1:-9324}:9324"]
