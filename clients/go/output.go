package ticketrail

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc/codes"

	pb "ticketrail.example/ticketrail/v1"
)

// ResultHandler is a [Handler] that returns a result, which [Cluster.Status] and [Cluster.Wait] show. The result is stored with the
// acknowledgement if the queue has KeepResults, and is ignored otherwise. A []byte or a string is stored as it is, nil not at all, and any
// other value as JSON.
//
// A result that cannot be encoded, is over 1 MiB or exceeds the namespace's quota is logged, and the message is acknowledged without it. Its
// [Status] then has the reason in ResultDropped.
type ResultHandler func(ctx context.Context, delivery *Delivery) (any, error)

// WithTraceback adds a text such as a stack to the error of a handler, or to the reason of a Nack or Reject. If the queue has KeepResults,
// the [Status] of the message shows up to 16 KiB of it. A worker adds the stack of a panic by itself. It returns nil for a nil error.
func WithTraceback(err error, traceback string) error {
	if err == nil {
		return nil
	}
	return &traced{err, traceback}
}

type traced struct {
	error
	traceback string
}

func (t *traced) Unwrap() error { return t.error }

// KeepsResult reports whether the acknowledgement can carry a result.
func (d *Delivery) KeepsResult() bool { return d.proto.KeepsResult }

// AckWithResult is an Ack that stores a result, which is encoded as that of a [ResultHandler]. The delivery is not settled after
// [ErrInvalid], as for a queue without KeepResults, or after [ErrQueueFull], for the namespace's quota. Call Ack then.
func (d *Delivery) AckWithResult(ctx context.Context, result any) error {
	if !d.KeepsResult() {
		return invalid("%s keeps no results: create the queue with KeepResults, or call Ack", d.title())
	}
	if d.isTransformed {
		return invalid("the acknowledgement of a Transform carries no result: use a ResultHandler")
	}
	encoded, err := encodeResult(result)
	if err != nil {
		return err
	}
	return d.cluster.settle(ctx, outcome{kind: ack, result: encoded}, []*Delivery{d})
}

func encodeResult(value any) (result *pb.JobResult, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			result, err = nil, invalid("the result cannot be encoded as JSON: panic: %v", cause)
		}
	}()
	result = &pb.JobResult{ContentType: "application/octet-stream"}
	switch value := value.(type) {
	case nil:
		return nil, nil
	case []byte:
		result.Body = append([]byte(nil), value...) // it is sent after the handler has returned
	case string:
		if result.Body = []byte(value); utf8.ValidString(value) {
			result.ContentType = "text/plain; charset=utf-8"
		}
	default:
		if result.Body, err = json.Marshal(value); err != nil {
			return nil, invalid("the result cannot be encoded as JSON: %v", err)
		}
		result.ContentType = "application/json"
	}
	if len(result.Body) > resultBytesMax {
		return nil, invalid("the result has %d bytes, and the limit is 1 MiB: store it elsewhere, and return its address", len(result.Body))
	}
	return result, nil
}

// tracebackOf keeps the beginning and the end of a long one, as the cluster does.
func tracebackOf(reason error) string {
	var found *traced
	if !errors.As(reason, &found) {
		return ""
	}
	text := found.traceback
	if len(text) > 2*tracebackBytesMax {
		text = text[:tracebackBytesMax] + text[len(text)-tracebackBytesMax:]
	}
	return strings.ToValidUTF8(text, "")
}

// hasOutput says whether the settlement of this delivery needs SettleWithOutput, or a frame of outputs.
func (o outcome) hasOutput(delivery *Delivery) bool {
	return delivery.KeepsResult() && (o.result != nil || o.traceback != "" || o.dropped != "")
}

// settleAlone settles one delivery in a call of its own. An output that the cluster refuses is logged and left out, unless that is the
// result of AckWithResult, whose caller can decide.
func (c *Cluster) settleAlone(ctx context.Context, delivery *Delivery, receipt []byte, end outcome) (pb.SettleOutcome, *pb.Fate, error) {
	item := end.item(receipt)
	if end.hasOutput(delivery) {
		request, what := &pb.SettleWithOutputRequest{Item: item, Output: &pb.SettleWithOutputRequest_Result{Result: end.result}}, "result"
		if end.dropped != "" {
			request.Output = &pb.SettleWithOutputRequest_ResultDropped{ResultDropped: end.dropped}
		} else if end.result == nil {
			request.Output, what = &pb.SettleWithOutputRequest_Traceback{Traceback: end.traceback}, "traceback"
		}
		answer, err := c.statuses.SettleWithOutput(ctx, request)
		var refusal *Error
		if !errors.As(err, &refusal) || refusal.Is(ErrUnavailable) && !isShortage(request, refusal) || refusal.Code == codes.Canceled ||
			end.result != nil && !delivery.isInWorker {
			return answer.GetOutcome(), answer.GetFate(), err
		}
		// A cluster before release 0.5.0 also refuses the reason for a dropped result, which is logged already.
		if end.dropped == "" {
			c.logNotStored(what, delivery, err)
		}
		if end.result != nil {
			end.result, end.dropped = nil, whyDropped(err)
			return c.settleAlone(ctx, delivery, receipt, end)
		}
	}
	answer, err := c.consumer.Settle(ctx, &pb.SettleRequest{Items: []*pb.SettleItem{item}})
	if err != nil {
		return 0, nil, err
	}
	return answer.Results[0].Outcome, answer.Fates[0], nil
}

// whyDropped is what the status says about a result that was not stored. The node's own sentences say that the message is not settled.
func whyDropped(err error) string {
	var refusal *Error
	if errors.As(err, &refusal) && refusal.Reason == "QUEUE_FULL" {
		return "it does not fit into the namespace's quota of bytes"
	}
	if refusal != nil && refusal.Reason == "OVERLOADED" {
		return "it exceeds 16 KiB, and the cluster is overloaded or short of space"
	}
	return strings.ToValidUTF8(oneLine(fmt.Sprint(err)), "")
}

// A cluster that is short of memory or disk space refuses large results. That may end only when the queues are emptied, so an ack does not
// wait long for it.
const shortageWaitMax = 10 * time.Second

func isShortage(request *pb.SettleWithOutputRequest, failure *Error) bool {
	return failure.Reason == "OVERLOADED" && len(request.GetResult().GetBody()) > smallOutputBytesMax
}

// shortage watches the attempts of one call.
type shortage struct{ since time.Time }

func (s *shortage) lasts(request *pb.SettleWithOutputRequest, failure *Error, now time.Time) bool {
	if !isShortage(request, failure) {
		s.since = time.Time{}
		return false
	}
	if s.since.IsZero() {
		s.since = now
	}
	return now.Sub(s.since) > shortageWaitMax
}

func (c *Cluster) logNotStored(what string, delivery *Delivery, err error) {
	c.options.Logger.Printf("%v is settled without its %s: %s", delivery, what, oneLine(fmt.Sprint(err)))
}
