package ticketrail

import "sync/atomic"

// Delivery is a message that is leased to this program, by [Cluster.Receive] or by a [Worker].
type Delivery struct {
	StoredMessage
	cluster *Cluster
	// A worker settles it when its handler returns. Until then, chosen keeps what the handler asked for by a method.
	isInWorker bool
	chosen     atomic.Pointer[outcome]
	leaseLost  atomic.Bool
}

// Group is the consumer group that got it. It is empty for a work queue.
func (d *Delivery) Group() string { return d.group }

// DeliveryCount is 1 at the first try. Released deliveries do not count.
func (d *Delivery) DeliveryCount() int { return int(d.proto.DeliveryCount) }

// LeaseLost reports whether another consumer may have the message by now. The handler may continue, or stop.
func (d *Delivery) LeaseLost() bool { return d.leaseLost.Load() }
