package ticketrail

import (
	"errors"
	"fmt"
	"strings"
	"time"

	pb "ticketrail.example/ticketrail/v1"
)

const (
	ack     = pb.SettleKind_SETTLE_KIND_ACK
	nack    = pb.SettleKind_SETTLE_KIND_NACK
	reject  = pb.SettleKind_SETTLE_KIND_REJECT
	release = pb.SettleKind_SETTLE_KIND_RELEASE
	extend  = pb.SettleKind_SETTLE_KIND_EXTEND
)

// Reject is a handler's error for a message that must not be tried again. The message becomes a dead letter. It is dropped, and its id is
// logged, if the queue has no dead-letter queue. The error may be wrapped.
func Reject(reason error) error {
	return &rejected{reason}
}

// NotNow is a handler's error for a message that is to be redelivered after the delay, of up to a year. That does not use up a delivery, and
// is not logged. The error may be wrapped.
func NotNow(delay time.Duration) error {
	return notNow(clamp(delay, 0, delayMax))
}

type rejected struct{ reason error }

func (r *rejected) Error() string { return textOf(r.reason) }
func (r *rejected) Unwrap() error { return r.reason }

type notNow time.Duration

func (n notNow) Error() string { return fmt.Sprintf("not now, but in %v", time.Duration(n)) }

// outcome is how a delivery is settled.
type outcome struct {
	kind pb.SettleKind
	// Of a nack or a reject.
	reason string
	// The delay of a release, or the lease of an extension.
	time time.Duration
	// What a Transformer returned, until it is committed.
	results []Outgoing
	// The output of an ack, and that of a nack or a reject.
	result    *pb.JobResult
	traceback string
	// Why an ack has no result, although its handler returned one.
	dropped string
}

// outcomeOf reads what a handler returned.
func outcomeOf(err error) outcome {
	if err == nil {
		return outcome{kind: ack}
	}
	var (
		never *rejected
		later notNow
	)
	switch {
	case errors.As(err, &never):
		return failed(reject, err)
	case errors.As(err, &later):
		return outcome{kind: release, time: time.Duration(later)}
	}
	return failed(nack, err)
}

// failed keeps as much of the reason as the cluster does.
func failed(kind pb.SettleKind, reason error) outcome {
	text := textOf(reason)
	if len(text) > failureReasonBytesMax {
		text = text[:failureReasonBytesMax]
	}
	return outcome{kind: kind, reason: strings.ToValidUTF8(text, ""), traceback: tracebackOf(reason)} // protobuf sends nothing else
}

func (o outcome) item(receipt []byte) *pb.SettleItem {
	item := &pb.SettleItem{Receipt: receipt, Kind: o.kind, FailureReason: o.reason}
	if o.kind == extend {
		item.LeaseDuration = duration(o.time)
	} else {
		item.Delay = duration(o.time)
	}
	return item
}

func textOf(reason error) string {
	if reason == nil {
		return ""
	}
	return reason.Error()
}

func clamp[T ~int | ~int64](value, low, high T) T {
	if value > high {
		value = high
	}
	if value < low {
		return low
	}
	return value
}
