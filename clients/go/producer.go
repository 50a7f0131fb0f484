package ticketrail

import (
	"context"
	"errors"
	"sync"

	pb "ticketrail.example/ticketrail/v1"
)

// Producer stores each of its numbered messages once, however much later it is sent again. The cluster keeps its last sequence under its
// name. Take the sequences from your data, such as the lines of a file or the rows of an outbox.
type Producer struct {
	cluster *Cluster
	id      []byte
	epoch   uint32

	mutex        sync.Mutex
	lastSequence uint64
}

// OpenProducer opens a name, and creates it if it is new. A process that opened the name earlier gets [ErrFenced] from then on.
// There is nothing to close.
func (c *Cluster) OpenProducer(ctx context.Context, name string) (*Producer, error) {
	if name == "" {
		return nil, invalid("the name of the producer is empty: name the source of its messages, such as a file or a table")
	}
	opened, err := c.publisher.OpenProducer(ctx, &pb.OpenProducerRequest{Name: name})
	if err != nil {
		return nil, err
	}
	return &Producer{cluster: c, id: opened.ProducerId, epoch: opened.Epoch, lastSequence: opened.LastSequence}, nil
}

// LastSequence is that of the last message that is known to be stored, or 0. Continue with the next one.
//
// After [ErrUnavailable] more may be stored: publish the same again. If you publish something else and get [ErrReused], LastSequence has
// caught up with the cluster.
func (p *Producer) LastSequence() uint64 {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return p.lastSequence
}

// Publish stores messages in a queue. The first one has this sequence, and the others follow. Sequences begin at 1, and have no gaps.
// A sequence that is stored already is confirmed as a duplicate, or fails with [ErrReused] if the cluster remembers another message for it.
// With an error it returns the confirms of the messages that were stored before.
func (p *Producer) Publish(ctx context.Context, queue string, sequence uint64, messages ...Message) ([]Confirm, error) {
	return p.publish(ctx, toQueue(queue), sequence, messages)
}

// PublishToExchange is Publish through an exchange. A message that reaches no queue fails with [ErrUnroutable].
func (p *Producer) PublishToExchange(ctx context.Context, exchange, key string, sequence uint64, messages ...Message) ([]Confirm, error) {
	return p.publish(ctx, toExchange(exchange, key), sequence, messages)
}

func (p *Producer) publish(ctx context.Context, to publication, sequence uint64, messages []Message) ([]Confirm, error) {
	if sequence == 0 {
		return nil, invalid("the sequence is 0: sequences begin at 1")
	}
	to.producer = &pb.ProducerSequence{ProducerId: p.id, Epoch: p.epoch, FirstSequence: sequence}
	confirms, err := p.cluster.publish(ctx, to, messages)
	var last uint64
	if len(confirms) > 0 {
		last = sequence - 1 + uint64(len(confirms))
	}
	if errors.Is(err, ErrReused) {
		if stored := p.storedSequence(ctx); stored > last {
			last = stored
		}
	}

	p.mutex.Lock()
	defer p.mutex.Unlock()
	if last > p.lastSequence {
		p.lastSequence = last
	}
	return confirms, err
}

// storedSequence asks the cluster, and is 0 without an answer. Opening the name again would tell it, too, but would fence its newer user.
func (p *Producer) storedSequence(ctx context.Context) uint64 {
	ctx, end := context.WithTimeout(ctx, attemptTimeout)
	defer end()
	stream, err := p.cluster.publisher.PublishStream(ctx)
	if err != nil {
		return 0
	}
	open := &pb.PublishOpen{ProducerId: p.id, Epoch: p.epoch}
	_ = stream.Send(&pb.PublishStreamRequest{Frame: &pb.PublishStreamRequest_Open{Open: open}})
	answer, _ := stream.Recv()
	return answer.GetOpened().GetLastSequence()
}
