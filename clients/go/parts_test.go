package ticketrail

import (
	"bytes"
	"context"
	"errors"
	"log"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "ticketrail.example/ticketrail/v1"
)

func TestThePrefetchFollowsTheWork(t *testing.T) {
	for _, one := range []struct {
		consumer Consumer
		took     time.Duration
		want     int
	}{
		{Consumer{Concurrency: 4}, 0, prefetchGrownMax},
		{Consumer{Concurrency: 4}, 2900 * time.Microsecond, 40},
		{Consumer{Concurrency: 4}, 20 * time.Millisecond, 4},
		{Consumer{Concurrency: 2000}, 0, 2000},
		{Consumer{Concurrency: 1}, 0, 1},
		{Consumer{Concurrency: 4, Prefetch: 9}, 0, 9},
	} {
		p := newPrefetch(one.consumer)
		first := p.current
		after := func(took time.Duration) int {
			for range [5000]int{} {
				p.observe(took)
			}
			return p.current
		}
		if quick, slow := after(one.took), after(time.Second); quick != one.want || slow != first {
			t.Errorf("%+v: got %d, and %d when the work became slow", one, quick, slow)
		}
	}
}

func TestAMessageThatComesAgainIsBegunOnlyForANewTry(t *testing.T) {
	for _, one := range []struct {
		ended         pb.SettleKind
		again         *pb.Delivery
		waits, unsent int
	}{
		{0, &pb.Delivery{Receipt: []byte("new")}, 0, 0},
		{ack, &pb.Delivery{Receipt: []byte("new")}, 0, 1},
		{nack, &pb.Delivery{Receipt: []byte("old"), RedeliveredToSession: true}, 0, 1},
		{nack, &pb.Delivery{Receipt: []byte("new"), RedeliveredToSession: true}, 1, 0},
		{release, &pb.Delivery{Receipt: []byte("new")}, 1, 0},
		// Another letter of the same event.
		{ack, &pb.Delivery{Receipt: []byte("new"), Offset: 1}, 1, 0},
	} {
		held := jobs{all: map[jobKey]*job{}}
		held.take(&Delivery{StoredMessage: StoredMessage{proto: &pb.Delivery{Receipt: []byte("old")}}}, time.Now())
		if first := held.next(); one.ended != 0 {
			held.end(first, outcome{kind: one.ended})
		}
		_, sent := held.results()
		held.take(&Delivery{StoredMessage: StoredMessage{proto: one.again}}, time.Now())
		for _, answered := range sent {
			held.confirm(answered)
		}
		if len(held.waiting) != one.waits || len(held.unsent) != one.unsent || len(held.all) != 1 {
			t.Errorf("%v, then %v: got %+v", one.ended, one.again, held)
		}
	}
}

func TestOnlyWhatMayPassIsRepeated(t *testing.T) {
	for _, one := range []struct {
		code     codes.Code
		reason   string
		kind     error
		attempts int
	}{
		{codes.ResourceExhausted, "QUEUE_FULL", ErrQueueFull, 3},
		{codes.ResourceExhausted, "OVERLOADED", ErrUnavailable, 3},
		{codes.Unavailable, "NO_LEADER", ErrUnavailable, 3},
		// It is a purge, which may have been done.
		{codes.Unavailable, "OUTCOME_UNKNOWN", ErrUnavailable, 1},
		{codes.DeadlineExceeded, "", ErrUnavailable, 1},
		{codes.NotFound, "QUEUE_NOT_FOUND", ErrNotFound, 1},
	} {
		ctx, end := context.WithCancel(context.Background())
		attempts := 0
		node := func(_ context.Context, _ string, _, _ any, _ *grpc.ClientConn, options ...grpc.CallOption) error {
			if attempts++; attempts == 3 {
				end()
			}
			*options[0].(grpc.TrailerCallOption).TrailerAddr = metadata.Pairs("ticketrail-reason", one.reason, "ticketrail-retry-after-ms", "1")
			return status.Error(one.code, "no")
		}
		calls := repeater{options: Options{Logger: log.Default()}}
		err := calls.repeat(ctx, "PurgeQueue", &pb.PurgeQueueRequest{}, nil, nil, node)
		if attempts != one.attempts || !errors.Is(err, one.kind) || errors.Is(err, context.Canceled) != (attempts == 3) {
			t.Errorf("%+v: %v after %d attempts", one, err, attempts)
		}
		end()
	}
}

func TestASeekThatMayBeDoneIsNotRepeated(t *testing.T) {
	attempts := 0
	node := func(context.Context, string, any, any, *grpc.ClientConn, ...grpc.CallOption) error {
		if attempts++; attempts > 1 {
			return nil
		}
		return status.Error(codes.Unavailable, "the connection broke")
	}
	calls := repeater{options: Options{Logger: log.Default()}}
	if err := calls.repeat(context.Background(), "SeekGroup", &pb.SeekGroupRequest{}, nil, nil, node); !errors.Is(err, ErrUnavailable) {
		t.Errorf("%v after %d attempts", err, attempts)
	}
}

