package ticketrail_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"ticketrail.example/ticketrail"
	pb "ticketrail.example/ticketrail/v1"
)

var keeping = ticketrail.QueueSettings{KeepResults: time.Hour, Backoff: ticketrail.NoBackoff}

// job publishes a message whose body is also its deduplication id.
func (f *fixture) job(queue, body string) ticketrail.MessageRef {
	f.Helper()
	confirm, err := f.Publish(f.ctx, queue, ticketrail.Message{Body: []byte(body), DeduplicationID: body})
	f.ok(err)
	return ticketrail.ByID(confirm.MessageID)
}

func (f *fixture) is(kind ticketrail.StatusKind) func(ticketrail.Status, error) ticketrail.Status {
	return func(status ticketrail.Status, err error) ticketrail.Status {
		f.Helper()
		f.ok(err)
		f.equal(status.Kind, kind)
		return status
	}
}

func TestAStatusFollowsItsMessageToTheResult(t *testing.T) {
	f := newFixture(t)
	f.queue("reports", keeping)
	f.is(ticketrail.StatusNeverPublished)(f.Status(f.ctx, "reports", ticketrail.ByDeduplicationID("shop 7")))
	job := f.job("reports", "shop 7")
	ready := f.is(ticketrail.StatusReady)(f.Status(f.ctx, "reports", job))
	f.equal([]bool{ready.Ended(), ready.EndedAt.IsZero(), ready.JSON(new(int)) != nil}, []bool{false, true, true})
	brief, end := context.WithTimeout(f.ctx, 300*time.Millisecond)
	defer end()
	_, err := f.Wait(brief, "reports", job)
	f.fails(err, context.DeadlineExceeded, "`reports`")

	first, half := f.receive("reports"), ticketrail.Progress{Fraction: 0.5, Note: "page 6"}
	f.ok(first.ReportProgress(f.ctx, ticketrail.Progress{Note: "page 6"}))
	f.ok(first.ReportProgress(f.ctx, ticketrail.Progress{Fraction: 0.5}))
	f.fails(first.ReportProgress(f.ctx, ticketrail.Progress{Fraction: 50}), ticketrail.ErrInvalid, "fraction")
	f.equal(f.is(ticketrail.StatusInFlight)(f.Status(f.ctx, "reports", job)).Progress, half)
	f.ok(first.Nack(f.ctx, ticketrail.WithTraceback(errors.New("no ink"), "top\xff"+strings.Repeat("ä", 1<<20)+"bottom")))

	second := f.receive("reports")
	f.equal([]ticketrail.Progress{first.Progress(), second.Progress()}, []ticketrail.Progress{{}, half})
	f.fails(first.ReportProgress(f.ctx, half), ticketrail.ErrLeaseLost, "has ended")
	f.fails(first.AckWithResult(f.ctx, "late"), ticketrail.ErrLeaseLost, "has ended")
	f.fails(second.AckWithResult(f.ctx, make([]byte, 1<<20+1)), ticketrail.ErrInvalid, "1 MiB")
	again := f.is(ticketrail.StatusInFlight)(f.Status(f.ctx, "reports", job))
	f.equal([]any{again.DeliveryCount, again.Failure, again.Traceback[:3], strings.HasSuffix(again.Traceback, "bottom")}, []any{2, "no ink", "top", true})

	f.ok(second.AckWithResult(f.ctx, map[string]int{"pages": 12}))
	done := f.is(ticketrail.StatusDone)(f.Wait(f.ctx, "reports", ticketrail.ByDeduplicationID("shop 7")))
	var report struct{ Pages int }
	f.ok(done.JSON(&report))
	f.equal([]any{report.Pages, fmt.Sprintf("%#v", done)}, []any{12, fmt.Sprint("message ", second.ID(), " is done")})
	_, err = f.Status(f.ctx, "reports", ticketrail.MessageRef{})
	f.fails(err, ticketrail.ErrInvalid, "ByID")
	_, err = f.Wait(f.ctx, "reprts", job)
	f.fails(err, ticketrail.ErrNotFound, "did you mean `reports`")
}

type panicsInJSON struct{}

func (panicsInJSON) MarshalJSON() ([]byte, error) { panic("no JSON") }

