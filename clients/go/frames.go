package ticketrail

import (
	"time"

	pb "ticketrail.example/ticketrail/v1"
)

// lingered stands for a linger that is over. Nothing comes out of it.
var lingered = make(<-chan time.Time)

// read takes one frame from the node.
func (s *session) read(response *pb.ConsumeResponse) {
	now := time.Now()
	s.stream.heardAt = now
	switch frame := response.Frame.(type) {
	case *pb.ConsumeResponse_Opened:
		s.opened(frame.Opened, now)
	case *pb.ConsumeResponse_Deliveries:
		for _, delivery := range frame.Deliveries.Deliveries {
			message := StoredMessage{source: s.source(), proto: delivery}
			s.jobs.take(&Delivery{StoredMessage: message, cluster: s.worker.cluster, isInWorker: true, isTransformed: s.Transform != nil}, now)
		}
	case *pb.ConsumeResponse_Settled:
		s.patience = s.worker.cluster.limits.silence
		s.outputsAnswered(frame.Settled)
		s.excepted(frame.Settled.Exceptions)
		for _, one := range s.stream.answer(frame.Settled.ThroughSettlement) {
			s.jobs.confirm(one)
		}
		s.failures.writeAnswered(frame.Settled.Fates)
		s.jobs.order.answered(frame.Settled.ThroughSettlement)
	case *pb.ConsumeResponse_LeaseLost:
		isLost := isAmong(frame.LeaseLost.DeliveryIds)
		s.lose(isLost)
		if frame.LeaseLost.Revoked {
			s.jobs.revoke(isLost, now)
		}
	case *pb.ConsumeResponse_CancelRequested:
		s.jobs.cancel(isAmong(frame.CancelRequested.DeliveryIds))
	case *pb.ConsumeResponse_Drained:
		s.stream.isDrained = true
	case *pb.ConsumeResponse_GoAway:
		s.streamEnded(unavailable("the node stops"))
	}
}

func isAmong(deliveryIDs []uint64) func(*job) bool {
	named := map[uint64]bool{}
	for _, id := range deliveryIDs {
		named[id] = true
	}
	return func(one *job) bool { return named[one.deliveryID] }
}

func (s *session) opened(opened *pb.ConsumeOpened, now time.Time) {
	s.id, s.stream.isOpen, s.stream.lease = opened.SessionId, true, opened.LeaseDuration.AsDuration()
	s.stream.outputs = outputFrames{areTaken: opened.TakesOutputs, sent: map[uint64]sentOutput{}}
	s.tick.Reset(clamp(s.stream.lease/6, 10*time.Millisecond, retryPause))
	s.outage.ends(now)
	s.jobs.reopen()
	s.jobs.order.reopen(now)
	if !opened.Resumed {
		s.lose(func(*job) bool { return true })
	}
}

// excepted looks at the settlements that had no effect. One that was repeated is no news.
func (s *session) excepted(exceptions []*pb.SettleException) {
	lost := map[string]bool{}
	for _, exception := range exceptions {
		if exception.FirstDeliveryId != 0 {
			continue // an output, whose call has begun
		}
		if exception.Outcome == pb.SettleOutcome_SETTLE_OUTCOME_INVALID {
			s.logger.Printf("a settlement of %s is refused, so its message is delivered again: %s", s.source().title(), exception.Refusal.GetMessage())
		} else if exception.Outcome != pb.SettleOutcome_SETTLE_OUTCOME_ALREADY_SETTLED {
			lost[string(exception.Receipt)] = true
		}
	}
	if len(lost) == 0 {
		return
	}
	var late []*Delivery
	for _, one := range s.jobs.all {
		if lost[string(one.receipt)] && one.outcome != nil && !one.isGivenBack() && !one.delivery.leaseLost.Swap(true) {
			late = append(late, one.delivery)
		}
	}
	if len(late) > 0 {
		s.logger.Printf("the lease of %s ended before its settlement: the work may be done twice", andMore(late))
	}
	s.lose(func(one *job) bool { return lost[string(one.receipt)] })
}

func (s *session) lose(isLost func(*job) bool) {
	if running := s.jobs.lose(isLost); len(running) > 0 {
		s.logger.Printf("the lease of %s ended while its handler runs: the work may be done twice", andMore(running))
	}
}

// flush sends what is due. The credit and the drain go first, so that what is released does not come back to us.
func (s *session) flush() {
	current := s.stream
	if current == nil || !current.isOpen || !current.isWritable || current.isClosed {
		return
	}
	now := time.Now()
	var frames []*pb.ConsumeRequest
	if s.isStopping && !current.isDraining {
		current.isDraining, current.heardAt = true, now
		frames = append(frames, &pb.ConsumeRequest{Frame: &pb.ConsumeRequest_Drain{Drain: &pb.ConsumeDrain{}}})
	}
	if !s.isStopping && current.prefetch != uint32(s.prefetch.current) {
		current.prefetch = uint32(s.prefetch.current)
		frames = append(frames, &pb.ConsumeRequest{Frame: &pb.ConsumeRequest_Credit{Credit: s.prefetch.credit()}})
	}
	if frame := current.nextOutputs(); frame != nil {
		frames = append(frames, frame)
	}
	unasked := s.jobs.order.unasked(s.jobs.waiting)
	if len(unasked) > 0 || s.areResultsDue() {
		s.linger = nil
		frames = append(frames, current.settlements(s.jobs.results())...)
	}
	if now.Sub(current.extendedAt) >= clamp(current.lease/3, 0, extendInterval) {
		current.extendedAt = now
		frames = append(frames, current.settlements(s.jobs.extensions(current.lease), nil)...)
	} else if len(unasked) > 0 {
		var items []*pb.SettleItem
		for _, one := range unasked {
			items = append(items, one.extension(current.lease))
		}
		frames = append(frames, current.settlements(items, nil)...)
	}
	for _, one := range unasked {
		s.jobs.order.asked[one.groupKey] = current.lastFrame()
	}
	if current.isDrained && len(s.jobs.all) == 0 {
		current.isClosed, current.heardAt = true, now
		frames = append(frames, nil)
	}
	if len(frames) > 0 {
		current.isWritable = false
		current.outgoing <- frames
	}
}

// areResultsDue lets results gather for a moment while the handlers have other work, and sends them at once otherwise.
func (s *session) areResultsDue() bool {
	switch unsent := len(s.jobs.unsent); {
	case unsent == 0:
		return false
	case len(s.jobs.waiting) == 0 || unsent >= s.prefetch.current/4 || s.linger == lingered:
		return true
	case s.linger == nil:
		s.linger = time.After(settleLinger)
	}
	return false
}
