package ticketrail

import (
	"time"

	pb "ticketrail.example/ticketrail/v1"
)

// prefetch decides how many messages a session holds: enough that handlers do not wait for the round trip, and so few that no message waits
// here while another process idles.
type prefetch struct {
	concurrency int
	followsWork bool
	current     int
	// Since the last decision.
	handled int
	took    time.Duration
}

func newPrefetch(consumer Consumer) prefetch {
	if consumer.Prefetch == 0 && consumer.KeyPrefetch > 1 {
		// With less, one key would take the credit of all handlers.
		consumer.Prefetch = clamp(consumer.Concurrency*consumer.KeyPrefetch, 1, prefetchMax)
	}
	if consumer.Prefetch != 0 {
		return prefetch{concurrency: consumer.Concurrency, current: consumer.Prefetch}
	}
	return prefetch{concurrency: consumer.Concurrency, current: consumer.Concurrency, followsWork: consumer.Concurrency > 1}
}

// observe takes the time of one handler. After a whole prefetch of messages it decides anew, and at most doubles.
func (p *prefetch) observe(took time.Duration) {
	p.handled++
	p.took += took
	if !p.followsWork || p.handled < p.current {
		return
	}
	average := p.took/time.Duration(p.handled) + 1
	enough := clamp(int64(p.concurrency)*int64(prefetchWork/average), 0, prefetchGrownMax)
	p.set(clamp(int(enough), p.concurrency, 2*p.current))
}

// fallBack is for messages that wait behind slow handlers.
func (p *prefetch) fallBack() {
	p.set(p.concurrency)
}

func (p *prefetch) set(current int) {
	p.current, p.handled, p.took = current, 0, 0
}

// credit bounds the bytes only where messages wait, and leaves each handler a message of the usual largest size.
func (p *prefetch) credit() *pb.ConsumeCredit {
	credit := &pb.ConsumeCredit{Prefetch: uint32(p.current)}
	if p.current > p.concurrency {
		credit.PrefetchBytes = optional(prefetchBytesMin + uint64(p.concurrency)<<20)
	}
	return credit
}
