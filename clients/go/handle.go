package ticketrail

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"time"
)

// result is what the goroutine of a handler hands back to its session.
type result struct {
	job     *job
	outcome outcome
	took    time.Duration
}

// slot is the place of one running handler. Its context serves one handler after the other, until one of them is abandoned or cancelled.
type slot struct {
	ctx    context.Context
	cancel func(cause error)
}

// work runs in a goroutine of its own. It reads only those fields of the session and the job that never change.
func (s *session) work(one *job) {
	began := time.Now()
	finish := func(end outcome) {
		if s.Transform != nil && end.kind == ack {
			end = s.commit(one.slot.ctx, one.delivery, end.results)
		}
		if one.hasResult.Swap(true) {
			return
		}
		s.results <- result{one, end, time.Since(began)}
	}
	if s.Timeout == 0 {
		s.call(one.slot.ctx, one.delivery, finish)
		return
	}
	// Not the context's own end: after a cancellation the handler still has its time to return.
	timeout := time.NewTimer(s.Timeout)
	defer timeout.Stop()
	ctx, cancel := context.WithTimeout(one.slot.ctx, s.Timeout)
	defer cancel()
	ended := make(chan outcome, 1)
	go s.call(ctx, one.delivery, func(end outcome) { ended <- end })
	select {
	case end := <-ended:
		finish(end)
	case <-timeout.C:
		finish(failed(nack, fmt.Errorf("the handler still runs after %v", s.Timeout)))
	}
}

// call tells finish how the handler ended, also after a panic or runtime.Goexit.
func (s *session) call(ctx context.Context, delivery *Delivery, finish func(outcome)) {
	end := outcome{kind: nack, reason: "the handler ended its goroutine without a result"}
	defer func() {
		if value := recover(); value != nil {
			reason := fmt.Errorf("panic at %s: %v", placeOfPanic(), value)
			if delivery.KeepsResult() {
				reason = WithTraceback(reason, fmt.Sprintf("panic: %v\n\n%s", value, debug.Stack()))
			}
			end = failed(nack, reason)
			if logger := s.worker.cluster.options.DebugLogger; logger != nil {
				logger.Printf("the handler of %v panicked: %v\n%s", delivery, value, debug.Stack())
			}
		}
		finish(end)
	}()
	var results []Outgoing
	var value any
	var err error
	switch {
	case s.Transform != nil:
		results, err = s.Transform(ctx, delivery)
	case s.ResultHandler != nil:
		value, err = s.ResultHandler(ctx, delivery)
	default:
		err = s.Handler(ctx, delivery)
	}
	if chosen := delivery.chosen.Load(); chosen != nil && err == nil {
		end = *chosen
	} else {
		end = outcomeOf(err)
	}
	end.results = results
	if value != nil && end.kind == ack && delivery.KeepsResult() {
		if end.result, err = encodeResult(value); err != nil {
			s.worker.cluster.logNotStored("result", delivery, err)
			end.dropped = whyDropped(err)
		}
	}
}

// commit publishes the results of a Transformer with the ack. The worker then acknowledges the message once more, on its stream.
// That changes nothing in the queue, and lets the node forget the delivery.
func (s *session) commit(ctx context.Context, delivery *Delivery, results []Outgoing) outcome {
	if ctx.Err() != nil {
		return outcome{kind: release}
	}
	limited, cancel := s.worker.untilStopped(ctx, s.worker.cluster.limits.lastCommit)
	defer cancel()
	done, err := s.worker.cluster.Transact(limited, Transaction{Ack: []*Delivery{delivery}, Publish: results})
	switch refused := (*Error)(nil); {
	case errors.As(err, &refused) && len(refused.Settlements) > 0:
		s.logger.Printf("the lease of %v ended before its handler did: this result is not published", delivery)
		return outcome{kind: release}
	case errors.Is(err, context.Canceled):
		s.logger.Printf("%v is released, since the worker no longer waits to publish its results: %v", delivery, err)
		return outcome{kind: release}
	}
	for _, confirm := range done.Confirms {
		// The results of a repeated transaction have the queues that stored them.
		if confirm.Duplicate && confirm.Queues == 0 {
			s.logger.Printf("a result of %v is not stored: it has the DeduplicationID of message %d", delivery, confirm.MessageID)
		}
	}
	return outcomeOf(err)
}

// abandonRevoked gives up the handlers that continue although their messages were taken away. Each would keep its slot and its key
// forever, and its message if that comes back here.
func (s *session) abandonRevoked(now time.Time) {
	for one, since := range s.jobs.revoked {
		if now.Sub(since) > revokedGrace && !one.hasResult.Swap(true) {
			s.logger.Printf("the lease of %v was ended, and its handler still runs: it is cancelled, and its result is ignored", one.delivery)
			one.slot.cancel(nil)
			s.finish(result{one, outcome{kind: release}, now.Sub(one.arrivedAt)})
		}
	}
}

func (s *session) takeSlot() (free slot) {
	if last := len(s.freeSlots) - 1; last >= 0 {
		free, s.freeSlots = s.freeSlots[last], s.freeSlots[:last]
	} else {
		free.ctx, free.cancel = withCancelCause(s.handlers)
	}
	return free
}

// placeOfPanic is called by the deferred function that recovers.
func placeOfPanic() string {
	var callers [16]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(3, callers[:])])
	for {
		frame, more := frames.Next()
		if !more || !strings.HasPrefix(frame.Function, "runtime.") && !strings.HasPrefix(frame.Function, "internal/runtime/") {
			return fmt.Sprintf("%s:%d", filepath.Base(frame.File), frame.Line)
		}
	}
}
