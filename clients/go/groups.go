package ticketrail

import (
	"context"
	"errors"

	pb "ticketrail.example/ticketrail/v1"
)

// CreateGroup creates a consumer group that begins at start. Each group gets every message of the stream, and gives it to one of its
// consumers. A group that exists with these settings stays where it is, so a program may call this at each start.
// It fails with [ErrAlreadyExists] if the settings differ, and with [ErrOutOfRange] if the stream does not have the position.
func (c *Cluster) CreateGroup(ctx context.Context, stream, name string, start Position, settings GroupSettings) error {
	wanted, err := settings.proto()
	if err == nil && settings.NoIsolation {
		err = c.checkUpgraded(ctx)
	}
	if err == nil {
		err = c.checkStart(ctx, stream, name, start)
	}
	if err == nil {
		_, err = c.streams.CreateGroup(ctx, &pb.CreateGroupRequest{Stream: stream, Name: name, Start: start.proto, Settings: wanted})
	}
	return c.withNearestQueue(ctx, stream, err)
}

// Group returns a group. Lag is the exact number of messages that it has not processed, and LagTime the age of the oldest of them.
// Stats.Cut counts the unread messages that retention deleted.
func (c *Cluster) Group(ctx context.Context, stream, name string) (*pb.Group, error) {
	answer, err := c.streams.GetGroup(ctx, &pb.GetGroupRequest{Stream: stream, Name: name})
	return answer.GetGroup(), c.withNearestQueue(ctx, stream, err)
}

// Groups lists the groups of a stream by name. An empty stream means all streams.
func (c *Cluster) Groups(ctx context.Context, stream string) ([]*pb.Group, error) {
	var groups []*pb.Group
	for request := (&pb.ListGroupsRequest{Stream: stream, PageSize: optional[uint32](pageItemsMax)}); ; {
		page, err := c.streams.ListGroups(ctx, request)
		if err != nil {
			return nil, c.withNearestQueue(ctx, stream, err)
		}
		groups = append(groups, page.Groups...)
		if request.PageToken = page.NextPageToken; request.PageToken == "" {
			return groups, nil
		}
	}
}

// SeekGroup moves a group backwards or forwards, even while its workers run. The group gets every message from there on. The answer
// counts those that are Replayed and Skipped. Handlers that are running see [Delivery.LeaseLost], and are cancelled after 2 s.
//
// If the answer is lost, it fails with [ErrUnavailable] and is not repeated: that would move the group a second time.
func (c *Cluster) SeekGroup(ctx context.Context, stream, name string, to Position) (*pb.SeekGroupResponse, error) {
	// This call may be repeated, so it is the one that waits for the cluster, and tells the log.
	if _, err := c.Group(ctx, stream, name); err != nil {
		return nil, err
	}
	if err := c.checkPosition(ctx, stream, to); err != nil {
		return nil, err
	}
	return c.streams.SeekGroup(ctx, &pb.SeekGroupRequest{Stream: stream, Name: name, To: to.proto})
}

// PauseGroup stops the deliveries of a group until ResumeGroup. Its leased messages can be settled, and other groups continue.
func (c *Cluster) PauseGroup(ctx context.Context, stream, name string) error {
	if name == "" {
		return errNoGroup(stream)
	}
	_, err := c.queues.PauseQueue(ctx, &pb.PauseQueueRequest{Queue: stream, Group: name})
	return c.withNearestQueue(ctx, stream, err)
}

// ResumeGroup lets a group deliver again.
func (c *Cluster) ResumeGroup(ctx context.Context, stream, name string) error {
	if name == "" {
		return errNoGroup(stream)
	}
	_, err := c.queues.ResumeQueue(ctx, &pb.ResumeQueueRequest{Queue: stream, Group: name})
	return c.withNearestQueue(ctx, stream, err)
}

// DeleteGroup deletes a group with its position, and ends its workers. The stream keeps its messages. It succeeds if the group does not
// exist, since its own first attempt may have deleted it.
func (c *Cluster) DeleteGroup(ctx context.Context, stream, name string) error {
	_, err := c.streams.DeleteGroup(ctx, &pb.DeleteGroupRequest{Stream: stream, Name: name})
	if refusal := (*Error)(nil); errors.As(err, &refusal) && refusal.Reason == "GROUP_NOT_FOUND" {
		return nil
	}
	return c.withNearestQueue(ctx, stream, err)
}

// checkStart accepts any position for a group that exists, since that is not moved.
func (c *Cluster) checkStart(ctx context.Context, stream, name string, start Position) error {
	err := c.checkPosition(ctx, stream, start)
	if err != nil {
		if _, missing := c.Group(ctx, stream, name); missing == nil {
			return nil
		}
	}
	return err
}

// errNoGroup is for calls that would take an empty name for a whole work queue.
func errNoGroup(stream string) error {
	return invalid("the name of the group is empty: give one of those that Groups lists for `%s`", stream)
}
