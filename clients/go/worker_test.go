package ticketrail_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ticketrail.example/ticketrail"
	pb "ticketrail.example/ticketrail/v1"
)

func TestEachQueueHasItsOwnHandlers(t *testing.T) {
	f := newFixture(t)
	f.queue("films", plain, "slow", "slow", "slow")
	f.queue("mails", plain, numbers(2000)...)
	films, mails := newHolder(), newHolder()
	worker := f.start(f.Cluster,
		ticketrail.Consumer{Queue: "films", Handler: films.handle, Concurrency: 2},
		ticketrail.Consumer{Queue: "mails", Handler: mails.handle, Concurrency: 4})
	f.acknowledged("mails", 2000)
	f.until("two films", func() bool { return films.begun.count("slow") == 2 })
	stats := f.stats("films")
	f.equal([]any{len(mails.begun.all()), stats.Acknowledged, stats.Ready, worker.Running()}, []any{2000, uint64(0), uint64(1), true})
	close(films.letGo)
	f.acknowledged("films", 3)
	f.ok(worker.Stop(f.ctx))
	f.ok(worker.Stop(over()))
	f.equal([]any{worker.Running(), worker.Start(f.ctx) != nil}, []any{false, true})
}

func TestOneHandlerKeepsTheOrderThroughARetry(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain, numbers(100)...)
	var done lines
	f.start(f.Cluster, ticketrail.Consumer{Queue: "orders", Handler: func(_ context.Context, order *ticketrail.Delivery) error {
		if order.Text() == "70" && order.DeliveryCount() == 1 {
			return errors.New("once")
		}
		done.Printf("%s", order.Text())
		return nil
	}})
	f.acknowledged("orders", 100)
	f.equal(done.all(), numbers(100))
}

func TestAFailureIsOneLineAndItsReasonGoesWithIt(t *testing.T) {
	f := newFixture(t)
	f.queue("dead", plain)
	f.queue("orders", ticketrail.QueueSettings{MaxDeliveries: 3, DeadLetter: "dead", Backoff: 20 * time.Millisecond}, "secret")
	f.start(f.Cluster, ticketrail.Consumer{Queue: "orders", Handler: func(context.Context, *ticketrail.Delivery) error {
		return errors.New("the bank\nis away")
	}})
	letter := f.receive("dead")
	f.equal(letter.Proto().Failures.GetReason(), "the bank\nis away")
	f.logs("try 3")
	// The jitter shortens the backoff by up to a quarter.
	for _, fate := range []string{"try 1 of 3, again at once", "try 2 of 3, again in (1[5-9]|20)ms", "try 3 of 3, now a dead letter in `dead`"} {
		line := regexp.MustCompile(fmt.Sprintf("message %d of `orders` failed [(]%s[)]: the bank is away", letter.ID(), fate))
		f.equal(len(line.FindAllString(strings.Join(f.log.all(), "\n"), -1)), 1)
	}
	f.equal([]int{f.log.count("the bank"), f.log.count("secret")}, []int{3, 0})
}

func TestEveryOtherEndOfAHandlerIsAFailure(t *testing.T) {
	f := newFixture(t)
	f.queue("dead", plain)
	hangs := make(chan struct{})
	defer close(hangs)
	var none map[int]int
	for index, one := range []struct {
		reason  string
		timeout time.Duration
		handle  func(context.Context, *ticketrail.Delivery) error
	}{
		{"panic at worker_test.go:", 0, func(context.Context, *ticketrail.Delivery) error { none[1] = 1; return nil }},
		{"ended its goroutine", 0, func(context.Context, *ticketrail.Delivery) error { runtime.Goexit(); return nil }},
		{"still runs after 50ms", 50 * time.Millisecond, func(context.Context, *ticketrail.Delivery) error { <-hangs; return nil }},
		{"ää", 0, func(context.Context, *ticketrail.Delivery) error {
			return errors.New("\xff" + strings.Repeat("ä", 999))
		}},
		{"by its method", 0, func(ctx context.Context, d *ticketrail.Delivery) error {
			return d.Nack(ctx, errors.New("by its method"))
		}},
		{"after Ack", 0, func(ctx context.Context, d *ticketrail.Delivery) error {
			_ = d.Ack(ctx)
			return errors.New("after Ack")
		}},
	} {
		queue := fmt.Sprint("orders-", index)
		f.queue(queue, ticketrail.QueueSettings{MaxDeliveries: 1, DeadLetter: "dead"}, "tea")
		f.start(f.Cluster, ticketrail.Consumer{Queue: queue, Handler: one.handle, Timeout: one.timeout})
		letter := f.receive("dead")
		if reason := letter.Proto().Failures.GetReason(); !strings.Contains(reason, one.reason) {
			t.Errorf("got %q, want %q", reason, one.reason)
		}
		f.ok(letter.Ack(f.ctx))
	}
}

