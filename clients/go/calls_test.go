package ticketrail_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"ticketrail.example/ticketrail"
	pb "ticketrail.example/ticketrail/v1"
)

var plain ticketrail.QueueSettings

func TestAMessageArrivesAsItWasPublished(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain)
	type city string
	now := time.Now().UTC().Truncate(time.Millisecond)
	confirm, err := f.Publish(f.ctx, "orders", ticketrail.Message{
		JSON: map[string]string{"card": "secret"}, CorrelationID: "7", ReplyTo: "answers",
		Headers: ticketrail.Headers{"city": city("Bern"), "floor": uint8(3), "tip": float32(0.5), "paid": true, "raw": []byte{255}, "at": now},
	})
	f.ok(err)

	got := f.receive("orders")
	var order map[string]string
	f.ok(got.JSON(&order))
	f.equal(order["card"], "secret")
	f.equal(got.Headers(), ticketrail.Headers{"city": "Bern", "floor": int64(3), "tip": 0.5, "paid": true, "raw": []byte{255}, "at": now})
	f.equal([]any{got.ID(), got.ContentType(), got.CorrelationID(), got.ReplyTo(), got.DeliveryCount()}, []any{confirm.MessageID, "application/json", "7", "answers", 1})
	shown := fmt.Sprintf("%v %+v %#v %+v", got, got, got, ticketrail.Message{JSON: order})
	f.equal(strings.Contains(shown, "secret"), false)
}

func TestErrorsOfDecodingQuoteNoBody(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain, `{"Cups": 4242.5}`, `{"At": "4242"}`, "§4242")
	for range [3]int{} {
		var order struct {
			Cups int
			At   time.Time
		}
		err := f.receive("orders").JSON(&order)
		f.equal(strings.HasPrefix(err.Error(), "the body ") && !strings.Contains(err.Error(), "4242"), true)
	}
}

func TestPrioritiesAndTimesTakeEffect(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain)
	_, err := f.PublishBatch(f.ctx, "orders", []ticketrail.Message{
		{Body: []byte("last"), Priority: ticketrail.LowestPriority}, {Body: []byte("usual")}, {Body: []byte("first"), Priority: 9},
		{Delay: time.Hour}, {At: time.Now().Add(time.Hour)},
	})
	f.ok(err)
	f.equal([]string{f.receive("orders").Text(), f.receive("orders").Text(), f.receive("orders").Text()}, []string{"first", "usual", "last"})
	f.equal(f.stats("orders").Delayed, uint64(2))
}

func TestARequestIDStoresManyCallsOnce(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain)
	batch, headers := messages(numbers(250)...), ticketrail.Headers{"a": 1, "b": 2, "c": 3, "d": 4}
	for index := range batch {
		batch[index].Headers = headers
	}
	id := ticketrail.RequestID(strings.Repeat("i", 128))
	for _, isDuplicate := range []bool{false, true} {
		confirms, err := f.PublishBatch(f.ctx, "orders", batch, id)
		f.ok(err)
		f.equal([]any{len(confirms), confirms[0].Duplicate, confirms[249].Duplicate}, []any{250, isDuplicate, isDuplicate})
	}
	f.equal(f.stats("orders").Published, uint64(250))
	_, err := f.Publish(f.ctx, "orders", ticketrail.Message{}, id)
	f.fails(err, ticketrail.ErrReused, "")
}

func TestAPublishWhoseAnswerIsLostIsStoredOnce(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain)
	link := f.link()
	far := f.connect(link.address)
	_, err := far.Stats(f.ctx, "orders")
	f.ok(err)
	link.mute()
	published := make(chan error)
	go func() { _, err := far.Publish(f.ctx, "orders", ticketrail.Message{}); published <- err }()
	f.until("the message", func() bool { return f.stats("orders").Published == 1 })
	link.cut(false)
	f.ok(<-published)
	f.equal(f.stats("orders").Published, uint64(1))
}

