package ticketrail

import "time"

// outage logs one line when a queue cannot be reached, ever fewer while that lasts, and one when it is over.
type outage struct {
	logger    Logger
	source    source
	endpoints string
	// Zero while all is well.
	began    time.Time
	remindAt time.Time
}

func (o *outage) continues(cause error, now time.Time) {
	switch {
	case o.began.IsZero():
		o.began = now
		o.logger.Printf("the worker of %s waits for the cluster at %s: %v", o.source.title(), o.endpoints, cause)
	case now.After(o.remindAt):
		o.logger.Printf("the worker of %s still waits for the cluster after %v: %v", o.source.title(), now.Sub(o.began).Round(time.Second), cause)
	default:
		return
	}
	o.remindAt = now.Add(clamp(now.Sub(o.began), outageReminderMin, outageReminderMax))
}

func (o *outage) ends(now time.Time) {
	if !o.began.IsZero() {
		o.logger.Printf("the worker of %s is connected after %v", o.source.title(), now.Sub(o.began).Round(100*time.Millisecond))
		o.began = time.Time{}
	}
}
