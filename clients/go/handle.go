package ticketrail

import (
	"context"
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

// work runs in a goroutine of its own. It reads only those fields of the session and the job that never change.
func (s *session) work(one *job) {
	began := time.Now()
	finish := func(end outcome) {
		if s.handlers.Err() == nil && (end.kind == nack || end.kind == reject) {
			s.logger.Printf("%s", s.fates.line(s.handlers, one.delivery, end))
		}
		s.results <- result{one, end, time.Since(began)}
	}
	if s.Timeout == 0 {
		s.call(s.handlers, one.delivery, finish)
		return
	}
	// Not the context's own end: after a cancellation the handler still has its time to return.
	timeout := time.NewTimer(s.Timeout)
	defer timeout.Stop()
	ctx, cancel := context.WithTimeout(s.handlers, s.Timeout)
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
			end = failed(nack, fmt.Errorf("panic at %s: %v", placeOfPanic(), value))
			if logger := s.worker.cluster.options.DebugLogger; logger != nil {
				logger.Printf("the handler of %v panicked: %v\n%s", delivery, value, debug.Stack())
			}
		}
		finish(end)
	}()
	err := s.Handler(ctx, delivery)
	if chosen := delivery.chosen.Load(); chosen != nil && err == nil {
		end = *chosen
	} else {
		end = outcomeOf(err)
	}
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
