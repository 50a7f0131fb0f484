package ticketrail

import (
	"context"
	"fmt"

	pb "ticketrail.example/ticketrail/v1"
)

// Outgoing is a message with its destination, for a [Transaction] or a [Transformer]. [ToQueue] and [ToExchange] create one.
type Outgoing struct {
	to      publication
	message Message
}

// ToQueue is a message for a queue or a stream.
func ToQueue(queue string, message Message) Outgoing {
	return Outgoing{toQueue(queue), message}
}

// ToExchange is a message for each queue that the exchange routes this key to. It refuses its transaction if there is none.
func ToExchange(exchange, key string, message Message) Outgoing {
	return Outgoing{toExchange(exchange, key), message}
}

// AllowUnroutable is the same message, which its exchange drops if it reaches no queue.
func (o Outgoing) AllowUnroutable() Outgoing {
	o.to.mandatory = false
	return o
}

// String omits the body and the headers, so that they are never logged.
func (o Outgoing) String() string {
	return fmt.Sprintf("%v for `%s`", o.message, firstSet(o.to.exchange, o.to.key))
}

// GoString is String.
func (o Outgoing) GoString() string {
	return o.String()
}

// Transaction settles deliveries and publishes messages, in any queues and streams of the namespace.
type Transaction struct {
	// Up to 1,000 deliveries in all.
	Ack, Nack, Reject, Release []*Delivery
	// Up to 100 messages and 4 MiB.
	Publish []Outgoing
	// RequestID is your own name for the transaction, if you may repeat it. Within 5 minutes, it is then answered as the first time.
	RequestID string
}

// Transacted means that a transaction is on the disks of a majority of the nodes.
type Transacted struct {
	// Confirms are those of Publish, in its order.
	Confirms []Confirm
	// Duplicate is true if it was committed before, perhaps by an earlier attempt of the same call.
	Duplicate bool
}

// Transact does all of the transaction, or nothing. It waits while a queue is full or the cluster is unreachable, and takes effect once.
// With [ErrTransactionRefused] nothing was done, and the [Error] has the reason of each wrong item.
func (c *Cluster) Transact(ctx context.Context, transaction Transaction) (Transacted, error) {
	request, err := transaction.proto()
	if err != nil || len(request.Settlements)+len(request.Items) == 0 {
		return Transacted{}, err
	}
	request.Namespace = c.options.Namespace // spares the connection a copy of the bodies
	answer, err := c.transactions.Transact(ctx, request)
	return Transacted{Confirms: confirmsOf(answer.GetResults()), Duplicate: answer.GetDuplicate()}, err
}

// Transformer is a [Handler] that returns the messages to publish. The worker publishes them and acknowledges the message in one
// transaction. So the results of a message are stored once, although the function may run again after a crash.
//
// The worker waits while a target is full, which does not count for the consumer's Timeout. A worker that stops waits 5 s more, and then
// releases the message. Any other refusal of a result fails the message. With an error, nothing is published. A result that is dropped
// for its DeduplicationID is logged.
type Transformer func(ctx context.Context, delivery *Delivery) ([]Outgoing, error)

func (t Transaction) proto() (*pb.TransactRequest, error) {
	request := &pb.TransactRequest{RequestId: firstSet(t.RequestID, NewID())}
	kinds := []pb.SettleKind{ack, nack, reject, release}
	for index, deliveries := range [][]*Delivery{t.Ack, t.Nack, t.Reject, t.Release} {
		for _, delivery := range deliveries {
			request.Settlements = append(request.Settlements, outcome{kind: kinds[index]}.item(delivery.proto.Receipt))
		}
	}
	for index, outgoing := range t.Publish {
		outgoing.to.requestID = request.RequestId
		items, err := outgoing.to.items([]Message{outgoing.message})
		if err != nil {
			return nil, fmt.Errorf("Publish[%d]: %w", index, err)
		}
		request.Items = append(request.Items, items...)
	}
	return request, nil
}
