package ticketrail

import (
	"bytes"

	pb "ticketrail.example/ticketrail/v1"
)

// A job with a result or a traceback is settled by a call, unless a frame stands in for that: see output_frames.go. The calls run beside
// the handlers, and the prefetch bounds their number. After a call the job is settled once more on the stream. That changes nothing in the
// queue, but its answer comes after any repeated delivery of the message, which thus does not run again.

// called is what the goroutine of such a call hands back to its session.
type called struct {
	job     *job
	outcome pb.SettleOutcome
	fate    *pb.Fate
}

// needsCall is also true for each ack that a call for the next message of its ordering key could overtake.
func (s *session) needsCall(one *job, end outcome) bool {
	return end.hasOutput(one.delivery) || one.delivery.KeepsResult() && one.groupKey != "" && end.kind == ack && s.Transform == nil
}

func (s *session) beginCalls() {
	for _, one := range s.jobs.uncalled {
		if s.stream != nil && s.stream.outputs.takes(one) {
			s.stream.outputs.unsent = append(s.stream.outputs.unsent, one)
		} else {
			s.beginCall(one)
		}
	}
	s.jobs.uncalled = nil
}

func (s *session) beginCall(one *job) {
	one.calledWith = one.receipt
	go func(receipt []byte, end outcome) {
		// After an error the stream settles the job, or learns why it cannot.
		outcome, fate, _ := s.worker.cluster.settleAlone(s.alive, one.delivery, receipt, end)
		select {
		case s.called <- called{one, outcome, fate}:
		case <-s.alive.Done():
		}
	}(one.receipt, *one.outcome)
}

func (s *session) finishCall(ended called) {
	one := ended.job
	one.isInCall = false
	// If the lease was lost, the message may come here again, and its new receipt can store the result.
	one.needsCall = ended.outcome == pb.SettleOutcome_SETTLE_OUTCOME_LEASE_LOST && !one.isGivenBack()
	if ended.fate != nil {
		s.failures.writeAnswered([]*pb.DeliveryFate{{Receipt: one.receipt, Fate: ended.fate}})
	}
	s.freeKey(one)
	s.jobs.send(one)
}

func (s *session) freeKey(one *job) {
	if one.holdsKey {
		one.holdsKey = false
		s.jobs.order.end(one, *one.outcome)
	}
}

// isCallDue says whether the job has an output that was not yet sent with its newest receipt.
func (j *job) isCallDue() bool {
	return j.needsCall && !bytes.Equal(j.calledWith, j.receipt)
}
