package ticketrail

import (
	"bytes"

	pb "ticketrail.example/ticketrail/v1"
)

// outputFrames are the small results and tracebacks of one stream. A frame stands in for the call of output_calls.go, so each job here
// isInCall. Whatever the stream does not confirm gets that call after all, which deals with refusals and lost leases.
type outputFrames struct {
	// The node takes such frames.
	areTaken bool
	unsent   []*job
	// By delivery id, until they are answered.
	sent      map[uint64]sentOutput
	sentBytes int
}

type sentOutput struct {
	job *job
	// The number of its settlement frame.
	frame uint64
}

// takes is false for the reason of a dropped result, which has no place in a frame, and for a delivery of an earlier stream.
func (o *outputFrames) takes(one *job) bool {
	end := one.outcome
	return o.areTaken && one.deliveryID != 0 && end.hasOutput(one.delivery) && end.dropped == "" && end.outputBytes() <= smallOutputBytesMax
}

// remove returns nil if no output of this delivery is in flight.
func (o *outputFrames) remove(deliveryID uint64) *job {
	one := o.sent[deliveryID].job
	if one != nil {
		delete(o.sent, deliveryID)
		o.sentBytes -= one.outcome.outputBytes()
	}
	return one
}

// nextOutputs makes the next frame of outputs. It is nil if none waits, or if too many bytes are in flight.
func (s *stream) nextOutputs() *pb.ConsumeRequest {
	var outputs []*pb.ConsumeOutput
	for o := &s.outputs; len(o.unsent) > 0 && len(outputs) < settleItemsMax && o.sentBytes < outputsInFlightBytes; o.unsent = o.unsent[1:] {
		one, end := o.unsent[0], o.unsent[0].outcome
		one.calledWith = one.receipt
		o.sent[one.deliveryID] = sentOutput{one, s.lastFrame() + 1}
		o.sentBytes += end.outputBytes()
		outputs = append(outputs, &pb.ConsumeOutput{
			Settlement: &pb.SettleRange{FirstDeliveryId: one.deliveryID, Kind: end.kind, FailureReason: end.reason, Delay: duration(end.time)},
			Result:     end.result.GetBody(), ContentType: end.result.GetContentType(), Traceback: end.traceback,
		})
	}
	if len(outputs) == 0 {
		return nil
	}
	s.expectAnswer()
	return &pb.ConsumeRequest{Frame: &pb.ConsumeRequest_Outputs{Outputs: &pb.ConsumeOutputs{Outputs: outputs}}}
}

// outputsAnswered takes what the answer says by delivery id: all other settlements go by receipt. It adds the receipts to those fates.
func (s *session) outputsAnswered(answer *pb.ConsumeSettled) {
	outputs := &s.stream.outputs
	for _, exception := range answer.Exceptions {
		if one := outputs.remove(exception.FirstDeliveryId); one != nil {
			s.beginCall(one)
		}
	}
	for _, fate := range answer.Fates {
		if one := outputs.sent[fate.FirstDeliveryId].job; one != nil {
			fate.Receipt = one.receipt
		}
	}
	for deliveryID, sent := range outputs.sent {
		if sent.frame > answer.ThroughSettlement {
			continue
		}
		one := outputs.remove(deliveryID)
		one.isInCall, one.needsCall = false, false
		s.freeKey(one)
		if bytes.Equal(one.calledWith, one.receipt) {
			s.jobs.confirm(one)
		} else {
			s.jobs.send(one) // the message has come again meanwhile
		}
	}
}

// callForOutputs is for a stream that has ended. A call for an output that was stored already changes nothing.
func (s *session) callForOutputs() {
	for _, sent := range s.stream.outputs.sent {
		s.beginCall(sent.job)
	}
	for _, one := range s.stream.outputs.unsent {
		s.beginCall(one)
	}
}

func (o outcome) outputBytes() int {
	return len(o.result.GetBody()) + len(o.traceback)
}
