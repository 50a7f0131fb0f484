package ticketrail

import "time"

// BePatient keeps a machine that stalls from changing what the cluster's workers say and do. Call it before they are made.
func (c *Cluster) BePatient(limit time.Duration) {
	c.limits = timeLimits{silence: limit, lastReleases: limit, lastCommit: limit, settings: limit}
}
