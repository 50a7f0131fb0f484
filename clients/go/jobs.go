package ticketrail

import (
	"bytes"
	"sync/atomic"
	"time"

	pb "ticketrail.example/ticketrail/v1"
)

// job is a message from its delivery until the cluster has confirmed its settlement.
type job struct {
	delivery  *Delivery
	key       jobKey
	arrivedAt time.Time
	// See keyOrder.keyOf.
	groupKey string
	// Of its newest delivery. The id is 0 if that came on an earlier stream.
	receipt    []byte
	deliveryID uint64
	isBegun    bool
	slot       slot
	// Whoever sets it hands the result to the session: the handler's goroutine, or the session when it abandons that.
	hasResult atomic.Bool
	// Nil until its handler has ended, or it is given back.
	outcome *outcome
	// Its outcome is in jobs.unsent.
	isUnsent bool
	// The cluster has answered its settlement.
	isAnswered bool
	// See output_calls.go and output_frames.go. A job that holds its ordering key lets the next message of that begin when its call has ended.
	needsCall, isInCall, holdsKey bool
	calledWith                    []byte
}

// jobKey is Key within one queue.
type jobKey struct {
	offset, messageID uint64
	publishedAt       int64
}

// jobs are the messages that a session holds. A message that is delivered again meanwhile is not worked on twice.
type jobs struct {
	all map[jobKey]*job
	// For a handler, in the order of their delivery.
	waiting []*job
	// With an outcome that the present stream was not given.
	unsent []*job
	// With an outcome whose call is to begin.
	uncalled []*job
	order    keyOrder
	// Running jobs whose leases an operator has ended, and since when.
	revoked map[*job]time.Time
}

// take adds a delivery, unless its message is here already: then only its receipt is new. What was given back comes for its next try,
// perhaps before the answer to that. A replay is handled again, too: whoever moved the group may have deleted the earlier result.
func (j *jobs) take(delivery *Delivery, now time.Time) {
	sent := delivery.proto
	key := jobKey{sent.Offset, sent.MessageId, sent.PublishedAt.AsTime().UnixMilli()}
	known := j.all[key]
	if known != nil && known.isReplayedBy(delivery) {
		known.delivery.leaseLost.Store(true)
		known = nil
	}
	if known == nil || known.isGivenBack() && !(sent.RedeliveredToSession && bytes.Equal(sent.Receipt, known.receipt)) {
		known = &job{delivery: delivery, key: key, arrivedAt: now, groupKey: j.order.keyOf(delivery)}
		j.all[key], j.waiting = known, append(j.waiting, known)
	} else {
		known.delivery.newerReceipt.Store(&sent.Receipt)
	}
	known.receipt, known.deliveryID = sent.Receipt, sent.DeliveryId
	known.delivery.leaseLost.Store(false)
	j.send(known)
	if sent.CancelRequested {
		j.cancel(func(one *job) bool { return one == known })
	}
}

// next is the job for a free handler, or nil.
func (j *jobs) next() *job {
	for index, one := range j.waiting {
		if j.order.begin(one) {
			copy(j.waiting[1:], j.waiting[:index])
			j.waiting[0], j.waiting = nil, j.waiting[1:]
			one.isBegun = true
			return one
		}
	}
	return nil
}

// end gives a job its outcome, unless it has one.
func (j *jobs) end(one *job, end outcome) {
	if one.outcome == nil {
		one.outcome = &end
		j.send(one)
	}
}

func (j *jobs) send(one *job) {
	switch {
	case one.outcome == nil || one.isInCall:
	case one.isCallDue():
		one.isInCall, j.uncalled = true, append(j.uncalled, one)
	case !one.isUnsent:
		one.isUnsent, j.unsent = true, append(j.unsent, one)
	}
}

// cancel ends the contexts of running handlers. A job that waits is not begun: its nack deletes the message.
func (j *jobs) cancel(isCancelled func(*job) bool) {
	for _, one := range j.all {
		if one.isBegun && one.outcome == nil && isCancelled(one) {
			one.delivery.isCancelled.Store(true)
			one.slot.cancel(ErrCancelled)
		}
	}
	var kept []*job
	for _, one := range j.waiting {
		if isCancelled(one) {
			j.end(one, failed(nack, ErrCancelled))
			j.order.doubt(one)
		} else {
			kept = append(kept, one)
		}
	}
	j.waiting = kept
}

func (j *jobs) releaseWaiting() {
	for _, one := range j.waiting {
		j.end(one, outcome{kind: release})
	}
	j.waiting = nil
}

// results takes what is unsent.
func (j *jobs) results() (items []*pb.SettleItem, sent []*job) {
	sent = j.unsent[:0]
	for _, one := range j.unsent {
		if one.isUnsent = false; !one.isInCall {
			items, sent = append(items, one.outcome.item(one.receipt)), append(sent, one)
		}
	}
	j.unsent = nil
	return items, sent
}

func (j *jobs) extensions(lease time.Duration) (items []*pb.SettleItem) {
	for _, one := range j.all {
		if (one.outcome == nil || one.isInCall) && !one.delivery.LeaseLost() {
			items = append(items, one.extension(lease))
		}
	}
	return items
}

// confirm forgets a job, unless the message has come again since.
func (j *jobs) confirm(one *job) {
	one.isAnswered = true
	if j.all[one.key] == one && !one.isUnsent && !one.isInCall {
		delete(j.all, one.key)
	}
}

// revoke takes note of running handlers whose leases an operator has ended.
func (j *jobs) revoke(isRevoked func(*job) bool, now time.Time) {
	for _, one := range j.all {
		if one.isBegun && one.outcome == nil && isRevoked(one) && j.revoked[one].IsZero() {
			j.revoked[one] = now
		}
	}
}

// lose takes note of leases that have ended. What waits is forgotten. It returns the deliveries whose handlers continue.
func (j *jobs) lose(isLost func(*job) bool) (running []*Delivery) {
	for _, one := range j.all {
		if !isLost(one) {
			continue
		}
		j.order.doubt(one) // the later leases of its key may be named in the next frame
		if one.isBegun && one.outcome == nil && !one.delivery.leaseLost.Swap(true) {
			running = append(running, one.delivery)
		}
	}
	var kept []*job
	for _, one := range j.waiting {
		if isLost(one) {
			delete(j.all, one.key)
		} else {
			kept = append(kept, one)
		}
	}
	j.waiting = kept
	return running
}

// reopen is for a new stream. What waits is forgotten: it is sent again if it is still ours. Every unconfirmed outcome is sent again.
func (j *jobs) reopen() {
	j.lose(func(one *job) bool { return !one.isBegun })
	for _, one := range j.all {
		one.deliveryID = 0
		j.send(one)
	}
}

// isReplayedBy says whether a seek has brought the message again. After a lease that merely ended, its count would be higher.
func (j *job) isReplayedBy(again *Delivery) bool {
	return again.group != "" && j.isBegun && !bytes.Equal(again.proto.Receipt, j.receipt) && again.DeliveryCount() <= j.delivery.DeliveryCount()
}

func (j *job) extension(lease time.Duration) *pb.SettleItem {
	return outcome{kind: extend, time: lease}.item(j.receipt)
}

func (j *job) isGivenBack() bool {
	return j.outcome != nil && (j.outcome.kind == nack || j.outcome.kind == release)
}
