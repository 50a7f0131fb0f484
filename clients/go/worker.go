package ticketrail

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

// Handler works on one message. It must be idempotent: a message is redelivered if its program dies before the acknowledgement.
//
// Nil acknowledges the message. An error or a panic fails it, and it is redelivered after the queue's backoff. Operators see the text of the
// error, so keep secrets out of it. [Reject] and [NotNow] create errors with other effects. Each failure logs one line, which includes the
// message's fate if the cluster reports it within 3 s.
//
// The context is cancelled at the consumer's Timeout, at the time limit of [Worker.Stop], when the queue is deleted, 2 s after
// `ticketrail lease end` has revoked the lease, or when somebody cancels the message: see [Delivery.CancelRequested].
type Handler func(ctx context.Context, delivery *Delivery) error

// Consumer is the work on one queue, or on one group of a stream. Queue is required, and one of Handler, ResultHandler and Transform.
type Consumer struct {
	Queue     string
	Handler   Handler
	Transform Transformer
	// Concurrency is the number of handlers that run at a time, for this queue alone. The default is 1, which keeps the queue's order.
	Concurrency int
	// Prefetch is the number of messages that the worker holds, running or waiting: at least Concurrency. By default it begins at
	// Concurrency, and grows while handlers are quick. With a Concurrency of 1 it stays 1, so that nothing overtakes a message that is
	// retried. Messages that wait a second behind slow handlers are released.
	Prefetch int
	// KeyPrefetch is the number of messages of one GroupKey that the worker holds: 1..1,000; by default 1. They still run sequentially, and
	// those behind one that fails are not started. Above 1, Prefetch is by default Concurrency times this number.
	KeyPrefetch int
	// Timeout fails a delivery whose handler runs longer. By default a handler that hangs keeps its message forever. Go cannot kill a
	// goroutine: a handler that ignores its context continues alongside the next one, and its result is ignored.
	Timeout time.Duration
	// Lease is the time by which the worker extends leases; by default that of the queue. It does not limit a handler.
	Lease time.Duration
	// Group is the consumer group, if Queue is a stream. The worker logs messages that the group has lost to retention or a purge. It checks
	// at startup and then every 30 s.
	Group string
	// ResultHandler replaces Handler where the work has a result.
	ResultHandler ResultHandler
}

// Worker calls handlers for the messages of queues, and extends their leases meanwhile. It continues at another node when one dies or
// freezes, and waits forever for an unreachable cluster. Only Stop or a refusal, such as a deleted queue, ends it. It runs once.
type Worker struct {
	cluster   *Cluster
	consumers []Consumer

	// stopping ends when no more work is to begin, interrupted when running handlers are given up.
	stopping, interrupted context.Context
	stop, interrupt       context.CancelFunc
	done                  chan struct{}

	mutex                sync.Mutex
	isStarted, isRunning bool
	err                  error
}

// NewWorker creates a worker for one or more queues. Nothing happens until Run or Start.
func (c *Cluster) NewWorker(consumers ...Consumer) *Worker {
	w := &Worker{cluster: c, consumers: append([]Consumer(nil), consumers...), done: make(chan struct{})}
	w.stopping, w.stop = context.WithCancel(context.Background())
	w.interrupted, w.interrupt = context.WithCancel(context.Background())
	return w
}

// Run works until the context is done, lets running handlers finish, and returns nil. It returns an error if the worker ends by itself. Give
// it [SignalContext] to stop at Ctrl-C and SIGTERM.
func (w *Worker) Run(ctx context.Context) error {
	if err := w.Start(ctx); err != nil && !errors.Is(err, ctx.Err()) {
		return err
	} else if err != nil {
		return nil
	}
	select {
	case <-ctx.Done():
		return w.Stop(context.Background())
	case <-w.done:
		return w.Err()
	}
}

// Start checks that all queues exist, and begins to work in the background. No handler runs if it fails. The context limits only its wait
// for an unreachable cluster.
func (w *Worker) Start(ctx context.Context) error {
	if !w.claim() {
		return errors.New("the worker was started or stopped before: create another one with NewWorker")
	}
	sessions, err := w.prepare(ctx)
	if err != nil {
		defer close(w.done)
		if w.stopping.Err() == nil {
			w.fail(err)
			return err
		}
		return nil
	}
	w.mutex.Lock()
	w.isRunning = true
	w.mutex.Unlock()

	var running sync.WaitGroup
	for _, one := range sessions {
		running.Add(1)
		go func(one *session) { defer running.Done(); one.run() }(one)
	}
	go func() { running.Wait(); close(w.done) }()
	return nil
}