func TestAWorkerStoresWhatItCanAndAcknowledgesAll(t *testing.T) {
	f := newFixture(t)
	f.queue("reports", keeping)
	f.queue("mails", plain)
	values := map[string]any{
		"text": "tea", "bytes": []byte{0xff}, "json": []int{1}, "nil": nil, "largest": make([]byte, 1<<20),
		"channel": make(chan int), "panic": panicsInJSON{}, "large": make([]byte, 1<<20+1),
	}
	answer := func(_ context.Context, job *ticketrail.Delivery) (any, error) { return values[job.Text()], nil }
	f.start(f.Cluster, ticketrail.Consumer{Queue: "reports", ResultHandler: answer}, ticketrail.Consumer{Queue: "mails", ResultHandler: answer})
	stored := map[string][2]string{
		"text": {"tea", "text/plain; charset=utf-8"}, "bytes": {"\xff", "application/octet-stream"}, "json": {"[1]", "application/json"},
		"largest": {strings.Repeat("\x00", 1<<20), "application/octet-stream"},
	}
	for name := range values {
		done := f.is(ticketrail.StatusDone)(f.Wait(f.ctx, "reports", f.job("reports", name)))
		if [2]string{done.Text(), done.ContentType} != stored[name] {
			t.Errorf("%s: got %.20q as %q; the log has %q", name, done.Text(), done.ContentType, f.log.all())
		}
		if isDropped := name == "channel" || name == "panic" || name == "large"; isDropped != (done.ResultDropped != "") {
			t.Errorf("%s: dropped because of %q", name, done.ResultDropped)
		}
	}
	f.is(ticketrail.StatusGone)(f.Wait(f.ctx, "mails", f.job("mails", "channel")))
	f.equal(f.log.count("is settled without its result"), 3)
}

func TestAResultOverTheQuotaIsLeftOut(t *testing.T) {
	f := newFixture(t)
	room := uint64(1000)
	_, err := pb.NewTopologyServiceClient(f.Conn()).SetQuota(f.ctx, &pb.SetQuotaRequest{MaxBytes: &room})
	f.ok(err)
	f.queue("reports", keeping)
	job, large := f.job("reports", "shop 7"), make([]byte, 2000)
	delivery := f.receive("reports")
	f.fails(delivery.AckWithResult(f.ctx, large), ticketrail.ErrQueueFull, "")
	f.ok(delivery.Nack(f.ctx, ticketrail.WithTraceback(errors.New("no ink"), string(large))))
	f.start(f.Cluster, ticketrail.Consumer{Queue: "reports", ResultHandler: func(context.Context, *ticketrail.Delivery) (any, error) { return large, nil }})
	done := f.is(ticketrail.StatusDone)(f.Wait(f.ctx, "reports", job))
	f.equal([]any{done.Text(), strings.Contains(done.ResultDropped, "quota")}, []any{"", true})
	f.equal([]int{f.log.count("without its traceback"), f.log.count("without its result")}, []int{1, 1})
}

func TestAPanicLeavesItsStack(t *testing.T) {
	f := newFixture(t)
	f.queue("dead", plain)
	f.queue("reports", ticketrail.QueueSettings{KeepResults: time.Hour, MaxDeliveries: 2, DeadLetter: "dead"})
	f.start(f.Cluster, ticketrail.Consumer{Queue: "reports", Handler: func(context.Context, *ticketrail.Delivery) error { panic("no ink") }})
	dead := f.is(ticketrail.StatusDead)(f.Wait(f.ctx, "reports", f.job("reports", "shop 7")))
	f.equal([]any{dead.Queue, strings.Contains(dead.Traceback, "TestAPanicLeavesItsStack")}, []any{"dead", true})
	f.logs("try 2 of 2, now a dead letter in `dead`")
}

func TestACancelEndsARunningHandlerAndBeginsNoOther(t *testing.T) {
	f := newFixture(t)
	f.queue("reports", keeping)
	running, held, next, waiting := f.job("reports", "slow"), f.job("reports", "held"), f.job("reports", "next"), f.job("reports", "waiting")
	f.is(ticketrail.StatusCancelled)(f.Cancel(f.ctx, "reports", waiting))
	var seen lines
	f.start(f.Cluster, ticketrail.Consumer{Queue: "reports", Prefetch: 3, Handler: func(ctx context.Context, job *ticketrail.Delivery) error {
		if seen.Printf("%s", job.Text()); job.Text() == "slow" {
			<-ctx.Done()
			seen.Printf("cancelled: %v", job.CancelRequested())
		}
		return ctx.Err()
	}})
	f.until("the first handler", func() bool { return seen.count("slow") == 1 })
	for _, job := range []ticketrail.MessageRef{held, running} {
		f.equal(f.is(ticketrail.StatusInFlight)(f.Cancel(f.ctx, "reports", job)).CancelRequested, true)
		f.is(ticketrail.StatusCancelled)(f.Wait(f.ctx, "reports", job))
	}
	f.is(ticketrail.StatusDone)(f.Wait(f.ctx, "reports", next))
	f.is(ticketrail.StatusDone)(f.Cancel(f.ctx, "reports", next))
	f.equal(seen.all(), []string{"slow", "cancelled: true", "next"})
	f.logs("is cancelled (try 1)")

	f.queue("mails", plain)
	f.job("mails", "ann")
	mail := f.receive("mails")
	f.is(ticketrail.StatusInFlight)(f.Cancel(f.ctx, "mails", ticketrail.ByDeduplicationID("ann")))
	f.fails(mail.ReportProgress(f.ctx, ticketrail.Progress{}), ticketrail.ErrCancelled, "`mails`")
	f.fails(mail.AckWithResult(f.ctx, "sent"), ticketrail.ErrInvalid, "KeepResults")
}