func TestAnHourOfOutageIsAFewLines(t *testing.T) {
	var written bytes.Buffer
	o, now := outage{logger: log.New(&written, "", 0), source: source{queue: "orders"}}, time.Now()
	for end := now.Add(time.Hour); now.Before(end); now = now.Add(retryPause) {
		o.continues(errors.New("away"), now)
	}
	o.ends(now)
	o.ends(now)
	text := written.String()
	if lines := strings.Count(text, "\n"); lines != 13 || strings.Count(text, "`orders`") != lines || !strings.HasSuffix(text, "is connected after 1h0m0s\n") {
		t.Error(text)
	}
}

func TestEachLossOfAGroupIsToldOnce(t *testing.T) {
	var written bytes.Buffer
	cuts := cutLog{cluster: &Cluster{options: Options{Logger: log.New(&written, "", 0)}}}
	for _, cut := range []uint64{0, 3, 3, 5, 3, 5} {
		cuts.cut = cut
		cuts.write()
	}
	if text := written.String(); strings.Count(text, "\n") != 2 || !strings.HasSuffix(text, ": 2 more\n") {
		t.Error(text)
	}
}

func TestAFailureIsLoggedWithItsFateOrWithout(t *testing.T) {
	var written bytes.Buffer
	s := newSession(&Worker{cluster: &Cluster{options: Options{Logger: log.New(&written, "", 0)}}}, Consumer{Queue: "orders", Concurrency: 1})
	s.handlers, s.stream = context.Background(), &stream{}
	for id, end := range []outcome{{kind: nack}, {kind: reject}, {kind: nack}} {
		delivery := &pb.Delivery{MessageId: uint64(id), DeliveryCount: 2, Receipt: []byte{byte(id)}}
		s.jobs.take(&Delivery{StoredMessage: StoredMessage{source: s.source(), proto: delivery}}, time.Now())
		one := s.jobs.next()
		one.slot, end.reason = s.takeSlot(), "no gas"
		s.finish(result{job: one, outcome: end})
		s.stream.settlements(s.jobs.results())
	}
	expect := func(lines string) {
		t.Helper()
		if written.String() != lines {
			t.Error(written.String())
		}
		written.Reset()
	}
	retried := &pb.Fate{Kind: pb.FateKind_FATE_KIND_RETRIED, RetryDelay: duration(870 * time.Millisecond), MaxDeliveries: 5}
	answer := &pb.ConsumeSettled{ThroughSettlement: 2, Fates: []*pb.DeliveryFate{{Receipt: []byte{0}, Fate: retried}}}
	s.read(&pb.ConsumeResponse{Frame: &pb.ConsumeResponse_Settled{Settled: answer}})
	s.failures.writeOlderThan(time.Hour)
	expect("message 0 of `orders` failed (try 2 of 5, again in 870ms): no gas\nmessage 1 of `orders` is rejected (try 2): no gas\n")
	s.failures.writeOlderThan(0)
	expect("message 2 of `orders` failed (try 2): no gas\n")
}

func TestTheChannelIsThatOfThePage(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	if serviceConfig != read("../../proto/retry-service-config.json") {
		t.Error("serviceConfig differs from proto/retry-service-config.json")
	}
	options := func(text string) map[string]bool {
		found := map[string]bool{}
		for _, name := range regexp.MustCompile(`grpc\.(With|Max)\w+`).FindAllString(text, -1) {
			if !strings.HasSuffix(name, "Interceptor") {
				found[name] = true
			}
		}
		return found
	}
	_, section, _ := strings.Cut(read("../../proto/README.md"), "## The channel")
	section, _, _ = strings.Cut(section, "\n## ")
	if page, code := options(section), options(read("channel.go")); !reflect.DeepEqual(page, code) {
		t.Errorf("proto/README.md has %v, channel.go has %v", page, code)
	}
}

func TestAFailureOfAKeyExtendsOneLease(t *testing.T) {
	s := newSession(&Worker{cluster: &Cluster{}}, Consumer{Concurrency: 2, KeyPrefetch: 100})
	s.stream = &stream{isOpen: true, isWritable: true, lease: time.Minute, extendedAt: time.Now().Add(time.Hour), outgoing: make(chan []*pb.ConsumeRequest, 1)}
	for offset := uint64(0); offset < 200; offset++ {
		message, _ := Message{GroupKey: []string{"ann", "ben"}[offset%2]}.proto()
		s.jobs.take(&Delivery{StoredMessage: StoredMessage{proto: &pb.Delivery{Offset: offset, Message: message}}}, time.Now())
	}
	s.jobs.order.end(s.jobs.next(), outcome{kind: nack})
	s.flush()
	extended := 0
	for _, frame := range <-s.stream.outgoing {
		extended += len(frame.GetSettlement().GetItems())
	}
	if extended != 1 {
		t.Errorf("%d leases are extended", extended)
	}
}
