package connect

// How calls are spread over the nodes, and which ones gRPC repeats. It is proto/retry-service-config.json, so that this folder can be
// copied alone.
const serviceConfig = `{
  "loadBalancingConfig": [{ "round_robin": {} }],
  "healthCheckConfig": { "serviceName": "" },
  "methodConfig": [
    {
      "name": [
        { "service": "ticketrail.v1.PublisherService" },
        { "service": "ticketrail.v1.ConsumerService" },
        { "service": "ticketrail.v1.TopologyService" },
        { "service": "ticketrail.v1.QueueAdminService" },
        { "service": "ticketrail.v1.DeadLetterService" },
        { "service": "ticketrail.v1.MessageService" },
        { "service": "ticketrail.v1.ClusterService" }
      ],
      "retryPolicy": {
        "maxAttempts": 5,
        "initialBackoff": "0.05s",
        "maxBackoff": "2s",
        "backoffMultiplier": 4,
        "retryableStatusCodes": ["UNAVAILABLE"]
      }
    },
    {
      "name": [
        { "service": "ticketrail.v1.QueueAdminService", "method": "PurgeQueue" },
        { "service": "ticketrail.v1.QueueAdminService", "method": "EndLeases" },
        { "service": "ticketrail.v1.DeadLetterService", "method": "DeleteDeadLetters" }
      ]
    }
  ]
}
`
