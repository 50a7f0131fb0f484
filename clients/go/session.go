package ticketrail

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"

	pb "ticketrail.example/ticketrail/v1"
)

// session is a worker's work on one queue, over one stream after the other. The goroutine of run owns all its fields.
type session struct {
	Consumer
	worker   *Worker
	logger   Logger
	cuts     *cutLog
	failures failureLog
	outage   outage
	prefetch prefetch
	jobs     jobs

	id []byte
	// Nil between two streams, until reopenAt.
	stream   *stream
	reopenAt time.Time
	// How long an open stream may owe an answer.
	patience time.Duration
	tick     *time.Ticker
	// Not nil while results wait for others.
	linger <-chan time.Time

	handlers       context.Context
	cancelHandlers context.CancelFunc
	running        int
	freeSlots      []slot
	// Has room for every running handler.
	results chan result
	// Ends with the session, and the calls that store outputs with it.
	alive  context.Context
	called chan called

	isStopping, isInterrupted, isRefused bool
	// When a stopping session no longer waits for the cluster.
	giveUpAt time.Time
}

func newSession(worker *Worker, consumer Consumer) *session {
	options := worker.cluster.options
	return &session{
		Consumer: consumer, worker: worker, logger: options.Logger,
		failures: failureLog{logger: options.Logger},
		cuts:     &cutLog{cluster: worker.cluster, source: consumer.source()},
		outage:   outage{logger: options.Logger, source: consumer.source(), endpoints: options.Endpoints},
		prefetch: newPrefetch(consumer), jobs: jobs{all: map[jobKey]*job{}, order: newKeyOrder(consumer), revoked: map[*job]time.Time{}},
		patience: worker.cluster.limits.silence, results: make(chan result, consumer.Concurrency), called: make(chan called),
	}
}

// findQueue waits for the cluster, and fails if that does not have the queue or the group.
func (s *session) findQueue(ctx context.Context) error {
	for {
		var failure *Error
		if err := s.cuts.lookUp(ctx, s.worker.cluster.limits.silence); !errors.As(err, &failure) {
			return err
		}
		if ctx.Err() == nil && (s.isRefusal(failure) || failure.Is(ErrTLSFailed)) {
			return s.worker.cluster.withNearestQueue(ctx, s.Queue, failure)
		}
		if ctx.Err() == nil {
			s.outage.continues(failure, time.Now())
		}
		if !sleep(ctx, failure.retryAfter()) {
			failure.contextErr = ctx.Err()
			return failure
		}
	}
}

func (s *session) run() {
	s.handlers, s.cancelHandlers = context.WithCancel(context.Background())
	alive, end := context.WithCancel(context.Background())
	defer end()
	s.alive, s.tick = alive, time.NewTicker(retryPause)
	defer s.tick.Stop()
	defer s.cancelHandlers()
	defer s.leaveStream()
	defer s.failures.writeOlderThan(0)
	if s.Group != "" {
		go s.cuts.follow(s.handlers)
	}
	for s.openStream(); !s.isOver(); s.flush() {
		s.awaitEvent()
		s.begin()
		s.beginCalls()
	}
}

func (s *session) awaitEvent() {
	// Nothing comes out of a nil channel.
	var stopping, interrupted <-chan struct{}
	if !s.isStopping {
		stopping = s.worker.stopping.Done()
	} else if !s.isInterrupted {
		interrupted = s.worker.interrupted.Done()
	}
	current := s.stream
	if current == nil {
		current = &noStream
	}
	select {
	case frame := <-current.incoming:
		s.read(frame)
	case <-current.written:
		current.isWritable = true
	case failure := <-current.ended:
		s.streamEnded(failure)
	case first := <-s.results:
		s.finish(first)
		s.finishOthers()
	case ended := <-s.called:
		s.finishCall(ended)
	case <-s.linger:
		s.linger = lingered
	case <-s.tick.C:
		s.watch(time.Now())
	case <-stopping:
		s.isStopping = true
	case <-interrupted:
		s.interrupt()
	}
}

var noStream stream

// begin gives waiting messages to free handlers. Without an open stream their leases may have ended, so they wait.
func (s *session) begin() {
	if s.worker.stopping.Err() != nil {
		s.isStopping = true
		s.jobs.releaseWaiting()
	}
	for s.stream != nil && s.stream.isOpen && s.running < s.Concurrency {
		next := s.jobs.next()
		if next == nil {
			return
		}
		s.running++
		next.slot = s.takeSlot()
		go s.work(next)
	}
}

func (s *session) finish(ended result) {
	s.running--
	if free := ended.job.slot; free.ctx.Err() == nil {
		s.freeSlots = append(s.freeSlots, free)
	}
	delete(s.jobs.revoked, ended.job)
	s.prefetch.observe(ended.took)
	if kind := ended.outcome.kind; (kind == nack || kind == reject) && s.handlers.Err() == nil {
		s.failures.waiting = append(s.failures.waiting, failedJob{ended.job, time.Now()})
	}
	if ended.job.outcome == nil && s.needsCall(ended.job, ended.outcome) {
		ended.job.needsCall, ended.job.holdsKey = true, true
	} else {
		s.jobs.order.end(ended.job, ended.outcome)
	}
	s.jobs.end(ended.job, ended.outcome)
}

