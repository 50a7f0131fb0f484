package ticketrail

import (
	"context"
	"time"
)

// cutLog logs the messages that a group has lost. No delivery reports them, so it polls the group's counts.
type cutLog struct {
	cluster *Cluster
	source  source
	// The group's count at the last lookup, and how much of it is logged.
	cut, logged uint64
}

// lookUp fails if the queue or the group does not exist.
func (c *cutLog) lookUp(ctx context.Context, timeout time.Duration) error {
	ctx, end := context.WithTimeout(ctx, timeout)
	defer end()
	if c.source.group == "" {
		_, err := c.cluster.settingsOf(ctx, c.source, singleAttempt{})
		return err
	}
	group, err := c.cluster.groupOf(ctx, c.source, singleAttempt{})
	c.cut = group.GetStats().GetCut()
	return err
}

func (c *cutLog) follow(ctx context.Context) {
	for c.write(); sleep(ctx, cutsInterval); c.write() {
		_ = c.lookUp(ctx, c.cluster.limits.settings) // the stream reports an outage
	}
}

// write logs the new losses. The first line has all of them, since most happen while no worker runs.
func (c *cutLog) write() {
	if c.cut <= c.logged {
		return
	}
	since := "more"
	if c.logged == 0 {
		since = "since it was created"
	}
	c.cluster.options.Logger.Printf("%s has lost messages, which retention or a purge deleted before they were processed: %d %s", c.source.title(), c.cut-c.logged, since)
	c.logged = c.cut
}
