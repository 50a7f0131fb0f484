package ticketrail

import (
	"fmt"
	"strings"
	"time"
	"unicode"

	pb "ticketrail.example/ticketrail/v1"
)

// failureLog writes one line for each nack and reject. The line waits for the cluster's answer, which has the message's fate.
type failureLog struct {
	logger  Logger
	waiting []failedJob
}

type failedJob struct {
	*job
	failedAt time.Time
}

// writeAnswered writes the lines of the jobs that have one of these fates, or were answered without one.
func (f *failureLog) writeAnswered(fates []*pb.DeliveryFate) {
	byReceipt := map[string]*pb.Fate{}
	for _, one := range fates {
		byReceipt[string(one.Receipt)] = one.Fate
	}
	var kept []failedJob
	for _, one := range f.waiting {
		if fate := byReceipt[string(one.receipt)]; fate != nil || one.isAnswered {
			f.write(one.job, fate)
		} else {
			kept = append(kept, one)
		}
	}
	f.waiting = kept
}

// writeOlderThan writes the lines that have waited this long, without their fates.
func (f *failureLog) writeOlderThan(age time.Duration) {
	for ; len(f.waiting) > 0 && time.Since(f.waiting[0].failedAt) >= age; f.waiting = f.waiting[1:] {
		f.write(f.waiting[0].job, nil)
	}
}

func (f *failureLog) write(one *job, fate *pb.Fate) {
	try, reason := one.delivery.DeliveryCount(), oneLine(one.outcome.reason)
	switch limit := fate.GetMaxDeliveries(); {
	case fate.GetKind() == pb.FateKind_FATE_KIND_CANCELLED:
		f.logger.Printf("%v is cancelled (try %d): %s", one.delivery, try, reason)
	case fate.GetKind() == pb.FateKind_FATE_KIND_DROPPED && one.outcome.kind == reject:
		f.logger.Printf("%v is rejected and dropped, since the queue has no dead-letter queue: %s", one.delivery, reason)
	case one.outcome.kind == reject:
		f.logger.Printf("%v is rejected (try %d%s): %s", one.delivery, try, fateClause(fate), reason)
	case limit == 0:
		f.logger.Printf("%v failed (try %d%s): %s", one.delivery, try, fateClause(fate), reason)
	default:
		f.logger.Printf("%v failed (try %d of %d%s): %s", one.delivery, try, limit, fateClause(fate), reason)
	}
}

// fateClause is empty if the fate is unknown.
func fateClause(fate *pb.Fate) string {
	switch fate.GetKind() {
	case pb.FateKind_FATE_KIND_RETRIED:
		if delay := fate.RetryDelay.AsDuration(); delay > 0 {
			return fmt.Sprint(", again in ", delay)
		}
		return ", again at once"
	case pb.FateKind_FATE_KIND_DEAD_LETTERED:
		return fmt.Sprintf(", now a dead letter in `%s`", fate.DeadLetterTarget)
	case pb.FateKind_FATE_KIND_FORWARDED:
		return fmt.Sprintf(", now a dead letter for the exchange `%s`", fate.DeadLetterTarget)
	case pb.FateKind_FATE_KIND_PARKED:
		return ", now parked"
	case pb.FateKind_FATE_KIND_HELD:
		return ", now parked, so its ordering key is blocked"
	case pb.FateKind_FATE_KIND_DROPPED:
		return ", now dropped"
	case pb.FateKind_FATE_KIND_CUT:
		return ", now gone, since the stream has deleted it"
	}
	return ""
}

func oneLine(reason string) string {
	words := strings.FieldsFunc(reason, func(letter rune) bool { return unicode.IsSpace(letter) || unicode.IsControl(letter) })
	return firstSet(strings.Join(words, " "), "no reason was given")
}
