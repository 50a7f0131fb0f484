package ticketrail

import (
	"context"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "ticketrail.example/ticketrail/v1"
)

// MessageRef names a message of a work queue. [ByID] and [ByDeduplicationID] create one. The zero value is refused.
type MessageRef struct {
	id              uint64
	deduplicationID string
}

// ByID is the message with the MessageID of a [Confirm].
func ByID(id uint64) MessageRef {
	return MessageRef{id: id}
}

// ByDeduplicationID is the newest message with this DeduplicationID.
func ByDeduplicationID(id string) MessageRef {
	return MessageRef{deduplicationID: id}
}

// StatusKind is what is happening to a message.
type StatusKind string

// The kinds of a message that has not ended.
const (
	// StatusDelayed waits for its delivery time.
	StatusDelayed StatusKind = "delayed"
	// StatusReady waits for a worker.
	StatusReady StatusKind = "ready"
	// StatusInFlight is leased to a worker.
	StatusInFlight StatusKind = "in_flight"
	// StatusRetrying has failed, and waits for its backoff.
	StatusRetrying StatusKind = "retrying"
)

// The kinds for which [Status.Ended] is true.
const (
	// StatusDone was acknowledged.
	StatusDone StatusKind = "done"
	// StatusDead has failed permanently. A redrive can bring it back.
	StatusDead StatusKind = "dead"
	// StatusCancelled was cancelled, deleted or purged.
	StatusCancelled StatusKind = "cancelled"
	// StatusGone has left a queue without KeepResults, or that time is over.
	StatusGone StatusKind = "gone"
	// StatusNeverPublished is unknown to the queue. A deduplication id that the queue has forgotten has this kind, too.
	StatusNeverPublished StatusKind = "never_published"
)

// Status is what has become of a message: see docs/results.md. A field is zero where it does not apply.
type Status struct {
	Kind StatusKind
	// MessageID is that of the new message after a correction.
	MessageID uint64
	// Queue has the message now. For a dead letter it is the dead-letter queue.
	Queue string
	// DeliveryCount is the number of its deliveries in that queue.
	DeliveryCount int
	// Until is the end of its delay, its lease or its backoff.
	Until time.Time
	// EndedAt is when it was done, died or was cancelled.
	EndedAt time.Time
	// Worker is the Name in the [Options] of the program that has it in flight.
	Worker string
	// CancelRequested is true for a message in flight that somebody has cancelled.
	CancelRequested bool
	// Progress is the last that a worker reported, until the message leaves its queue.
	Progress Progress
	// Failure and Traceback are those of its last failed delivery.
	Failure, Traceback string
	// Result is what its acknowledgement carried, and ContentType the media type of that. See also Text and JSON.
	Result      []byte
	ContentType string
	// ResultDropped says why the handler's result was not stored, such as its size. The message is done nevertheless.
	ResultDropped string

	proto *pb.MessageStatus
}

// Ended reports whether no worker has the message or will get it.
func (s Status) Ended() bool {
	return s.proto.GetKind() >= pb.MessageStatusKind_MESSAGE_STATUS_KIND_DONE
}

// Text is the result as a string.
func (s Status) Text() string { return string(s.Result) }

// JSON decodes the result as json.Unmarshal does. It fails if there is none.
func (s Status) JSON(value any) error {
	if s.ResultDropped != "" {
		return fmt.Errorf("%v, but its result was dropped: %s", s, s.ResultDropped)
	}
	if s.proto.GetResult() == nil {
		return fmt.Errorf("%v, and has no result", s)
	}
	return decodeJSON("result", s.Result, value)
}

// Proto has everything that the cluster sent, such as why a message is dead. Do not change it.
func (s Status) Proto() *pb.MessageStatus { return s.proto }

// String omits the result, so that it is never logged.
func (s Status) String() string {
	if s.Kind == StatusNeverPublished {
		return "the message was never published"
	}
	return fmt.Sprintf("message %d is %s", s.MessageID, strings.ReplaceAll(string(s.Kind), "_", " "))
}

