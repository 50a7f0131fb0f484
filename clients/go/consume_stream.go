package ticketrail

import (
	"context"
	"io"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	pb "ticketrail.example/ticketrail/v1"
)

// stream is one Consume call. Goroutines of its own open, write and read it, so a frozen node never blocks the session that owns it.
type stream struct {
	// Ends both goroutines.
	leave context.CancelFunc
	// The session may put one list of frames into outgoing after each signal of written. A nil frame closes the sending side.
	outgoing chan []*pb.ConsumeRequest
	written  chan struct{}
	incoming chan *pb.ConsumeResponse
	// Nil says that the stream ended well.
	ended chan *Error

	// Only the session uses the rest.
	isWritable, isOpen, isDraining, isDrained, isClosed bool
	// What it has logged in with.
	authorization string
	// The prefetch that the node was told.
	prefetch uint32
	// The lease duration in force.
	lease time.Duration
	// The number of settlement frames that are answered, and the results in each of the others. A frame of extensions or outputs has none.
	answered   uint64
	unanswered [][]*job
	outputs    outputFrames
	// When the node last spoke, or began to owe an answer.
	heardAt    time.Time
	extendedAt time.Time
}

func openStream(cluster *Cluster, open *pb.ConsumeOpen) *stream {
	ctx, leave := context.WithCancel(context.Background())
	s := &stream{
		leave: leave, outgoing: make(chan []*pb.ConsumeRequest, 1), written: make(chan struct{}, 1),
		incoming: make(chan *pb.ConsumeResponse), ended: make(chan *Error, 1), prefetch: open.GetPrefetch(), heardAt: time.Now(),
		authorization: cluster.login.current(),
	}
	s.outgoing <- []*pb.ConsumeRequest{{Frame: &pb.ConsumeRequest_Open{Open: open}}}
	go func() {
		call, err := cluster.consumer.Consume(ctx)
		if err != nil {
			s.ended <- newError(err, metadata.MD{})
			return
		}
		go s.write(ctx, call)
		s.ended <- s.read(ctx, call)
	}()
	return s
}

// settlements makes the frames for these items. The jobs are confirmed with the last one.
func (s *stream) settlements(items []*pb.SettleItem, jobs []*job) (frames []*pb.ConsumeRequest) {
	for len(items) > 0 {
		part := items[:clamp(len(items), 1, settleItemsMax)]
		items = items[len(part):]
		frames = append(frames, &pb.ConsumeRequest{Frame: &pb.ConsumeRequest_Settlement{Settlement: &pb.ConsumeSettlement{Items: part}}})
		s.expectAnswer()
	}
	if len(frames) > 0 {
		s.unanswered[len(s.unanswered)-1] = jobs
	}
	return frames
}

// expectAnswer counts one more settlement frame.
func (s *stream) expectAnswer() {
	if !s.owesAnswer() {
		s.heardAt = time.Now()
	}
	s.unanswered = append(s.unanswered, nil)
}

// lastFrame is the number of the newest settlement frame.
func (s *stream) lastFrame() uint64 {
	return s.answered + uint64(len(s.unanswered))
}

// answer returns the jobs of the frames up to this one.
func (s *stream) answer(through uint64) (jobs []*job) {
	for ; s.answered < through && len(s.unanswered) > 0; s.answered++ {
		jobs, s.unanswered = append(jobs, s.unanswered[0]...), s.unanswered[1:]
	}
	return jobs
}

func (s *stream) owesAnswer() bool {
	return !s.isOpen || len(s.unanswered) > 0 || s.isDraining && !s.isDrained || s.isClosed
}

func (s *stream) write(ctx context.Context, call pb.ConsumerService_ConsumeClient) {
	for {
		select {
		case <-ctx.Done():
			return
		case frames := <-s.outgoing:
			// Whatever fails here ends the stream, and Recv tells why.
			for _, frame := range frames {
				if frame == nil {
					_ = call.CloseSend()
				} else {
					_ = call.Send(frame)
				}
			}
			s.written <- struct{}{}
		}
	}
}

func (s *stream) read(ctx context.Context, call pb.ConsumerService_ConsumeClient) *Error {
	for {
		frame, err := call.Recv()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return newError(err, call.Trailer())
		}
		select {
		case s.incoming <- frame:
		case <-ctx.Done():
		}
	}
}

func unavailable(text string) *Error {
	return &Error{Code: codes.Unavailable, Message: text}
}
