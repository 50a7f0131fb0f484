package ticketrail

import "sync/atomic"

// Delivery is a message that is leased to this program, by [Cluster.Receive] or by a [Worker].
type Delivery struct {
	StoredMessage
	cluster *Cluster
	// A worker settles it when its handler returns. Until then, chosen keeps what the handler asked for by a method.
	isInWorker bool
	chosen     atomic.Pointer[outcome]
	// The worker acknowledges it in a transaction.
	isTransformed bool
	leaseLost     atomic.Bool
	isCancelled   atomic.Bool
	// Nil unless the message was delivered to its worker again while the handler ran.
	newerReceipt atomic.Pointer[[]byte]
}

// Group is the consumer group that got it. It is empty for a work queue.
func (d *Delivery) Group() string { return d.group }

// DeliveryCount is 1 at the first try. Released deliveries do not count.
func (d *Delivery) DeliveryCount() int { return int(d.proto.DeliveryCount) }

// LeaseLost reports whether another consumer may have the message by now. The handler may continue, or stop.
func (d *Delivery) LeaseLost() bool { return d.leaseLost.Load() }

// CancelRequested reports whether somebody has cancelled the message, which tells this end of a handler's context from the others. Return
// any error then: the message is not retried. Without a worker, only ReportProgress finds it out.
func (d *Delivery) CancelRequested() bool { return d.proto.CancelRequested || d.isCancelled.Load() }

func (d *Delivery) receipt() []byte {
	if newer := d.newerReceipt.Load(); newer != nil {
		return *newer
	}
	return d.proto.Receipt
}