// GoString is String.
func (s Status) GoString() string { return s.String() }

// Status returns the status of a message that was published or routed to this queue. A message that does not exist is no error: see
// [StatusGone] and [StatusNeverPublished]. It needs the permission `peek`, except for the message's publisher in a queue with KeepResults.
func (c *Cluster) Status(ctx context.Context, queue string, message MessageRef) (Status, error) {
	return c.status(ctx, queue, message, 0)
}

// Wait returns the status of a message once it has [Status.Ended], so check its Kind. It waits through retries and outages until the context
// is done. The error then matches that of the context.
func (c *Cluster) Wait(ctx context.Context, queue string, message MessageRef) (Status, error) {
	for {
		status, err := c.status(ctx, queue, message, waitMax)
		if err != nil && ctx.Err() != nil {
			return Status{}, fmt.Errorf("the wait for the message in `%s` was given up: %w", queue, ctx.Err())
		}
		if err != nil || status.Ended() {
			return status, err
		}
	}
}

// Cancel deletes a message that waits. A message in flight is marked instead: its handler's context is cancelled, and it is not retried. Its
// worker may still finish it. A message that has ended stays as it is. Cancel returns the status afterwards, without result and traceback.
func (c *Cluster) Cancel(ctx context.Context, queue string, message MessageRef) (Status, error) {
	request := &pb.CancelMessageRequest{Queue: queue, Key: &pb.CancelMessageRequest_MessageId{MessageId: message.id}}
	if message.deduplicationID != "" {
		request.Key = &pb.CancelMessageRequest_DeduplicationId{DeduplicationId: message.deduplicationID}
	} else if message.id == 0 {
		return Status{}, errNoMessage()
	}
	answer, err := c.statuses.CancelMessage(ctx, request)
	return statusOf(answer.GetStatus()), c.withNearestQueue(ctx, queue, err)
}

func (c *Cluster) status(ctx context.Context, queue string, message MessageRef, wait time.Duration) (Status, error) {
	request := &pb.GetMessageStatusRequest{Queue: queue, Key: &pb.GetMessageStatusRequest_MessageId{MessageId: message.id}, Wait: duration(wait)}
	if message.deduplicationID != "" {
		request.Key = &pb.GetMessageStatusRequest_DeduplicationId{DeduplicationId: message.deduplicationID}
	} else if message.id == 0 {
		return Status{}, errNoMessage()
	}
	answer, err := c.statuses.GetMessageStatus(ctx, request)
	return statusOf(answer.GetStatus()), c.withNearestQueue(ctx, queue, err)
}

func statusOf(sent *pb.MessageStatus) Status {
	if sent == nil {
		return Status{}
	}
	return Status{
		Kind:      StatusKind(strings.ToLower(strings.TrimPrefix(sent.Kind.String(), "MESSAGE_STATUS_KIND_"))),
		MessageID: sent.MessageId, Queue: sent.Queue, DeliveryCount: int(sent.DeliveryCount), Until: timeOf(sent.Until), EndedAt: timeOf(sent.EndedAt),
		Worker: sent.ConsumerName, CancelRequested: sent.CancelRequested, Progress: progressOf(sent.Progress),
		Failure: sent.Failures.GetReason(), Traceback: sent.Traceback, Result: sent.Result.GetBody(), ContentType: sent.Result.GetContentType(),
		ResultDropped: sent.ResultDropped, proto: sent,
	}
}

// timeOf makes an absent time the zero of Go, and not 1970.
func timeOf(sent *timestamppb.Timestamp) time.Time {
	if sent == nil {
		return time.Time{}
	}
	return sent.AsTime()
}

func errNoMessage() error {
	return invalid("no message is named: give ByID the MessageID of a Confirm, or ByDeduplicationID an id that is not empty")
}
