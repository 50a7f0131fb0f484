package ticketrail

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"

	pb "ticketrail.example/ticketrail/v1"
)

// diagnosis finds out why no node serves. gRPC sends no call to a node that reports itself as unhealthy, so a cluster without a leader
// would look like one that is down. The zero value knows nothing.
type diagnosis struct {
	// What a node has said. Nil while one serves, or none answers.
	cause atomic.Pointer[string]
}

// follow continues until the connection is closed.
func (d *diagnosis) follow(conn *grpc.ClientConn, known *nodes, login *login) {
	for pause := diagnosisAfter; ; pause = clamp(2*pause, 0, diagnosisIntervalMax) {
		awaitReady(conn, pause)
		switch state := conn.GetState(); state {
		case connectivity.Shutdown:
			return
		case connectivity.Ready, connectivity.Idle:
			d.cause.Store(nil)
			conn.WaitForStateChange(context.Background(), state)
			pause = diagnosisAfter / 2
		default:
			d.cause.Store(askForCause(known, login))
		}
	}
}

// explained puts the cause into an error that no node gave. The reason stays empty, since the call may have been done before.
func (d *diagnosis) explained(failure *Error) *Error {
	if cause := d.cause.Load(); cause != nil && failure.Reason == "" && failure.Is(ErrUnavailable) {
		return &Error{Code: failure.Code, Message: "a node answers, but none serves calls: " + *cause, Metadata: failure.Metadata}
	}
	return failure
}

// askForCause uses a channel of its own, without health checks.
func askForCause(known *nodes, login *login) *string {
	if !known.handshakes.isAnyTrusted() {
		return nil // more handshakes would only add to the load of busy nodes
	}
	addresses := manual.NewBuilderWithScheme("nodes")
	addresses.InitialState(resolver.State{Addresses: *known.told.Load()})
	conn, err := openChannel(addresses, known.handshakes, grpc.WithDisableHealthCheck())
	if err != nil {
		return nil
	}
	defer conn.Close()
	ctx, end := context.WithTimeout(context.Background(), attemptTimeout)
	defer end()
	var trailer metadata.MD
	answer, err := pb.NewClusterServiceClient(conn).GetCluster(authorized(ctx, login.current()), &pb.GetClusterRequest{}, grpc.Trailer(&trailer))
	cause := answer.GetWhyNotWell()
	if refusal := newError(err, trailer); refusal.Reason != "" {
		cause = strings.Replace(refusal.Message, ", nothing was done", "", 1) // true only of this question
	}
	if cause == "" {
		return nil
	}
	return &cause
}

func awaitReady(conn *grpc.ClientConn, limit time.Duration) {
	ctx, end := context.WithTimeout(context.Background(), limit)
	defer end()
	state := conn.GetState()
	for state != connectivity.Ready && state != connectivity.Shutdown && conn.WaitForStateChange(ctx, state) {
		state = conn.GetState()
	}
}