func (s *session) finishOthers() {
	for len(s.results) > 0 {
		s.finish(<-s.results)
	}
}

// interrupt releases first and cancels then, so that the error of a cancelled handler does not count as a failure.
func (s *session) interrupt() {
	s.finishOthers()
	s.isInterrupted, s.giveUpAt = true, time.Now().Add(s.worker.cluster.limits.lastReleases)
	if s.running > 0 {
		s.worker.fail(fmt.Errorf("the work on %s was interrupted: %w", s.source().title(), errInterrupted))
	}
	for _, one := range s.jobs.all {
		s.jobs.end(one, outcome{kind: release})
	}
	s.cancelHandlers()
}

// watch does what time brings about.
func (s *session) watch(now time.Time) {
	s.abandonRevoked(now)
	s.failures.writeOlderThan(s.worker.cluster.limits.silence)
	switch current := s.stream; {
	case current == nil:
		if !s.isRefused && now.After(s.reopenAt) {
			s.openStream()
		}
	case !current.isOpen && now.Sub(current.heardAt) > s.worker.cluster.limits.silence:
		s.streamEnded(unavailable("no node answers"))
	case current.owesAnswer() && now.Sub(current.heardAt) > s.patience:
		s.patience = clamp(2*s.patience, 0, slowLineSilenceMax) // the answer may be behind a large message
		s.streamEnded(unavailable("the node is silent"))
	case s.prefetch.followsWork && len(s.jobs.waiting) > 0 && now.Sub(s.jobs.waiting[0].arrivedAt) > prefetchWaitMax:
		s.prefetch.fallBack()
		s.jobs.releaseWaiting()
	case current.isOpen && s.jobs.order.isKept:
		s.jobs.order.forgetOldDoubts(s.jobs.waiting, now)
	}
}

func (s *session) isOver() bool {
	switch {
	case !s.isStopping || s.running > 0 && !s.isInterrupted:
		return false
	case s.isRefused || s.stream == nil && len(s.jobs.all) == 0:
		return true
	case s.giveUpAt.IsZero():
		s.giveUpAt = time.Now().Add(lastSettlementsTimeout)
	}
	if time.Now().Before(s.giveUpAt) {
		return false
	}
	if unconfirmed := len(s.jobs.all); unconfirmed > 0 {
		s.fail(unavailable(fmt.Sprintf("the cluster has not confirmed %d of its settlements, so those messages may be delivered again", unconfirmed)))
	}
	return true
}

func (s *session) openStream() {
	options, credit := s.worker.cluster.options, s.prefetch.credit()
	s.stream = openStream(s.worker.cluster, &pb.ConsumeOpen{
		Queue: s.Queue, Group: s.Group, SessionId: s.id, ConsumerName: options.Name,
		Prefetch: &credit.Prefetch, PrefetchBytes: credit.PrefetchBytes, LeaseDuration: duration(s.Lease), KeyPrefetch: optional(uint32(s.KeyPrefetch)),
	})
}

func (s *session) leaveStream() {
	if s.stream != nil {
		s.stream.leave()
	}
	s.stream, s.linger = nil, nil
}

// streamEnded takes nil for a stream that ended well.
func (s *session) streamEnded(failure *Error) {
	wasOpen, wasClosed, sent := s.stream.isOpen, s.stream.isClosed, s.stream.authorization
	s.callForOutputs()
	s.leaveStream()
	if failure == nil {
		failure = unavailable("the node closed the subscription")
	}
	switch {
	case wasClosed:
	case failure.Code == codes.NotFound && s.id != nil:
		// Away for too long: what we held is delivered again by itself. Or the queue is gone, which the next stream is told.
		s.id = nil
		s.openStream()
	case failure.Code == codes.Unauthenticated && s.worker.cluster.login.current() != sent:
		s.openStream()
	case s.isRefusal(failure):
		s.isRefused = true
		s.finishOthers()
		s.cancelHandlers()
		s.fail(failure)
	default:
		s.outage.continues(s.worker.cluster.calls.explained(failure), time.Now())
		s.reopenAt = time.Now()
		if !wasOpen {
			s.reopenAt = s.reopenAt.Add(failure.retryAfter() / 2) // and the rest of a tick
		}
	}
}

func (s *session) isRefusal(failure *Error) bool {
	switch failure.Code {
	case codes.Unavailable, codes.DeadlineExceeded, codes.ResourceExhausted, codes.Aborted:
		return false
	case codes.Internal, codes.Unknown, codes.Canceled:
		// Without a reason it is a proxy that reset the stream, or our own Close.
		return failure.Reason != "" || s.worker.cluster.conn.GetState() == connectivity.Shutdown
	}
	return true
}

func (s *session) fail(failure *Error) {
	err := fmt.Errorf("the work on %s has ended: %w", s.source().title(), failure)
	s.logger.Printf("%v", err)
	s.worker.fail(err)
}