func TestLargeMessagesGoInSeveralCalls(t *testing.T) {
	f := newFixture(t)
	large := strings.Repeat("x", 1<<20)
	f.queue("films", plain, large, large, large, large, large)
	holder := newHolder()
	f.start(f.Cluster, ticketrail.Consumer{Queue: "films", Handler: holder.handle, Concurrency: 5})
	f.acknowledged("films", 5)
	f.equal(holder.begun.count(large), 5)
}

func TestAProducerGoesOnWhereItsNameEnded(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain)
	first, err := f.OpenProducer(f.ctx, "list")
	f.ok(err)
	_, err = first.Publish(f.ctx, "orders", 1, messages(numbers(150)...)...)
	f.ok(err)
	second, err := f.OpenProducer(f.ctx, "list")
	f.ok(err)
	f.equal([]uint64{first.LastSequence(), second.LastSequence()}, []uint64{150, 150})

	confirms, err := second.Publish(f.ctx, "orders", 150, messages("149", "new")...)
	f.ok(err)
	f.equal([]any{confirms[0].Duplicate, confirms[1].Duplicate, f.stats("orders").Published}, []any{true, false, uint64(151)})
	_, err = second.Publish(f.ctx, "orders", 151, messages("another")...)
	f.fails(err, ticketrail.ErrReused, "")
	_, err = first.Publish(f.ctx, "orders", 152, messages("late")...)
	f.fails(err, ticketrail.ErrFenced, "")
}

func TestExchangesRouteByKeysAndHeaders(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain)
	f.queue("bern", plain)
	f.ok(f.CreateExchange(f.ctx, "events", ticketrail.ExchangeSettings{Type: ticketrail.TopicExchange}))
	f.ok(f.CreateExchange(f.ctx, "cities", ticketrail.ExchangeSettings{Type: ticketrail.HeadersExchange}))
	f.ok(f.Bind(f.ctx, ticketrail.Binding{Exchange: "events", Queue: "orders", Key: "order.*"}))
	f.ok(f.Bind(f.ctx, ticketrail.Binding{Exchange: "events", ToExchange: "cities", Key: "order.#"}))
	f.ok(f.Bind(f.ctx, ticketrail.Binding{Exchange: "cities", Queue: "bern", Headers: ticketrail.Headers{"city": "Bern", "floor": nil}}))

	confirm, err := f.PublishToExchange(f.ctx, "events", "order.paid", ticketrail.Message{Headers: ticketrail.Headers{"city": "Bern", "floor": 3}})
	f.ok(err)
	got := f.receive("bern")
	f.equal([]any{confirm.Queues, got.Exchange(), got.RoutingKey()}, []any{2, "events", "order.paid"})

	_, err = f.PublishToExchange(f.ctx, "events", "user.left", ticketrail.Message{})
	f.fails(err, ticketrail.ErrUnroutable, "user.left")
	f.equal(errors.Is(err, ticketrail.ErrNotFound), false)
	confirm, err = f.PublishToExchange(f.ctx, "events", "user.left", ticketrail.Message{}, ticketrail.AllowUnroutable())
	f.ok(err)
	f.equal(confirm.Queues, 0)
}

