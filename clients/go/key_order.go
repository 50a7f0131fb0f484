package ticketrail

import "time"

// keyOrder lets a worker with a KeyPrefetch run the messages of one key one after the other. Without a KeyPrefetch it stays empty.
//
// When a lease ends without an ack, the cluster ends the later leases of its key. Those messages must not begin. Some may still be on their
// way, and look like the new deliveries that follow them. So the key is doubted: its messages wait until the cluster has extended the lease
// of the first one. An extension is sent after the settlement, so it fails for each of the old leases.
type keyOrder struct {
	isKept bool
	// The keys of the jobs that run.
	busy map[string]bool
	// Since when.
	doubted map[string]time.Time
	// Doubted keys, with the number of the frame that extends their first waiting job.
	asked map[string]uint64
}

func newKeyOrder(consumer Consumer) keyOrder {
	return keyOrder{isKept: consumer.KeyPrefetch > 1, busy: map[string]bool{}, doubted: map[string]time.Time{}, asked: map[string]uint64{}}
}

// keyOf is empty for a message that waits for no other.
func (k *keyOrder) keyOf(delivery *Delivery) string {
	if !k.isKept {
		return ""
	}
	return delivery.orderingKey()
}

// begin says whether the job may run now. If so, its key is busy until end.
func (k *keyOrder) begin(one *job) bool {
	if one.groupKey == "" {
		return true
	}
	if k.busy[one.groupKey] || k.isDoubted(one) {
		return false
	}
	k.busy[one.groupKey] = true
	return true
}

func (k *keyOrder) end(one *job, end outcome) {
	delete(k.busy, one.groupKey)
	if end.kind != ack {
		k.doubt(one)
	}
}

func (k *keyOrder) doubt(one *job) {
	if one.groupKey == "" {
		return
	}
	k.doubted[one.groupKey] = time.Now()
	delete(k.asked, one.groupKey)
}

func (k *keyOrder) isDoubted(one *job) bool {
	_, is := k.doubted[one.groupKey]
	return is
}

// unasked are those of the waiting jobs that need an extension now: one for each doubted key.
func (k *keyOrder) unasked(waiting []*job) (found []*job) {
	if len(k.doubted) == len(k.asked) {
		return nil
	}
	isFound := map[string]bool{}
	for _, one := range waiting {
		if k.isDoubted(one) && k.asked[one.groupKey] == 0 && !isFound[one.groupKey] {
			isFound[one.groupKey] = true
			found = append(found, one)
		}
	}
	return found
}

// answered is for the frames up to this one. The jobs that they name as lost were doubted before, and are no longer asked for.
func (k *keyOrder) answered(through uint64) {
	for key, frame := range k.asked {
		if frame <= through {
			delete(k.asked, key)
			delete(k.doubted, key)
		}
	}
}

// forgetOldDoubts is for keys that have gone on at another consumer, or have no more messages.
func (k *keyOrder) forgetOldDoubts(waiting []*job, now time.Time) {
	for _, one := range waiting {
		if k.isDoubted(one) {
			k.doubted[one.groupKey] = now
		}
	}
	for key, since := range k.doubted {
		if now.Sub(since) > keyDoubtedMax {
			delete(k.asked, key)
			delete(k.doubted, key)
		}
	}
}

// reopen is for a new stream, on which the settlements may come only now.
func (k *keyOrder) reopen(now time.Time) {
	k.asked = map[string]uint64{}
	for key := range k.doubted {
		k.doubted[key] = now
	}
}
