package ticketrail

import (
	"context"
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	pb "ticketrail.example/ticketrail/v1"
)

// fates tells the log what becomes of the failed messages of a queue, from its settings. It also tells what a group has lost.
type fates struct {
	cluster  *Cluster
	source   source
	settings atomic.Pointer[pb.QueueSettings]
	cut      atomic.Uint64
}

// refresh keeps the old settings if it fails.
func (f *fates) refresh(ctx context.Context, timeout time.Duration) error {
	ctx, end := context.WithTimeout(ctx, timeout)
	defer end()
	if f.source.group != "" {
		group, err := f.cluster.groupOf(ctx, f.source, singleAttempt{})
		if err == nil {
			f.settings.Store(group.GetSettings())
			f.cut.Store(group.GetStats().GetCut())
		}
		return err
	}
	settings, err := f.cluster.settingsOf(ctx, f.source, singleAttempt{})
	if err == nil {
		f.settings.Store(settings)
	}
	return err
}

func (f *fates) follow(ctx context.Context) {
	for told := f.tellCut(0); sleep(ctx, settingsInterval); told = f.tellCut(told) {
		_ = f.refresh(ctx, f.cluster.limits.settings) // the stream reports an outage
	}
}

// tellCut logs the losses beyond those that were told, and returns how many are told now. The first line has all of them, since most happen
// while no worker runs.
func (f *fates) tellCut(told uint64) uint64 {
	cut := f.cut.Load()
	if cut <= told {
		return told
	}
	since := "more"
	if told == 0 {
		since = "since it was created"
	}
	f.cluster.options.Logger.Printf("%s has lost messages, which retention or a purge cut before they were done: %d %s", f.source.title(), cut-told, since)
	return cut
}

// line does not wait for a nack. For a reject it asks the cluster, since the line may be the last trace of the message.
func (f *fates) line(ctx context.Context, delivery *Delivery, end outcome) string {
	reason := oneLine(end.reason)
	if end.kind == nack {
		return fmt.Sprintf("%v failed (%s): %s", delivery, afterFailure(f.settings.Load(), delivery), reason)
	}
	isKnown := f.refresh(ctx, f.cluster.limits.settings) == nil
	switch settings := f.settings.Load(); {
	case !isKnown:
		return fmt.Sprintf("%v is rejected and dropped unless the queue keeps dead letters: %s", delivery, reason)
	case dropsRejected(settings, delivery):
		return fmt.Sprintf("%v is rejected and dropped, since the queue has no dead-letter queue: %s", delivery, reason)
	default:
		return fmt.Sprintf("%v is rejected (try %d, %s): %s", delivery, delivery.DeliveryCount(), givenUp(settings, delivery), reason)
	}
}

func holdsKey(settings *pb.QueueSettings, delivery *Delivery) bool {
	return delivery.GroupKey() != "" && settings.GetOnKeyFailure() == pb.KeyFailurePolicy_KEY_FAILURE_POLICY_HOLD
}

func dropsRejected(settings *pb.QueueSettings, delivery *Delivery) bool {
	return settings.GetDeadLetter() == nil && settings.GetOnReject() != pb.RejectPolicy_REJECT_POLICY_PARK && !holdsKey(settings, delivery)
}

func afterFailure(settings *pb.QueueSettings, delivery *Delivery) string {
	try := delivery.proto.DeliveryCount
	switch limit := settings.GetMaxDeliveries(); {
	case limit == 0:
		return fmt.Sprintf("try %d, %s", try, again(settings.GetRetryBackoff(), try))
	case try < limit:
		return fmt.Sprintf("try %d of %d, %s", try, limit, again(settings.GetRetryBackoff(), try))
	default:
		return fmt.Sprintf("try %d of %d, %s", try, limit, givenUp(settings, delivery))
	}
}

// again names the longest wait. The cluster shortens it by its jitter.
func again(backoff *pb.RetryBackoff, try uint32) string {
	if backoff.GetFirstAtOnce() {
		try--
	}
	base := backoff.GetBase().AsDuration()
	if try == 0 || base == 0 {
		return "again at once"
	}
	wait := math.Min(float64(base)*math.Pow(backoff.GetFactor(), float64(try-1)), float64(backoff.GetMax().AsDuration()))
	return fmt.Sprint("again in ", time.Duration(wait).Round(time.Millisecond))
}

func givenUp(settings *pb.QueueSettings, delivery *Delivery) string {
	switch target := settings.GetDeadLetter(); {
	case holdsKey(settings, delivery):
		return "now parked, so its key is held"
	case target == nil:
		return "now parked"
	case target.Exchange != "":
		return fmt.Sprintf("now a dead letter for the exchange `%s`", target.Exchange)
	default:
		return fmt.Sprintf("now a dead letter in `%s`", target.GetRoutingKey())
	}
}

func oneLine(reason string) string {
	words := strings.FieldsFunc(reason, func(letter rune) bool { return unicode.IsSpace(letter) || unicode.IsControl(letter) })
	return firstSet(strings.Join(words, " "), "no reason was given")
}