func TestSettingsReachTheQueue(t *testing.T) {
	f := newFixture(t)
	settings := ticketrail.QueueSettings{
		Lease: time.Minute, MaxDeliveries: ticketrail.Unlimited, Backoff: 2 * time.Second, DeadLetter: "dead", MessageTTL: time.Hour,
		MaxMessages: 5, MaxBytes: 6000, Overflow: ticketrail.DropHead, IdleExpiry: 2 * time.Hour, SingleActiveConsumer: true, MessagesPerSecond: 1.5,
		AutoDelete: true, MaxPriority: 9, RabbitMQRules: true, DeliveryDelay: 5 * time.Second, NoIsolation: true,
	}
	f.queue("orders", settings)
	f.queue("orders", settings)
	answer, err := pb.NewTopologyServiceClient(f.Conn()).GetQueue(f.ctx, &pb.GetQueueRequest{Name: "orders"})
	f.ok(err)
	got := answer.Queue.Settings
	f.equal(fmt.Sprintln(
		got.LeaseDuration.Seconds, got.GetMaxDeliveries(), got.RetryBackoff.Base.Seconds, got.RetryBackoff.Max.Seconds, got.RetryBackoff.FirstAtOnce,
		got.DeadLetter.GetRoutingKey(), got.MessageTtl.Seconds, *got.MaxMessages, *got.MaxBytes, got.Overflow, got.IdleExpiry.Seconds,
		got.SingleActiveConsumer, *got.MessagesPerSecond, got.AutoDelete, *got.MaxPriority, got.RabbitmqRules,
		got.DeliveryDelay.Seconds, got.NoIsolation,
	), "60 0 2 60 true dead 3600 5 6000 OVERFLOW_POLICY_DROP_HEAD 7200 true 1.5 true 9 true 5 true\n")
	f.fails(f.CreateQueue(f.ctx, "orders", plain), ticketrail.ErrAlreadyExists, "lease")
	f.ok(f.DeleteQueue(f.ctx, "orders"))
	f.ok(f.DeleteQueue(f.ctx, "orders"))
}

func TestMisspeltNamesAreToldWithTheNearOne(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain)
	_, published := f.Publish(f.ctx, "ordrs", ticketrail.Message{})
	_, received := f.Receive(f.ctx, "ordrs", ticketrail.ReceiveOptions{})
	f.fails(published, ticketrail.ErrNotFound, "`orders`")
	f.fails(received, ticketrail.ErrNotFound, "`orders`")
	var refusal *ticketrail.Error
	f.equal(errors.As(received, &refusal), true)
	f.equal([]any{refusal.Reason, refusal.Metadata["nearest_queue"], status.Code(received)}, []any{"QUEUE_NOT_FOUND", "orders", codes.NotFound})
}

func TestBadArgumentsAreNamed(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain)
	publish := func(message ticketrail.Message, options ...ticketrail.PublishOption) error {
		_, err := f.Publish(f.ctx, "orders", message, options...)
		return err
	}
	work := func(consumer ticketrail.Consumer) error { return f.NewWorker(consumer).Start(f.ctx) }
	_, noQueue := f.Publish(f.ctx, "", ticketrail.Message{})
	_, second := f.PublishBatch(f.ctx, "orders", []ticketrail.Message{{}, {Priority: -2}})
	_, password := ticketrail.Connect(ticketrail.Options{Endpoints: "ann:se,cret@localhost:1"})
	for words, err := range map[string]error{
		"queue or exchange is empty":        noQueue,
		"messages[1]: Priority is -2":       second,
		"no user, password":                 password,
		"RequestID is empty":                publish(ticketrail.Message{}, ticketrail.RequestID("")),
		"either Body or JSON":               publish(ticketrail.Message{Body: []byte("1"), JSON: 1}),
		"JSON cannot be encoded":            publish(ticketrail.Message{JSON: make(chan int)}),
		"`to` is a []string":                publish(ticketrail.Message{Headers: ticketrail.Headers{"to": []string{}}}),
		"`to` is a <nil>":                   publish(ticketrail.Message{Headers: ticketrail.Headers{"to": nil}}),
		"`to` is not UTF-8":                 publish(ticketrail.Message{Headers: ticketrail.Headers{"to": "\xff"}}),
		"`id` does not fit":                 publish(ticketrail.Message{Headers: ticketrail.Headers{"id": uint64(math.MaxUint64)}}),
		"direct, fanout, headers, topic":    f.CreateExchange(f.ctx, "events", ticketrail.ExchangeSettings{Type: "topics"}),
		"either Queue or ToExchange":        f.Bind(f.ctx, ticketrail.Binding{Exchange: "events"}),
		"has no queue":                      f.NewWorker().Start(f.ctx),
		"`orders` has no Handler":           work(ticketrail.Consumer{Queue: "orders"}),
		"Prefetch of `orders` is 2: use 4 ": work(ticketrail.Consumer{Queue: "orders", Handler: newHolder().handle, Concurrency: 4, Prefetch: 2}),
	} {
		f.fails(err, ticketrail.ErrInvalid, words)
	}
	f.equal(strings.Contains(password.Error(), "cret"), false)
	f.equal(f.stats("orders").Published, uint64(0))
}

