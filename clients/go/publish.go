package ticketrail

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"google.golang.org/protobuf/proto"

	pb "ticketrail.example/ticketrail/v1"
)

// Confirm means that a message is on the disks of a majority of the nodes.
type Confirm struct {
	// MessageID is 0 for a producer's duplicate whose id is no longer remembered.
	MessageID uint64
	// Duplicate is true if the message was stored before, perhaps by an earlier attempt of the same call, or if its DeduplicationID is known.
	Duplicate bool
	// Queues is the number of queues that got it. It is 0 for a duplicate of a producer, or by DeduplicationID.
	Queues int
}

// PublishOption changes one publish.
type PublishOption func(*publication)

// RequestID stores the message once, however often it is published with this id within 5 minutes. After that it is stored again: use a
// [Producer] for longer times. Without this option, each call generates an id for its own attempts.
func RequestID(id string) PublishOption {
	return func(p *publication) { p.requestID = id }
}

// AllowUnroutable lets an exchange drop a message that reaches no queue. By default that is [ErrUnroutable].
func AllowUnroutable() PublishOption {
	return func(p *publication) { p.mandatory = false }
}

// Publish stores a message in a queue. It waits while the queue is full or the cluster is unreachable, so give the context a deadline if a
// person is waiting. After [ErrUnavailable] the message may or may not be stored: publish it again with the same [RequestID].
func (c *Cluster) Publish(ctx context.Context, queue string, message Message, options ...PublishOption) (Confirm, error) {
	return only(c.PublishBatch(ctx, queue, []Message{message}, options...))
}

// PublishBatch stores any number of messages in order, in calls of up to 100 messages and 4 MiB. Each call is atomic. With an error it
// returns the confirms of the calls before the one that failed.
func (c *Cluster) PublishBatch(ctx context.Context, queue string, messages []Message, options ...PublishOption) ([]Confirm, error) {
	return c.publish(ctx, toQueue(queue).with(options), messages)
}

// PublishToExchange stores a copy of the message in each queue that the exchange routes this key to. Otherwise it is as [Cluster.Publish].
func (c *Cluster) PublishToExchange(ctx context.Context, exchange, key string, message Message, options ...PublishOption) (Confirm, error) {
	return only(c.publish(ctx, toExchange(exchange, key).with(options), []Message{message}))
}

// Batches is for users of the stubs. It splits items into lists that one PublishRequest accepts: up to 100 messages and 4 MiB.
func Batches(items []*pb.PublishItem) (batches [][]*pb.PublishItem) {
	first, size := 0, 0
	for next, item := range items {
		itemSize := proto.Size(item)
		if next > first && (next-first == batchMessagesMax || size+itemSize > batchBytesMax) {
			batches, first, size = append(batches, items[first:next]), next, 0
		}
		size += itemSize
	}
	if first < len(items) {
		batches = append(batches, items[first:])
	}
	return batches
}

// NewID returns a unique id for a request, a receive attempt or a queue.
func NewID() string {
	var id [16]byte
	if _, err := rand.Read(id[:]); err != nil {
		panic(fmt.Errorf("ticketrail: the system has no random numbers: %w", err))
	}
	return hex.EncodeToString(id[:])
}

// publication is where messages go, and what makes it safe to send them again: the producer if there is one, else the request id.
type publication struct {
	exchange, key string
	mandatory     bool
	requestID     string
	producer      *pb.ProducerSequence
}

// toQueue is not mandatory: the default exchange refuses an unknown queue anyway, and the flag is a part of what a duplicate must equal.
func toQueue(queue string) publication {
	return publication{key: queue}
}

func toExchange(exchange, key string) publication {
	return publication{exchange: exchange, key: key, mandatory: true}
}

func (p publication) with(options []PublishOption) publication {
	p.requestID = NewID()
	for _, option := range options {
		option(&p)
	}
	return p
}

func (c *Cluster) publish(ctx context.Context, p publication, messages []Message) ([]Confirm, error) {
	items, err := p.items(messages)
	if err != nil {
		return nil, err
	}
	confirms := make([]Confirm, 0, len(items))
	for _, batch := range Batches(items) {
		request := p.request(batch, len(confirms))
		request.Namespace = c.options.Namespace // spares the connection a copy of the bodies
		answer, err := c.publisher.Publish(ctx, request)
		if err != nil {
			return confirms, err
		}
		confirms = append(confirms, confirmsOf(answer.Results)...)
	}
	return confirms, nil
}

func (p publication) items(messages []Message) ([]*pb.PublishItem, error) {
	if p.exchange == "" && p.key == "" {
		return nil, invalid("the name of the queue or exchange is empty")
	}
	if p.producer == nil && p.requestID == "" {
		return nil, invalid("RequestID is empty: give it the id of your request, or leave the option out")
	}
	items := make([]*pb.PublishItem, len(messages))
	for index, message := range messages {
		encoded, err := message.proto()
		if err != nil && len(messages) > 1 {
			return nil, fmt.Errorf("messages[%d]: %w", index, err)
		} else if err != nil {
			return nil, err
		}
		items[index] = &pb.PublishItem{Exchange: p.exchange, RoutingKey: p.key, Mandatory: p.mandatory, Message: encoded}
	}
	return items, nil
}

// request is the call for a batch that has so many messages before it.
func (p publication) request(batch []*pb.PublishItem, before int) *pb.PublishRequest {
	request := &pb.PublishRequest{Items: batch}
	switch {
	case p.producer != nil:
		request.Producer = &pb.ProducerSequence{
			ProducerId: p.producer.ProducerId, Epoch: p.producer.Epoch, FirstSequence: p.producer.FirstSequence + uint64(before),
		}
	case before == 0:
		request.RequestId = p.requestID
	default:
		// A hash, so that it is neither too long nor another id of the caller's.
		request.RequestId = fmt.Sprintf("%x/%d", sha256.Sum256([]byte(p.requestID)), before)
	}
	return request
}

func confirmsOf(results []*pb.PublishResult) (confirms []Confirm) {
	for _, result := range results {
		confirms = append(confirms, Confirm{MessageID: result.MessageId, Duplicate: result.Duplicate, Queues: int(result.Queues)})
	}
	return confirms
}

func only(confirms []Confirm, err error) (Confirm, error) {
	if len(confirms) == 0 {
		return Confirm{}, err
	}
	return confirms[0], err
}