func TestHandlersRunAheadOfTheirResultsAndAWaitOutlastsAnOutage(t *testing.T) {
	f := newFixture(t)
	f.queue("reports", keeping)
	jobs := map[string]ticketrail.MessageRef{}
	for _, body := range append([]string{"slow"}, numbers(20)...) {
		jobs[body] = f.job("reports", body)
	}
	way, work := f.link(), newHolder()
	far := f.connect(way.address)
	echo := func(ctx context.Context, job *ticketrail.Delivery) (any, error) {
		return job.Text(), work.handle(ctx, job)
	}
	worker := f.start(far, ticketrail.Consumer{Queue: "reports", Prefetch: len(jobs), ResultHandler: echo})
	f.until("the first handler", func() bool { return work.begun.count("slow") == 1 })
	waited := make(chan string, 1)
	go func() {
		status, err := far.Wait(f.ctx, "reports", jobs["19"])
		waited <- fmt.Sprint(status.Text(), " ", err)
	}()

	way.mute()
	close(work.letGo)
	f.until("all handlers, without an answer", func() bool { return len(work.begun.all()) == len(jobs) })
	way.cut(false)
	f.ok(worker.Stop(f.ctx))
	for body, job := range jobs {
		f.equal(f.is(ticketrail.StatusDone)(f.Status(f.ctx, "reports", job)).Text(), body)
	}
	f.equal([]any{<-waited, len(work.begun.all())}, []any{"19 <nil>", len(jobs)})
}

func TestResultsKeepTheOrderOfAKey(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", keeping)
	orders := messages(numbers(20)...)
	for index := range orders {
		orders[index].GroupKey = "ann"
	}
	_, err := f.PublishBatch(f.ctx, "orders", orders)
	f.ok(err)
	var done lines
	f.start(f.Cluster, ticketrail.Consumer{Queue: "orders", KeyPrefetch: 10, ResultHandler: func(ctx context.Context, order *ticketrail.Delivery) (any, error) {
		if order.Text() == "7" && order.DeliveryCount() == 1 {
			panic("once")
		}
		stats, err := f.Stats(ctx, "orders")
		done.Printf("%d", stats.GetAcknowledged())
		return []any{nil, "paid"}[order.Offset()%2], err
	}})
	f.acknowledged("orders", len(orders))
	f.equal(done.all(), numbers(len(orders)))
}

// olderNode has none of the newer services.
type olderNode struct {
	pb.UnimplementedClusterServiceServer
}

func (olderNode) GetCluster(context.Context, *pb.GetClusterRequest) (*pb.GetClusterResponse, error) {
	return &pb.GetClusterResponse{StateMachineVersion: 3}, nil
}

func TestAnOlderClusterAsksForItsUpgrade(t *testing.T) {
	f := newFixture(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	f.ok(err)
	node := grpc.NewServer()
	pb.RegisterClusterServiceServer(node, olderNode{})
	go func() { _ = node.Serve(listener) }()
	defer node.Stop()
	older := f.connect(listener.Addr().String())
	_, err = older.Wait(f.ctx, "reports", ticketrail.ByID(1))
	refusals := map[string]error{"statuses": err, "KeepResults": older.CreateQueue(f.ctx, "reports", keeping), "schedules": older.PauseSchedule(f.ctx, "nightly")}
	for feature, err := range refusals {
		if text := fmt.Sprint(err); !strings.Contains(text, feature) || !strings.Contains(text, "upgraded to release 0.4.0") {
			t.Errorf("%s: %v", feature, err)
		}
	}
}
