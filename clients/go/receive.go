package ticketrail

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"

	pb "ticketrail.example/ticketrail/v1"
)

// ReceiveOptions specify how many messages to take, and how long to wait. A zero field has its default.
type ReceiveOptions struct {
	// MaxMessages is 1..1,000; by default 1.
	MaxMessages int
	// Wait is the longest wait for the first message: up to 20 s. By default Receive does not wait.
	Wait time.Duration
	// BatchWait is the longest wait for MaxMessages once one is ready: up to 20 s.
	BatchWait time.Duration
	// Lease is the time to settle or extend each message; by default that of the queue.
	Lease time.Duration
	// Group is the consumer group, if the queue is a stream.
	Group string
	// KeyPrefetch is the maximum number of messages of one GroupKey among them: 1..1,000; by default 1. Work on those in order. When one
	// fails, the leases of those behind it end.
	KeyPrefetch int
}

// Receive leases messages, or none if the wait times out. Settle each of them, or it is redelivered when its lease expires. A [Worker] does
// that for you, and is faster.
func (c *Cluster) Receive(ctx context.Context, queue string, options ReceiveOptions) ([]*Delivery, error) {
	if options.MaxMessages < 0 || options.MaxMessages > settleItemsMax {
		return nil, invalid("MaxMessages is %d: use 1 to %d", options.MaxMessages, settleItemsMax)
	}
	if options.KeyPrefetch < 0 || options.KeyPrefetch > keyPrefetchMax {
		return nil, invalid("KeyPrefetch is %d: use 1 to %d", options.KeyPrefetch, keyPrefetchMax)
	}
	answer, err := c.consumer.Receive(ctx, &pb.ReceiveRequest{
		Queue: queue, MaxMessages: optional(uint32(options.MaxMessages)), Wait: duration(options.Wait), MaxBatchWait: duration(options.BatchWait),
		LeaseDuration: duration(options.Lease), ReceiveAttemptId: NewID(), ConsumerName: c.options.Name, Group: options.Group,
		KeyPrefetch: optional(uint32(options.KeyPrefetch)),
	})
	var deliveries []*Delivery
	for _, delivery := range answer.GetDeliveries() {
		deliveries = append(deliveries, &Delivery{StoredMessage: StoredMessage{source: source{queue, options.Group}, proto: delivery}, cluster: c})
	}
	return deliveries, c.withNearestQueue(ctx, queue, err)
}

// Ack acknowledges any number of deliveries, a thousand in each call. It fails with [ErrLeaseLost] if some came too late.
// The others are acknowledged then, and [Delivery.LeaseLost] tells them apart.
func (c *Cluster) Ack(ctx context.Context, deliveries ...*Delivery) error {
	return c.settle(ctx, outcome{kind: ack}, deliveries)
}

// Ack reports that the work is done, and deletes the message from a queue; a stream keeps it. It fails with [ErrLeaseLost] if another
// consumer has got the message, or its group was moved.
//
// A handler of a [Worker] needs none of these methods. If it calls Ack, Nack, Reject or Release, the last call takes effect when the handler
// returns nil. Extend does nothing there, since the worker extends the lease.
func (d *Delivery) Ack(ctx context.Context) error {
	return d.cluster.Ack(ctx, d)
}

// Nack reports that the work failed. The message is redelivered after the queue's backoff. Operators see the reason, which may be nil.
func (d *Delivery) Nack(ctx context.Context, reason error) error {
	return d.cluster.settle(ctx, failed(nack, reason), []*Delivery{d})
}

// Reject dead-letters the message. It is dropped if the queue has no dead-letter queue: see SetAside.
func (d *Delivery) Reject(ctx context.Context, reason error) error {
	return d.cluster.settle(ctx, failed(reject, reason), []*Delivery{d})
}

// SetAside is a Reject that logs its reason and never loses the message. If the queue would drop the message, it is a Nack.
func (d *Delivery) SetAside(ctx context.Context, reason error) error {
	settings, err := d.cluster.settingsOf(ctx, d.source)
	if err != nil {
		return err
	}
	end, fate := failed(reject, reason), "is a dead letter"
	holdsKey := d.orderingKey() != "" && settings.GetOnKeyFailure() == pb.KeyFailurePolicy_KEY_FAILURE_POLICY_HOLD
	if settings.GetDeadLetter() == nil && settings.GetOnReject() != pb.RejectPolicy_REJECT_POLICY_PARK && !holdsKey {
		end.kind, fate = nack, "is delivered again, since the queue has no dead-letter queue"
	}
	if !d.isInWorker { // which logs it by itself
		d.cluster.options.Logger.Printf("%v %s: %s", d, fate, oneLine(end.reason))
	}
	return d.cluster.settle(ctx, end, []*Delivery{d})
}

// Release returns the message to its queue without using up a delivery. It is ready again after the delay.
func (d *Delivery) Release(ctx context.Context, delay time.Duration) error {
	return d.cluster.settle(ctx, outcomeOf(NotNow(delay)), []*Delivery{d})
}

// Extend sets the lease to expire this long from now: up to 12 h.
func (d *Delivery) Extend(ctx context.Context, lease time.Duration) error {
	return d.cluster.settle(ctx, outcome{kind: extend, time: lease}, []*Delivery{d})
}

func (c *Cluster) settle(ctx context.Context, end outcome, deliveries []*Delivery) error {
	var received, lost []*Delivery
	note := func(delivery *Delivery, settled pb.SettleOutcome) {
		isRepeated := settled == pb.SettleOutcome_SETTLE_OUTCOME_ALREADY_SETTLED && end.kind != extend
		if settled != pb.SettleOutcome_SETTLE_OUTCOME_OK && !isRepeated {
			delivery.leaseLost.Store(true)
			lost = append(lost, delivery)
		}
	}
	for _, delivery := range deliveries {
		switch {
		case delivery.isInWorker:
			if end.kind != extend {
				delivery.chosen.Store(&end)
			}
		case end.hasOutput(delivery):
			settled, _, err := c.settleAlone(ctx, delivery, delivery.proto.Receipt, end)
			if err != nil {
				return err
			}
			note(delivery, settled)
		default:
			received = append(received, delivery)
		}
	}
	for len(received) > 0 {
		batch := received[:clamp(len(received), 1, settleItemsMax)]
		received = received[len(batch):]
		request := &pb.SettleRequest{}
		for _, delivery := range batch {
			request.Items = append(request.Items, end.item(delivery.proto.Receipt))
		}
		answer, err := c.consumer.Settle(ctx, request)
		if err != nil {
			return err
		}
		for index, result := range answer.Results {
			note(batch[index], result.Outcome)
		}
	}
	if len(lost) == 0 {
		return nil
	}
	return errLeaseLost(lost...)
}

func errLeaseLost(lost ...*Delivery) error {
	text := fmt.Sprintf("the lease of %s has ended, and another consumer may have the message: settle sooner, or extend it", andMore(lost))
	return &Error{Code: codes.FailedPrecondition, Reason: "LEASE_LOST", Message: text}
}

// andMore names the first of some deliveries, and counts the others.
func andMore(deliveries []*Delivery) string {
	if len(deliveries) == 1 {
		return deliveries[0].String()
	}
	return fmt.Sprintf("%v and %d more", deliveries[0], len(deliveries)-1)
}