func TestCallsWaitUntilTheirContextIsOver(t *testing.T) {
	f := newFixture(t)
	f.queue("full", ticketrail.QueueSettings{MaxMessages: 100})
	link := f.link()
	link.cut(true)
	waits := func(cluster *ticketrail.Cluster, line string) (int, error) {
		ctx, end := context.WithCancel(f.ctx)
		defer end()
		go func() {
			for ctx.Err() == nil && f.log.count(line) == 0 {
				time.Sleep(10 * time.Millisecond)
			}
			end()
		}()
		confirms, err := cluster.PublishBatch(ctx, "full", messages(numbers(101)...))
		return len(confirms), err
	}

	stored, err := waits(f.Cluster, "(QUEUE_FULL)")
	f.fails(err, context.Canceled, "")
	f.equal(stored, 100)
	stored, err = waits(f.connect(link.address), "Publish waits for the cluster at "+link.address)
	f.fails(err, context.Canceled, "")
	f.equal(stored, 0)
}

func TestReceivedMessagesAreSettledInEachWay(t *testing.T) {
	f := newFixture(t)
	f.queue("dead", plain)
	f.queue("orders", ticketrail.QueueSettings{DeadLetter: "dead", Backoff: ticketrail.NoBackoff}, "tea")
	first := f.receive("orders")
	f.ok(first.Extend(f.ctx, time.Hour))
	f.ok(first.Release(f.ctx, 0))
	second := f.receive("orders")
	f.fails(first.Ack(f.ctx), ticketrail.ErrLeaseLost, first.String())
	f.ok(second.Nack(f.ctx, nil))
	third := f.receive("orders")
	f.equal([]any{first.LeaseLost(), second.DeliveryCount(), third.DeliveryCount(), third.Key()}, []any{true, 1, 2, first.Key()})
	f.ok(third.SetAside(f.ctx, errors.New("no cups")))

	letter := f.receive("dead")
	f.equal(letter.Proto().Failures.GetReason(), "no cups")
	f.ok(letter.SetAside(f.ctx, errors.New("still none")))
	f.ok(f.receive("dead").Reject(f.ctx, nil))
	f.equal(f.stats("dead").Dropped, uint64(1))
}

func TestAckTakesAnyNumberOfDeliveries(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain, numbers(1001)...)
	f.ok(f.Ack(f.ctx))
	many, err := f.Receive(f.ctx, "orders", ticketrail.ReceiveOptions{MaxMessages: 1000, Lease: time.Hour})
	f.ok(err)
	f.ok(f.Ack(f.ctx, append(many, f.receive("orders"))...))
	f.equal(f.stats("orders").Acknowledged, uint64(1001))
}

func TestAProducerCatchesUpAfterALostAnswer(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain)
	link := f.link()
	producer, err := f.connect(link.address).OpenProducer(f.ctx, "web")
	f.ok(err)
	link.mute()
	ctx, end := context.WithCancel(f.ctx)
	defer end()
	ended := make(chan error)
	go func() { _, err := producer.Publish(ctx, "orders", 1, messages("a", "b")...); ended <- err }()
	f.until("the messages", func() bool { return f.stats("orders").Published == 2 })
	end()
	f.fails(<-ended, context.Canceled, "")
	link.cut(false)

	_, err = producer.Publish(f.ctx, "orders", producer.LastSequence()+1, messages("c")...)
	f.fails(err, ticketrail.ErrReused, "")
	f.equal(producer.LastSequence(), uint64(2))
}
