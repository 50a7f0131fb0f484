package connect

import (
	"context"
	"fmt"
	"io"
	"log"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	ticketrail "ticketrail.example/ticketrail/v1"
)

// A node that is silent for so long while we hold messages is left: 7 s after it froze, others would get them.
const silenceMax = 3 * time.Second

// Handler works on a message, and says how to settle it. With a NACK or a REJECT, operators see the text of its error with the message.
type Handler func(*ticketrail.Delivery) (ticketrail.SettleKind, error)

// job is a message that is worked on, or whose end the cluster has not confirmed.
type job struct {
	key     string
	receipt []byte
	kind    ticketrail.SettleKind // EXTEND, which keeps the lease, until the handler has ended
	why     error                 // of a NACK or a REJECT
	toldIn  uint64                // the settlement of this stream that told the end; 0: none did
}

type worker struct {
	open        *ticketrail.ConsumeOpen
	handle      Handler
	jobs        map[string]*job // by Key: what is delivered again meanwhile is not worked on twice
	ended       chan job
	interrupted <-chan struct{}
}

// Work is Handle for a handler that gives no reasons.
func Work(queue string, atOnce uint32, handle func(*ticketrail.Delivery) ticketrail.SettleKind) {
	Handle(queue, atOnce, func(delivery *ticketrail.Delivery) (ticketrail.SettleKind, error) { return handle(delivery), nil })
}

// Handle has the messages of a queue handled, up to atOnce at a time, keeps their leases meanwhile, and settles them as handle says: ACK, NACK (again,
// later) or REJECT (a dead letter; dropped and logged where the queue has no dead-letter queue). After an interrupt nothing more comes, and it
// returns when the rest is done. A handler that hangs keeps its message for ever: see Within.
func Handle(queue string, atOnce uint32, handle Handler) {
	interrupted := Interrupted()
	open := &ticketrail.ConsumeOpen{Queue: queue, Prefetch: &atOnce, LeaseDuration: Lease, ConsumerName: Name}
	connection := Cluster()
	logged := func(delivery *ticketrail.Delivery) (ticketrail.SettleKind, error) {
		kind, why := handle(delivery)
		if kind == ticketrail.SettleKind_SETTLE_KIND_REJECT {
			logIfDropped(connection, queue, delivery)
		}
		return kind, why
	}
	w := worker{open, logged, map[string]*job{}, make(chan job), interrupted.Done()}
	consumer := ticketrail.NewConsumerServiceClient(connection)
	for interrupted.Err() == nil || len(w.jobs) > 0 {
		err := w.stream(consumer)
		switch code := status.Code(err); {
		case err == io.EOF:
			return
		case code == codes.NotFound && open.SessionId != nil:
			open.SessionId = nil // away for too long: what we held is delivered again by itself
		case code != codes.Unavailable && code != codes.ResourceExhausted && code != codes.Aborted:
			log.Fatal(err)
		}
		log.Print("once more: ", err)
		time.Sleep(200 * time.Millisecond)
	}
}

// Within gives a handler a longest time for each message. Then the message counts as failed, and the handler's context is over. Go cannot end a
// goroutine: a handler that does not look at its context goes on, and its result is ignored.
func Within(longest time.Duration, handle func(context.Context, *ticketrail.Delivery) (ticketrail.SettleKind, error)) Handler {
	return func(delivery *ticketrail.Delivery) (ticketrail.SettleKind, error) {
		ctx, end := context.WithTimeout(context.Background(), longest)
		defer end()
		result := make(chan job, 1)
		go func() {
			kind, why := handle(ctx, delivery)
			result <- job{kind: kind, why: why}
		}()
		select {
		case ended := <-result:
			return ended.kind, ended.why
		case <-ctx.Done():
			log.Printf("message %d will be retried: its handler still runs after %v", delivery.MessageId, longest)
			return ticketrail.SettleKind_SETTLE_KIND_NACK, fmt.Errorf("the handler still runs after %v", longest)
		}
	}
}

// logIfDropped leaves a trace of a rejected message that nothing keeps. It asks each time, since settings change.
func logIfDropped(connection *grpc.ClientConn, queue string, delivery *ticketrail.Delivery) {
	ctx, end := context.WithTimeout(context.Background(), 2*time.Second)
	defer end()
	if kept, err := keepsRejected(ctx, connection, queue); err != nil {
		log.Printf("message %d of `%s` is rejected and dropped unless the queue keeps dead letters", delivery.MessageId, queue)
	} else if !kept {
		log.Printf("message %d of `%s` is rejected and dropped, since the queue has no dead-letter queue", delivery.MessageId, queue)
	}
}