// Stop releases the messages that no handler has begun, waits for the running handlers, and settles their messages. If the context ends
// first, Stop cancels the handlers' contexts, and releases their messages without using up a delivery. That takes up to 2 s more, and the
// error then matches that of the context. Otherwise Stop returns Err.
//
// Any goroutine may call it, any number of times. A handler must not wait for it.
func (w *Worker) Stop(ctx context.Context) error {
	w.stop()
	if w.claim() {
		close(w.done)
	}
	select {
	case <-w.done:
		return w.Err()
	case <-ctx.Done():
	}
	w.interrupt()
	if err := w.Wait(); !errors.Is(err, errInterrupted) {
		return err
	}
	return fmt.Errorf("%v: %w", w.Err(), ctx.Err())
}

// Wait returns Err when the worker has ended.
func (w *Worker) Wait() error {
	<-w.done
	return w.Err()
}

// Done is closed when the worker has ended.
func (w *Worker) Done() <-chan struct{} {
	return w.done
}

// Err is why the worker ends, with the name of the queue. It is nil while the worker runs, and after a clean stop.
func (w *Worker) Err() error {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	return w.err
}

// Running is for a health check. It is true from Start until Stop or a refusal, even while the worker waits for an unreachable cluster.
func (w *Worker) Running() bool {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	return w.isRunning && w.stopping.Err() == nil
}

// SignalContext is cancelled after Ctrl-C or SIGTERM. Unlike with signal.NotifyContext, a second signal terminates the program at once.
// Nothing else in this package touches signals.
func SignalContext() context.Context {
	ctx, restore := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	go func() { <-ctx.Done(); restore() }()
	return ctx
}

var errInterrupted = errors.New("the stop timed out, and the messages of running handlers were released")

// claim is true for the first caller, who has to close done.
func (w *Worker) claim() bool {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	isFirst := !w.isStarted
	w.isStarted = true
	return isFirst
}

// fail keeps the first error, and stops the work on all queues: a program that seems well must not leave one of them unserved.
func (w *Worker) fail(err error) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	if w.err == nil {
		w.err = err
	}
	w.stop()
}

func (w *Worker) prepare(ctx context.Context) ([]*session, error) {
	if len(w.consumers) == 0 {
		return nil, invalid("the worker has no queue: give NewWorker a Consumer")
	}
	var sessions []*session
	for _, consumer := range w.consumers {
		if consumer.Concurrency == 0 {
			consumer.Concurrency = 1
		}
		if err := consumer.check(); err != nil {
			return nil, err
		}
		sessions = append(sessions, newSession(w, consumer))
	}
	ctx, cancel := w.untilStopped(ctx, 0)
	defer cancel()
	for _, one := range sessions {
		if err := one.findQueue(ctx); err != nil {
			return nil, fmt.Errorf("the worker cannot start on %s: %w", one.source().title(), err)
		}
	}
	return sessions, nil
}

// untilStopped ends a context when the grace has passed in a stopping worker.
func (w *Worker) untilStopped(ctx context.Context, grace time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		select {
		case <-w.stopping.Done():
			sleep(ctx, grace)
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

func (c Consumer) source() source {
	return source{c.Queue, c.Group}
}

func (c Consumer) check() error {
	switch {
	case c.Queue == "":
		return invalid("a Consumer has no Queue")
	case c.Handler == nil && c.Transform == nil && c.ResultHandler == nil:
		return invalid("the Consumer of `%s` has no Handler", c.Queue)
	case c.Handler != nil && c.Transform != nil:
		return invalid("the Consumer of `%s` has a Handler and a Transform: set one of them", c.Queue)
	case c.ResultHandler != nil && (c.Handler != nil || c.Transform != nil):
		return invalid("the Consumer of `%s` has a ResultHandler, and a Handler or a Transform: set one of them", c.Queue)
	case c.ResultHandler != nil && c.Group != "":
		return invalid("the Consumer of `%s` has a ResultHandler and a Group, but a stream keeps no results: use a Handler", c.Queue)
	case c.KeyPrefetch < 0 || c.KeyPrefetch > keyPrefetchMax:
		return invalid("the KeyPrefetch of `%s` is %d: use 1 to %d, or leave it out", c.Queue, c.KeyPrefetch, keyPrefetchMax)
	case c.Concurrency < 1 || c.Concurrency > prefetchMax:
		return invalid("the Concurrency of `%s` is %d: use 1 to %d", c.Queue, c.Concurrency, prefetchMax)
	case c.Prefetch != 0 && (c.Prefetch < c.Concurrency || c.Prefetch > prefetchMax):
		return invalid("the Prefetch of `%s` is %d: use %d (its Concurrency) to %d, or leave it out", c.Queue, c.Prefetch, c.Concurrency, prefetchMax)
	case c.Timeout < 0:
		return invalid("the Timeout of `%s` is negative: leave it out for no limit", c.Queue)
	case c.Lease < 0 || c.Lease > leaseMax:
		return invalid("the Lease of `%s` is %v: use up to %v, or leave it out", c.Queue, c.Lease, leaseMax)
	}
	return nil
}
