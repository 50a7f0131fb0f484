package ticketrail

import (
	"context"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	pb "ticketrail.example/ticketrail/v1"
)

// source is what delivers messages: a work queue, or a group of a stream.
type source struct {
	queue, group string
}

// title is its name in a log or an error.
func (s source) title() string {
	if s.group != "" {
		return fmt.Sprintf("group `%s` of `%s`", s.group, s.queue)
	}
	return fmt.Sprintf("`%s`", s.queue)
}

func (c *Cluster) groupOf(ctx context.Context, from source, options ...grpc.CallOption) (*pb.Group, error) {
	answer, err := c.streams.GetGroup(ctx, &pb.GetGroupRequest{Stream: from.queue, Name: from.group}, options...)
	return answer.GetGroup(), err
}

// settingsOf fails for a stream without a group, which delivers nothing.
func (c *Cluster) settingsOf(ctx context.Context, from source, options ...grpc.CallOption) (*pb.QueueSettings, error) {
	if from.group != "" {
		group, err := c.groupOf(ctx, from, options...)
		return group.GetSettings(), err
	}
	answer, err := c.topology.GetQueue(ctx, &pb.GetQueueRequest{Name: from.queue}, options...)
	settings := answer.GetQueue().GetSettings()
	if settings.GetKind() == pb.QueueKind_QUEUE_KIND_STREAM {
		text := fmt.Sprintf("`%s` is a stream: set Group to a group that CreateGroup has created, or read it without one by ReadStream", from.queue)
		return nil, &Error{Code: codes.FailedPrecondition, Reason: "GROUP_REQUIRED", Message: text, Metadata: map[string]string{"queue": from.queue}}
	}
	return settings, err
}
