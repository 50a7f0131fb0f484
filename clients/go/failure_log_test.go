package ticketrail

import (
	"log"
	"strings"
	"testing"
	"time"

	pb "ticketrail.example/ticketrail/v1"
)

func TestAFailureIsLoggedOnceWithOrWithoutAnAnswer(t *testing.T) {
	var written strings.Builder
	failures := failureLog{logger: log.New(&written, "", 0)}
	fail := func(reason string, age time.Duration) *job {
		delivery := &Delivery{StoredMessage: StoredMessage{proto: &pb.Delivery{DeliveryCount: 2}}}
		one := &job{delivery: delivery, receipt: []byte(reason), outcome: &outcome{kind: nack, reason: reason}}
		failures.waiting = append(failures.waiting, failedJob{one, time.Now().Add(-age)})
		return one
	}
	expect := func(end string) {
		t.Helper()
		if got := written.String(); strings.Count(got, "\n") != 1 || !strings.HasSuffix(got, end+"\n") {
			t.Errorf("got %q, want one line that ends with %q", got, end)
		}
		written.Reset()
	}
	late, older, newer := fail("late", 2*time.Hour), fail("older node", 0), fail("newer node", 0)
	fail("stop", 0)

	failures.writeOlderThan(time.Hour)
	expect("(try 2): late")
	older.isAnswered = true
	failures.writeAnswered(nil)
	expect("(try 2): older node")
	parked := &pb.Fate{Kind: pb.FateKind_FATE_KIND_PARKED, MaxDeliveries: 2}
	failures.writeAnswered([]*pb.DeliveryFate{{Receipt: late.receipt, Fate: parked}, {Receipt: newer.receipt, Fate: parked}})
	expect("(try 2 of 2, now parked): newer node")
	failures.writeOlderThan(0)
	expect("(try 2): stop")
}