func TestRejectAndNotNowMayBeWrapped(t *testing.T) {
	f := newFixture(t)
	f.queue("drops", plain, "never")
	f.queue("parks", ticketrail.QueueSettings{ParkRejected: true, MaxDeliveries: 1}, "never", "later")
	var tries atomic.Int32
	handle := func(_ context.Context, order *ticketrail.Delivery) error {
		if order.Text() == "never" {
			return fmt.Errorf("paying: %w", ticketrail.Reject(errors.New("no card")))
		} else if tries.Add(1) < 3 {
			return fmt.Errorf("paying: %w", ticketrail.NotNow(time.Millisecond))
		}
		return nil
	}
	f.start(f.Cluster, ticketrail.Consumer{Queue: "drops", Handler: handle}, ticketrail.Consumer{Queue: "parks", Handler: handle})
	f.acknowledged("parks", 1)
	f.until("the rejections", func() bool { return f.stats("drops").Dropped == 1 && f.stats("parks").Parked == 1 })
	f.logs("of `drops` is rejected")
	f.logs("of `parks` is rejected")
	f.equal([]int{f.log.count("of `drops` is rejected and dropped"), f.log.count("paying: no card"), f.log.count("not now")}, []int{1, 2, 0})
}

func TestNoHandlerRunsIfAQueueIsMissing(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain, "tea")
	handle := newHolder().handle
	worker := f.NewWorker(ticketrail.Consumer{Queue: "orders", Handler: handle}, ticketrail.Consumer{Queue: "ordrs", Handler: handle})
	f.fails(worker.Run(f.ctx), ticketrail.ErrNotFound, "did you mean `orders`?")
	f.fails(worker.Wait(), ticketrail.ErrNotFound, "`ordrs`")
	f.equal(f.stats("orders").Granted, uint64(0))
}

func TestADeletedQueueEndsTheWholeWorker(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain, "slow")
	f.queue("mails", plain)
	holder := newHolder()
	worker := f.start(f.Cluster, ticketrail.Consumer{Queue: "orders", Handler: holder.handle}, ticketrail.Consumer{Queue: "mails", Handler: holder.handle})
	f.until("the handler", func() bool { return holder.begun.count("slow") == 1 })
	f.ok(f.DeleteQueue(f.ctx, "orders"))
	f.fails(worker.Wait(), ticketrail.ErrNotFound, "the work on `orders` has ended")
	f.equal([]any{worker.Running(), f.log.count("the work on `orders` has ended")}, []any{false, 1})
}

func TestClosingTheClusterEndsItsWorker(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain)
	worker := f.start(f.Cluster, ticketrail.Consumer{Queue: "orders", Handler: newHolder().handle})
	f.ok(f.Close())
	f.until("the end", func() bool { return worker.Err() != nil })
}

func TestStopReleasesWhatWaitsAndKeepsTheLeaseOfWhatRuns(t *testing.T) {
	f := newFixture(t)
	const lease = 5 * time.Second // it is extended each second, so it outlasts a stall of 3 s
	f.queue("orders", ticketrail.QueueSettings{Lease: lease}, "slow", "waits")
	holder := newHolder()
	worker := f.start(f.Cluster, ticketrail.Consumer{Queue: "orders", Handler: holder.handle, Prefetch: 2})
	f.until("both to be held", func() bool { return holder.begun.count("slow") == 1 && f.stats("orders").InFlight == 2 })
	stopped := make(chan error)
	go func() { stopped <- worker.Stop(f.ctx) }()

	released := f.receive("orders")
	f.equal([]any{released.Text(), released.DeliveryCount(), worker.Running()}, []any{"waits", 1, false})
	f.ok(released.Ack(f.ctx))
	expired, err := f.Receive(f.ctx, "orders", ticketrail.ReceiveOptions{Wait: lease + time.Second/2})
	f.ok(err)
	f.equal(len(expired), 0)
	close(holder.letGo)
	f.ok(<-stopped)
	f.equal(f.stats("orders").Acknowledged, uint64(2))
}

func TestWhatAStopInterruptsIsNotCounted(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", ticketrail.QueueSettings{MaxDeliveries: 1}, "slow")
	holder := newHolder()
	worker := f.start(f.Cluster, ticketrail.Consumer{Queue: "orders", Handler: holder.handle})
	f.until("the handler", func() bool { return holder.begun.count("slow") == 1 })
	f.fails(worker.Stop(over()), context.Canceled, "the work on `orders` was interrupted")
	f.equal([]int{f.receive("orders").DeliveryCount(), f.log.count("failed")}, []int{1, 0})
}

func TestQuickMessagesDoNotStayBehindSlowOnes(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain, append(append(numbers(1000), "slow", "slow"), numbers(20)...)...)
	holder := newHolder()
	f.start(f.Cluster, ticketrail.Consumer{Queue: "orders", Handler: holder.handle, Concurrency: 2})
	f.until("all but the slow ones to be given back", func() bool {
		stats := f.stats("orders")
		return holder.begun.count("slow") == 2 && stats.InFlight == 2 && stats.Ready == 20
	})
	if granted := f.stats("orders").Granted; granted <= 1002 {
		t.Errorf("%d deliveries: the prefetch has not grown", granted)
	}
	f.equal(f.receive("orders").DeliveryCount(), 1)
}

