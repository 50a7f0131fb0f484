package connect

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ticketrail.example/ticketrail"
	pb "ticketrail.example/ticketrail/v1"
)

// Handler works on a message, and says how to settle it. With a NACK or a REJECT, operators see the text of its error with the message.
type Handler func(*pb.Delivery) (pb.SettleKind, error)

// Work is Handle for a handler that gives no reasons.
func Work(queue string, atOnce uint32, handle func(*pb.Delivery) pb.SettleKind) {
	Handle(queue, atOnce, func(delivery *pb.Delivery) (pb.SettleKind, error) { return handle(delivery), nil })
}

// Handle has the messages of a queue handled, up to atOnce at a time, keeps their leases meanwhile, and settles them as handle says: ACK, NACK (again,
// later) or REJECT (a dead letter; dropped and logged where the queue has no dead-letter queue). After an interrupt nothing more comes, and it
// returns when the rest is done. A handler that hangs keeps its message for ever: see Within.
func Handle(queue string, atOnce uint32, handle Handler) {
	interrupted, cluster := Interrupted(), connect()
	defer cluster.Close()
	Must(cluster.NewWorker(ticketrail.Consumer{
		Queue: queue, Concurrency: int(atOnce), Prefetch: int(atOnce), Lease: Lease.AsDuration(),
		Handler: func(_ context.Context, delivery *ticketrail.Delivery) error { return asError(handle(delivery.Proto())) },
	}).Run(interrupted))
}

// Within gives a handler a longest time for each message. Then the message counts as failed, and the handler's context is over. Go cannot end a
// goroutine: a handler that does not look at its context continues, and its result is ignored.
func Within(longest time.Duration, handle func(context.Context, *pb.Delivery) (pb.SettleKind, error)) Handler {
	type result struct {
		kind pb.SettleKind
		why  error
	}
	return func(delivery *pb.Delivery) (pb.SettleKind, error) {
		ctx, end := context.WithTimeout(context.Background(), longest)
		defer end()
		results := make(chan result, 1)
		go func() {
			kind, why := handle(ctx, delivery)
			results <- result{kind, why}
		}()
		select {
		case ended := <-results:
			return ended.kind, ended.why
		case <-ctx.Done():
			return pb.SettleKind_SETTLE_KIND_NACK, fmt.Errorf("the handler still runs after %v", longest)
		}
	}
}

func asError(kind pb.SettleKind, why error) error {
	switch {
	case kind == pb.SettleKind_SETTLE_KIND_ACK:
		return nil
	case kind == pb.SettleKind_SETTLE_KIND_REJECT:
		return ticketrail.Reject(why)
	case kind == pb.SettleKind_SETTLE_KIND_RELEASE:
		return ticketrail.NotNow(0)
	case why == nil:
		return errors.New("") // a failure without a reason
	}
	return why
}
