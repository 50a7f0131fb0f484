package ticketrail

import (
	"context"
	"math"

	pb "ticketrail.example/ticketrail/v1"
)

// CreateStream creates a queue that keeps its messages: see docs/streams.md. Publish, Bind, Stats and DeleteQueue take its name.
// It succeeds if the stream exists with this retention, so a program may call it at each start. It fails with [ErrAlreadyExists] otherwise.
func (c *Cluster) CreateStream(ctx context.Context, name string, keep Retention) error {
	if keep.isEmpty() {
		return invalid("the Retention of `%s` is empty: set MaxAge, MaxBytes, MaxMessages, Compact or Forever", name)
	}
	if keep.Partitions != 0 {
		if err := c.checkUpgraded(ctx); err != nil {
			return err
		}
	}
	if keep.needsRelease050() {
		if err := c.checkRelease050(ctx, "MaxPartitionBytes, Compact and its times"); err != nil {
			return err
		}
	}
	_, err := c.topology.CreateQueue(ctx, &pb.CreateQueueRequest{Name: name, Settings: keep.proto()})
	return err
}

// ReadOptions specify where reading ends.
type ReadOptions struct {
	// Follow waits for new messages until the context is done. By default reading ends where the stream ended when it began.
	Follow bool
}

// StreamReader returns the messages of a stream in the order of their offsets, each once. It continues at another node when one dies. One
// goroutine may use it at a time. It needs no closing.
type StreamReader struct {
	cluster            *Cluster
	request            *pb.ReadStreamRequest
	follows            bool
	endOffset          uint64
	hasBegun, hasEnded bool
	page               []*pb.PeekedMessage
	current            *StoredMessage
	err                error
}

// ReadStream reads without a group, so the cluster remembers nothing. Reading begins at the first Next:
//
//	reader := cluster.ReadStream("events", ticketrail.Earliest(), ticketrail.ReadOptions{})
//	for reader.Next(ctx) {
//		fmt.Println(reader.Message().Text())
//	}
//	return reader.Err()
func (c *Cluster) ReadStream(stream string, start Position, options ReadOptions) *StreamReader {
	// The first call does not wait. If it did, its repetition would find another Latest, and skip messages.
	request := &pb.ReadStreamRequest{Stream: stream, Start: start.proto, StreamId: start.streamID, MaxMessages: optional[uint32](pageItemsMax)}
	return &StreamReader{cluster: c, request: request, follows: options.Follow, endOffset: math.MaxUint64}
}

// Next advances to the next message. It is false at the end, and after an error. A further call then tries again, at the same place.
func (r *StreamReader) Next(ctx context.Context) bool {
	r.current, r.err = nil, nil
	for len(r.page) == 0 && !r.hasEnded && r.err == nil {
		r.err = r.fetch(ctx)
	}
	if len(r.page) == 0 || r.page[0].Offset >= r.endOffset {
		return false
	}
	r.current, r.page = &StoredMessage{source{queue: r.request.Stream}, asDelivery(r.page[0]), positionText(r.page[0].Offset+1, r.request.StreamId)}, r.page[1:]
	return true
}

// Message is the one that Next advanced to. It stays valid after further calls.
func (r *StreamReader) Message() *StoredMessage {
	return r.current
}

// NextPosition is the position after the messages that Next has read, such as "30@9f3a0c1d2e4b5a67". Store it for [ParsePosition]. It is
// empty while the offset is not known yet. Nodes before release 0.4.0 give a bare offset.
func (r *StreamReader) NextPosition() string {
	next, isKnown := r.request.Start.GetKind().(*pb.StreamPosition_Offset)
	if len(r.page) > 0 {
		return positionText(r.page[0].Offset, r.request.StreamId)
	} else if isKnown {
		return positionText(next.Offset, r.request.StreamId)
	}
	return ""
}

// Err is why Next was false, or nil at the end. It is [ErrOutOfRange] if the stream has trimmed the next message, or was restored. Nothing
// is skipped silently. It matches the error of a context that is done.
func (r *StreamReader) Err() error {
	return r.err
}

func (r *StreamReader) fetch(ctx context.Context) error {
	read := r.cluster.readChecked
	if r.hasBegun {
		read = r.cluster.streams.ReadStream
	}
	answer, err := read(ctx, r.request)
	if err != nil {
		return r.cluster.withNearestQueue(ctx, r.request.Stream, err)
	}
	r.request.Start, r.request.Incarnation = AtOffset(answer.NextOffset).proto, answer.Incarnation
	r.hasBegun, r.request.StreamId = true, firstSet(answer.StreamId, r.request.StreamId)
	if r.follows {
		r.request.Wait = duration(waitMax)
	} else if answer.EndOffset < r.endOffset {
		r.endOffset = answer.EndOffset
	}
	r.page, r.hasEnded = answer.Messages, answer.NextOffset >= r.endOffset
	return nil
}

// asDelivery has no receipt, so it settles nothing.
func asDelivery(kept *pb.PeekedMessage) *pb.Delivery {
	return &pb.Delivery{
		MessageId: kept.MessageId, Offset: kept.Offset, PublishedAt: kept.PublishedAt, Position: kept.Position, Exchange: kept.Exchange,
		RoutingKey: kept.RoutingKey, Message: kept.Message, Deaths: kept.Deaths, CorrectedFrom: kept.CorrectedFrom, Failures: kept.Failures,
		ArrivedBy: kept.ArrivedBy,
	}
}