func TestAWorkerWaitsForAClusterThatIsNotThereYet(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain, "tea")
	link := f.link()
	link.cut(true)
	far, consumer := f.connect(link.address), ticketrail.Consumer{Queue: "orders", Handler: newHolder().handle}
	f.fails(far.NewWorker(consumer).Start(over()), context.Canceled, "`orders`")
	f.ok(far.NewWorker(consumer).Run(over()))

	ctx, end := context.WithCancel(f.ctx)
	defer end()
	ended := make(chan error)
	go func() { ended <- far.NewWorker(consumer).Run(ctx) }()
	f.logs("the worker of `orders` waits for the cluster at " + link.address)
	link.mend()
	f.acknowledged("orders", 1)
	end()
	f.ok(<-ended)
	f.equal(f.log.count("the worker of `orders` is connected after"), f.log.count("the worker of `orders` waits"))
}

func TestAJobOutlivesItsSession(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain, "slow")
	link, holder := f.link(), newHolder()
	worker := f.start(f.connect(link.address), ticketrail.Consumer{Queue: "orders", Handler: holder.handle, Concurrency: 2})
	f.until("the handler", func() bool { return holder.begun.count("slow") == 1 })
	link.cut(true)
	f.until("the end of the session", func() bool { return f.stats("orders").InFlight == 0 })
	f.equal(worker.Running(), true)
	link.mend()
	f.logs("ended while its handler runs")
	f.until("the second delivery", func() bool { return f.stats("orders").Granted == 2 })
	// It comes behind that delivery, so the worker has seen both.
	f.publish("orders", "tea")
	f.acknowledged("orders", 1)
	close(holder.letGo)
	f.acknowledged("orders", 2)
	f.equal(holder.begun.count("slow"), 1)
}

func TestAResultOfAnOutageIsSettledAfterIt(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain, "slow")
	link, holder := f.link(), newHolder()
	worker := f.start(f.connectWithUsualLimits(link.address), ticketrail.Consumer{Queue: "orders", Handler: holder.handle})
	f.until("the handler", func() bool { return holder.begun.count("slow") == 1 })
	link.mute()
	f.logs("the node is silent")
	link.cut(true)
	close(holder.letGo)
	link.mend()
	f.ok(worker.Stop(f.ctx))
	f.equal([]any{f.stats("orders").Acknowledged, holder.begun.count("slow")}, []any{uint64(1), 1})
}

func TestEndingALeaseFreesTheMessageAndTheWorkerFromAHungHandler(t *testing.T) {
	t.Parallel()
	for name, consumer := range map[string]ticketrail.Consumer{
		"alone": {}, "beside a free handler": {Concurrency: 2, Timeout: time.Hour}, "with its key": {KeyPrefetch: 2}, "another takes it": {},
	} {
		name, consumer := name, consumer
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.queue("orders", ticketrail.QueueSettings{MaxDeliveries: 1})
			f.publishWithKey("orders", "ann", "first", "second")
			var calls atomic.Int32
			hung := make(chan context.Context, 1)
			consumer.Queue, consumer.Handler = "orders", func(ctx context.Context, _ *ticketrail.Delivery) error {
				if calls.Add(1) == 1 {
					hung <- ctx
					<-f.ctx.Done()
				}
				return ctx.Err()
			}
			worker := f.start(f.Cluster, consumer)
			f.until("the handler", func() bool { return len(hung) == 1 })
			if name == "another takes it" {
				f.start(f.Cluster, consumer)
				f.until("the other worker", func() bool { return f.stats("orders").Consumers == 2 })
			}
			everybody := &pb.EndLeasesRequest{Queue: "orders", Holder: &pb.EndLeasesRequest_Everybody{Everybody: true}}
			_, err := pb.NewQueueAdminServiceClient(f.Conn()).EndLeases(f.ctx, everybody)
			f.ok(err)
			f.acknowledged("orders", 2)
			f.logs("it is cancelled")
			f.ok(worker.Stop(f.ctx))
			f.equal([]any{calls.Load(), (<-hung).Err()}, []any{int32(3), context.Canceled})
		})
	}
}

func TestAHandlerThatSettlesByATransactionRunsToItsEnd(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain, "tea")
	worker := f.start(f.Cluster, ticketrail.Consumer{Queue: "orders", Handler: func(ctx context.Context, order *ticketrail.Delivery) error {
		_, err := f.Transact(ctx, ticketrail.Transaction{Ack: []*ticketrail.Delivery{order}})
		time.Sleep(3 * time.Second) // the work takes longer than the grace of an ended lease
		return err
	}})
	f.acknowledged("orders", 1)
	f.ok(worker.Stop(f.ctx))
	f.equal(f.log.count("it is cancelled"), 0)
}
