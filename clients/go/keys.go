package ticketrail

import (
	"context"

	pb "ticketrail.example/ticketrail/v1"
)

// KeysOptions select the ordering keys to list. A zero field has its default.
type KeysOptions struct {
	// Group is the consumer group, if the queue is a stream.
	Group string
	// GroupKey lists only this key, even if nothing waits behind its message.
	GroupKey string
	// Held lists only the keys that a parked message blocks: see HoldFailedKeys in [QueueSettings].
	Held bool
	// ByCount puts the keys with the maximum number of messages first, and not those with the longest wait.
	ByCount bool
	// MaxKeys is 1..1,000; by default 20.
	MaxKeys int
}

// Keys lists the ordering keys that wait. Each reports how many messages are Waiting, Since when, and for which message: its
// Head.
func (c *Cluster) Keys(ctx context.Context, queue string, options KeysOptions) ([]*pb.WaitingKey, error) {
	if options.MaxKeys < 0 || options.MaxKeys > pageItemsMax {
		return nil, invalid("MaxKeys is %d: use 1 to %d", options.MaxKeys, pageItemsMax)
	}
	request := &pb.ListKeysRequest{
		Queue: queue, Group: options.Group, Key: options.GroupKey, HeldOnly: options.Held, MaxKeys: optional(uint32(options.MaxKeys)),
	}
	if options.ByCount {
		request.Order = pb.KeyOrder_KEY_ORDER_MOST_MESSAGES
	}
	answer, err := c.messages.ListKeys(ctx, request)
	return answer.GetKeys(), c.withNearestQueue(ctx, queue, err)
}
