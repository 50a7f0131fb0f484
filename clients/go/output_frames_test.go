package ticketrail_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"

	"ticketrail.example/ticketrail"
	pb "ticketrail.example/ticketrail/v1"
)

// tap is a connection that counts how its workers send their outputs.
type tap struct {
	*grpc.ClientConn
	// It hides that the node takes outputs.
	isOld bool
	// While set, a stream's frames do not reach the node from its first output on, or the answers do not reach the worker.
	losesFrames, losesAnswers atomic.Bool
	// Outputs in frames, outputs in calls, and settlements without an output other than extensions.
	framed, called, plain atomic.Int32
}

func tapped(cluster *ticketrail.Cluster) *tap {
	t := &tap{ClientConn: cluster.Conn()}
	cluster.SettleThrough(t)
	return t
}

func (t *tap) counts() [3]int32 {
	return [3]int32{t.framed.Load(), t.called.Load(), t.plain.Load()}
}

func (t *tap) Invoke(ctx context.Context, method string, request, answer any, options ...grpc.CallOption) error {
	if _, is := request.(*pb.SettleWithOutputRequest); is {
		t.called.Add(1)
	}
	return t.ClientConn.Invoke(ctx, method, request, answer, options...)
}

func (t *tap) NewStream(ctx context.Context, kind *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	stream, err := t.ClientConn.NewStream(ctx, kind, method, options...)
	return &tappedStream{ClientStream: stream, tap: t}, err
}

type tappedStream struct {
	grpc.ClientStream
	*tap
	isLost bool
}

func (s *tappedStream) SendMsg(message any) error {
	frame := message.(*pb.ConsumeRequest)
	s.framed.Add(int32(len(frame.GetOutputs().GetOutputs())))
	for _, item := range frame.GetSettlement().GetItems() {
		if item.Kind != pb.SettleKind_SETTLE_KIND_EXTEND {
			s.plain.Add(1)
		}
	}
	if s.isLost = s.isLost || frame.GetOutputs() != nil && s.losesFrames.Load(); s.isLost {
		return nil
	}
	return s.ClientStream.SendMsg(frame)
}

func (s *tappedStream) RecvMsg(message any) error {
	frame := message.(*pb.ConsumeResponse)
	err := s.ClientStream.RecvMsg(frame)
	if frame.GetOpened() != nil && s.isOld {
		frame.GetOpened().TakesOutputs = false
	}
	if frame.GetSettled() != nil && s.losesAnswers.Load() {
		frame.Reset()
	}
	return err
}

func TestAResultTakesAFrameOrElseACall(t *testing.T) {
	t.Parallel()
	for name, one := range map[string]struct {
		bytes  int
		isOld  bool
		quota  uint64
		counts [3]int32
	}{
		"empty":    {counts: [3]int32{1, 0, 0}},
		"small":    {bytes: 16 << 10, counts: [3]int32{1, 0, 0}},
		"large":    {bytes: 16<<10 + 1, counts: [3]int32{0, 1, 1}},
		"old node": {bytes: 3, isOld: true, counts: [3]int32{0, 1, 1}},
		// The second call stores why the result is dropped.
		"refused": {bytes: 2000, quota: 1000, counts: [3]int32{1, 2, 1}},
	} {
		one := one
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			result := strings.Repeat("x", one.bytes)
			stored, logged := result, 0
			if one.quota > 0 {
				_, err := pb.NewTopologyServiceClient(f.Conn()).SetQuota(f.ctx, &pb.SetQuotaRequest{MaxBytes: &one.quota})
				f.ok(err)
				stored, logged = "", 1
			}
			f.queue("reports", keeping)
			way := tapped(f.Cluster)
			way.isOld = one.isOld
			worker := f.start(f.Cluster, ticketrail.Consumer{Queue: "reports", ResultHandler: func(context.Context, *ticketrail.Delivery) (any, error) { return result, nil }})
			done := f.is(ticketrail.StatusDone)(f.Wait(f.ctx, "reports", f.job("reports", "shop 7")))
			f.ok(worker.Stop(f.ctx))
			f.equal([]any{way.counts(), done.Text(), strings.Contains(done.ResultDropped, "quota")}, []any{one.counts, stored, one.quota > 0})
			f.equal([]int{f.log.count("without its result"), f.log.count("settlement")}, []int{logged, 0})
		})
	}
}

func TestATracebackTakesAFrameAndItsFateIsLogged(t *testing.T) {
	f := newFixture(t)
	f.queue("dead", plain)
	f.queue("reports", ticketrail.QueueSettings{KeepResults: keeping.KeepResults, Backoff: ticketrail.NoBackoff, MaxDeliveries: 2, DeadLetter: "dead"})
	way := tapped(f.Cluster)
	worker := f.start(f.Cluster, ticketrail.Consumer{Queue: "reports", Handler: func(context.Context, *ticketrail.Delivery) error {
		return ticketrail.WithTraceback(errors.New("no ink"), "line 7")
	}})
	dead := f.is(ticketrail.StatusDead)(f.Wait(f.ctx, "reports", f.job("reports", "shop 7")))
	f.ok(worker.Stop(f.ctx))
	f.equal([]any{way.counts(), dead.Failure, dead.Traceback}, []any{[3]int32{2, 0, 0}, "no ink", "line 7"})
	f.equal([]int{f.log.count("try 1 of 2, again at once"), f.log.count("try 2 of 2, now a dead letter")}, []int{1, 1})
}

func TestOutputsInFlightAreBoundedAndOutlastTheirStream(t *testing.T) {
	t.Parallel()
	for _, lost := range []string{"nothing", "frames", "answers"} {
		lost := lost
		t.Run(lost, func(t *testing.T) {
			f := newFixture(t)
			f.queue("reports", keeping)
			jobs := map[string]ticketrail.MessageRef{}
			for _, body := range numbers(20) {
				jobs[body] = f.job("reports", body)
			}
			resultOf := func(body string) string { return body + strings.Repeat(".", 16<<10-len(body)) }
			link := f.link()
			far := f.connect(link.address)
			way := tapped(far)
			way.losesFrames.Store(lost == "frames")
			way.losesAnswers.Store(lost == "answers")
			var begun lines
			worker := f.start(far, ticketrail.Consumer{Queue: "reports", Prefetch: len(jobs), ResultHandler: func(_ context.Context, job *ticketrail.Delivery) (any, error) {
				begun.Printf("%s", job.Text())
				return resultOf(job.Text()), nil
			}})
			f.until("all handlers, and 256 KiB in flight", func() bool { return len(begun.all()) == len(jobs) && way.framed.Load() >= 16 })
			if lost == "answers" {
				f.acknowledged("reports", 16)
			}
			if lost != "nothing" {
				f.equal(way.counts(), [3]int32{16, 0, 0})
				way.losesFrames.Store(false)
				link.cut(true)
				f.until("the calls", func() bool { return way.called.Load() >= 16 })
				way.losesAnswers.Store(false)
				link.mend()
			}
			f.ok(worker.Stop(f.ctx))
			for body, job := range jobs {
				f.equal(f.is(ticketrail.StatusDone)(f.Status(f.ctx, "reports", job)).Text() == resultOf(body), true)
			}
			f.equal([]any{len(begun.all()), f.log.count("twice"), way.called.Load() == 0}, []any{len(jobs), 0, lost == "nothing"})
		})
	}
}
