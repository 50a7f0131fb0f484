package ticketrail_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"ticketrail.example/ticketrail"
)

func (f *fixture) publishWithKey(queue, key string, bodies ...string) {
	f.Helper()
	all := messages(bodies...)
	for index := range all {
		all[index].GroupKey = key
	}
	_, err := f.PublishBatch(f.ctx, queue, all)
	f.ok(err)
}

func TestAKeyKeepsItsOrderInManyHandlersThroughFailures(t *testing.T) {
	f := newFixture(t)
	f.queue("jobs", ticketrail.QueueSettings{Backoff: ticketrail.NoBackoff})
	done := map[string]*lines{"ann": {}, "ben": {}, "eva": {}}
	for key := range done {
		f.publishWithKey("jobs", key, numbers(30)...)
	}
	f.start(f.Cluster, ticketrail.Consumer{Queue: "jobs", Concurrency: 4, KeyPrefetch: 8, Handler: func(_ context.Context, job *ticketrail.Delivery) error {
		if job.Offset()%7 == 0 && job.DeliveryCount() == 1 {
			return errors.New("once")
		}
		done[job.GroupKey()].Printf("%s", job.Text())
		return nil
	}})
	f.acknowledged("jobs", 90)
	for _, ofKey := range done {
		f.equal(ofKey.all(), numbers(30))
	}
}

func TestARejectedMessageHoldsItsKey(t *testing.T) {
	f := newFixture(t)
	f.queue("jobs", ticketrail.QueueSettings{HoldFailedKeys: true})
	f.publishWithKey("jobs", "ann", "bad", "later", "later")
	f.publishWithKey("jobs", "ben", "good")
	var begun lines
	worker := f.start(f.Cluster, ticketrail.Consumer{Queue: "jobs", KeyPrefetch: 4, Handler: func(_ context.Context, job *ticketrail.Delivery) error {
		if begun.Printf("%s", job.Text()); job.Text() == "bad" {
			return ticketrail.Reject(errors.New("no such customer"))
		}
		return nil
	}})
	f.acknowledged("jobs", 1)
	f.logs("now parked, so its ordering key is blocked")
	f.ok(worker.Stop(f.ctx))
	keys, err := f.Keys(f.ctx, "jobs", ticketrail.KeysOptions{Held: true})
	f.ok(err)
	f.equal([]any{len(keys), keys[0].Key, keys[0].Waiting, begun.count("later")}, []any{1, "ann", uint64(2), 0})
}

func TestAJobIsUniqueUntilItIsDone(t *testing.T) {
	f := newFixture(t)
	f.queue("jobs", ticketrail.QueueSettings{DeduplicateUntilDone: true})
	publish := func() uint64 {
		confirm, err := f.Publish(f.ctx, "jobs", ticketrail.Message{DeduplicationID: "invoice-7"})
		f.ok(err)
		return confirm.MessageID
	}
	first := publish()
	f.equal(publish(), first)
	job := f.receive("jobs")
	f.ok(job.Ack(f.ctx))
	f.equal([]any{job.DeduplicationID(), publish() > first}, []any{"invoice-7", true})
	f.fails(f.CreateStream(f.ctx, "events", ticketrail.Retention{Forever: true, DeduplicationWindow: time.Second}), ticketrail.ErrInvalid, "deduplication_window")
}

func TestATransactionIsWholeOrNamesWhatIsWrong(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", ticketrail.QueueSettings{Lease: time.Hour}, "tea")
	f.queue("bills", ticketrail.QueueSettings{MaxMessages: 1})
	bill := ticketrail.ToQueue("bills", ticketrail.Message{})
	transaction := ticketrail.Transaction{Ack: []*ticketrail.Delivery{f.receive("orders")}, Publish: []ticketrail.Outgoing{bill}, RequestID: "order-7"}
	first, err := f.Transact(f.ctx, transaction)
	f.ok(err)
	again, err := f.Transact(f.ctx, transaction)
	f.ok(err)
	f.equal([]any{again.Duplicate, again.Confirms[0].MessageID}, []any{true, first.Confirms[0].MessageID})

	transaction.RequestID, transaction.Publish = "", []ticketrail.Outgoing{bill, ticketrail.ToQueue("blils", ticketrail.Message{})}
	_, err = f.Transact(f.ctx, transaction)
	f.fails(err, ticketrail.ErrTransactionRefused, "nothing was done")
	var refused *ticketrail.Error
	errors.As(err, &refused)
	f.equal(refused.Settlements[0].Reason, "ALREADY_SETTLED")
	f.fails(refused.Items[0], ticketrail.ErrQueueFull, "bills")
	f.fails(refused.Items[1], ticketrail.ErrUnroutable, "blils")
	f.equal(f.stats("bills").Published, uint64(1))
}

func TestATransformWaitsForRoomAndPublishesEachResultOnce(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain)
	f.publishWithKey("orders", "ann", numbers(5)...)
	f.queue("bills", ticketrail.QueueSettings{MaxMessages: 3})
	var calls atomic.Int32
	worker := f.start(f.Cluster, ticketrail.Consumer{Queue: "orders", Concurrency: 4, KeyPrefetch: 3,
		Transform: func(_ context.Context, order *ticketrail.Delivery) ([]ticketrail.Outgoing, error) {
			bill := []ticketrail.Outgoing{ticketrail.ToQueue("bills", ticketrail.Message{Body: order.Body()})}
			if calls.Add(1) == 2 {
				return bill, errors.New("once")
			}
			return bill, nil
		}})
	f.until("the result that finds no room", func() bool { return calls.Load() >= 5 })
	for number := 0; number < 5; number++ {
		bill := f.receive("bills")
		f.equal(bill.Text(), fmt.Sprint(number))
		f.ok(bill.Ack(f.ctx))
	}
	f.ok(worker.Stop(f.ctx))
	f.logs("failed")
	f.equal([]any{f.stats("orders").Acknowledged, f.stats("bills").Published, f.log.count("failed")}, []any{uint64(5), uint64(5), 1})
}

func TestAFullTargetNeitherFailsATransformNorHoldsUpItsStop(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", ticketrail.QueueSettings{MaxDeliveries: 1}, "a", "a", "b")
	f.queue("bills", ticketrail.QueueSettings{MaxMessages: 1})
	var calls atomic.Int32
	// The stop takes longer than the Timeout.
	worker := f.start(f.connectWithUsualLimits(endpoints(t)), ticketrail.Consumer{Queue: "orders", Timeout: 4 * time.Second,
		Transform: func(_ context.Context, order *ticketrail.Delivery) ([]ticketrail.Outgoing, error) {
			calls.Add(1)
			return []ticketrail.Outgoing{ticketrail.ToQueue("bills", ticketrail.Message{DeduplicationID: order.Text()})}, nil
		}})
	f.until("the result that finds no room", func() bool { return calls.Load() == 3 })
	f.ok(worker.Stop(f.ctx))
	f.equal([]int{f.receive("orders").DeliveryCount(), f.log.count("is released"), f.log.count("it has the DeduplicationID of")}, []int{1, 1, 1})
}
