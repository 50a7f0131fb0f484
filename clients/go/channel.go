package ticketrail

import (
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	_ "google.golang.org/grpc/health" // does what the service config says of it
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/resolver"
)

// dial opens the channel of a cluster.
func dial(calls *repeater, known *nodes, login *login) (*grpc.ClientConn, error) {
	ours, tuned := namespace(calls.options.Namespace), &tunedLog{logger: calls.options.Logger}
	conn, err := openChannel(known.resolver, known.handshakes,
		grpc.WithChainUnaryInterceptor(ours.call, tuned.call, calls.repeat, login.call), grpc.WithChainStreamInterceptor(ours.open, login.open))
	if err != nil {
		return nil, err
	}
	go known.follow(conn)
	go calls.diagnosis.follow(conn, known, login)
	return conn, nil
}

// openChannel opens one channel to all nodes. proto/README.md explains its options.
func openChannel(addresses resolver.Builder, handshakes *handshakes, more ...grpc.DialOption) (*grpc.ClientConn, error) {
	transport, timeout := []grpc.DialOption{grpc.WithInsecure()}, connectTimeout
	if handshakes != nil {
		transport, timeout = handshakes.dialOptions(), connectTimeout+handshakeTimeout
	}
	return grpc.Dial("nodes:///ticketrail", append(append(transport, more...), grpc.WithResolvers(addresses), grpc.WithUserAgent(program),
		grpc.WithDefaultServiceConfig(serviceConfig),
		// Else HTTPS_PROXY gets the connections.
		grpc.WithNoProxy(),
		// A frozen node is left after both times together; 10 s are the least that the first one may be.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 3 * time.Second, PermitWithoutStream: true}),
		// A node that comes back after hours is used at once; unset, that takes up to two minutes.
		grpc.WithConnectParams(grpc.ConnectParams{MinConnectTimeout: timeout,
			Backoff: backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 2, Jitter: 0.2, MaxDelay: 2 * time.Second}}),
		// For the largest message that there can be, and so that gRPC repeats requests over 256 KiB.
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(frameBytesMax), grpc.MaxRetryRPCBufferSize(frameBytesMax)))...)
}

// How calls are spread over the nodes, and which ones gRPC repeats. A test compares it with proto/retry-service-config.json.
const serviceConfig = `{
  "loadBalancingConfig": [{ "round_robin": {} }],
  "healthCheckConfig": { "serviceName": "" },
  "methodConfig": [
    {
      "name": [
        { "service": "ticketrail.v1.PublisherService" },
        { "service": "ticketrail.v1.ConsumerService" },
        { "service": "ticketrail.v1.TransactionService" },
        { "service": "ticketrail.v1.TopologyService" },
        { "service": "ticketrail.v1.QueueAdminService" },
        { "service": "ticketrail.v1.DeadLetterService" },
        { "service": "ticketrail.v1.MessageService" },
        { "service": "ticketrail.v1.StreamService" },
        { "service": "ticketrail.v1.StatusService" },
        { "service": "ticketrail.v1.ScheduleService" },
        { "service": "ticketrail.v1.ClusterService" },
        { "service": "ticketrail.v1.UserService" }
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
        { "service": "ticketrail.v1.DeadLetterService", "method": "DeleteDeadLetters" },
        { "service": "ticketrail.v1.StreamService", "method": "SeekGroup" },
        { "service": "ticketrail.v1.UserService", "method": "CreateUser" },
        { "service": "ticketrail.v1.UserService", "method": "AddSecret" }
      ]
    }
  ]
}
`