// stream works until the stream breaks, or with io.EOF until all is done after an interrupt.
func (w *worker) stream(consumer ticketrail.ConsumerServiceClient) error {
	ctx, leave := context.WithCancel(context.Background())
	defer leave()
	stream, err := consumer.Consume(ctx)
	if err != nil {
		return err
	}
	// An error of Send is io.EOF only: Recv tells what it was.
	_ = stream.Send(&ticketrail.ConsumeRequest{Frame: &ticketrail.ConsumeRequest_Open{Open: w.open}})
	frames, broken := received(ctx, stream)

	settlements := uint64(0)
	settle := func(job *job) {
		settlements++
		if job.kind != ticketrail.SettleKind_SETTLE_KIND_EXTEND {
			job.toldIn = settlements
		}
		settlement := &ticketrail.ConsumeSettlement{Items: []*ticketrail.SettleItem{settlement(job.receipt, job.kind, job.why)}}
		_ = stream.Send(&ticketrail.ConsumeRequest{Frame: &ticketrail.ConsumeRequest_Settlement{Settlement: settlement}})
	}
	for _, job := range w.jobs {
		job.toldIn = 0
	}

	var ended chan job // nothing comes out of it until the stream is open
	interrupted, drained, heard := w.interrupted, false, time.Now()
	beat := time.NewTicker(time.Second)
	defer beat.Stop()
	for {
		select {
		case err := <-broken:
			return err
		case next := <-frames:
			heard = time.Now()
			switch frame := next.Frame.(type) {
			case *ticketrail.ConsumeResponse_Opened:
				w.open.SessionId, ended = frame.Opened.SessionId, w.ended
			case *ticketrail.ConsumeResponse_Deliveries:
				for _, delivery := range frame.Deliveries.Deliveries {
					w.take(delivery)
				}
			case *ticketrail.ConsumeResponse_Settled:
				for key, job := range w.jobs {
					if job.toldIn > 0 && job.toldIn <= frame.Settled.ThroughSettlement {
						delete(w.jobs, key)
					}
				}
			case *ticketrail.ConsumeResponse_Drained:
				drained = true
			case *ticketrail.ConsumeResponse_GoAway:
				return status.Error(codes.Unavailable, "the node stops")
			}
		case end := <-ended:
			w.jobs[end.key].kind, w.jobs[end.key].why = end.kind, end.why
			settle(w.jobs[end.key])
		case <-interrupted:
			interrupted = nil
			_ = stream.Send(&ticketrail.ConsumeRequest{Frame: &ticketrail.ConsumeRequest_Drain{Drain: &ticketrail.ConsumeDrain{}}})
		case <-beat.C:
			if time.Since(heard) > silenceMax && (ended == nil || len(w.jobs) > 0) {
				return status.Error(codes.Unavailable, "the node is silent")
			}
			for _, job := range w.jobs {
				if ended != nil && job.toldIn == 0 {
					settle(job)
				}
			}
		}
		if drained && len(w.jobs) == 0 {
			_ = stream.CloseSend()
		}
	}
}

// take begins with a message, unless we have it already: then only its end is told once more, with the newer receipt. What we gave back as failed
// comes for its next attempt, perhaps before the answer to that.
func (w *worker) take(delivery *ticketrail.Delivery) {
	key := Key(w.open.Queue, delivery)
	known := w.jobs[key]
	if known != nil && (known.kind != ticketrail.SettleKind_SETTLE_KIND_NACK || delivery.RedeliveredToSession) {
		known.receipt, known.toldIn = delivery.Receipt, 0
		return
	}
	w.jobs[key] = &job{key: key, receipt: delivery.Receipt, kind: ticketrail.SettleKind_SETTLE_KIND_EXTEND}
	go func() {
		kind, why := w.handle(delivery)
		w.ended <- job{key: key, kind: kind, why: why}
	}()
}

// received reads a stream until it breaks or its context is over.
func received(ctx context.Context, stream ticketrail.ConsumerService_ConsumeClient) (<-chan *ticketrail.ConsumeResponse, <-chan error) {
	frames, broken := make(chan *ticketrail.ConsumeResponse), make(chan error, 1)
	go func() {
		for {
			frame, err := stream.Recv()
			if err != nil {
				broken <- err
				return
			}
			select {
			case frames <- frame:
			case <-ctx.Done():
			}
		}
	}()
	return frames, broken
}
