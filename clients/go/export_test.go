package ticketrail

import (
	"time"

	"google.golang.org/grpc"

	pb "ticketrail.example/ticketrail/v1"
)

// BePatient keeps a machine that stalls from changing what the cluster's workers say and do. Call it before they are made.
func (c *Cluster) BePatient(limit time.Duration) {
	c.limits = timeLimits{silence: limit, lastReleases: limit, lastCommit: limit, settings: limit}
}

// SettleThrough lets a test come between the cluster's workers and its connection. Call it before they are made.
func (c *Cluster) SettleThrough(conn grpc.ClientConnInterface) {
	c.consumer, c.statuses = pb.NewConsumerServiceClient(conn), pb.NewStatusServiceClient(conn)
}
