package ticketrail

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "ticketrail.example/ticketrail/v1"
)

var positionPattern = regexp.MustCompile(`^(\d+)(?:@([0-9a-f]{16}))?$`)

// Position is a place in a stream. [Earliest], [Latest], [AtOffset], [AtTime] and [ParsePosition] create one. The zero value is
// refused.
type Position struct {
	proto *pb.StreamPosition
	// Empty if it is not checked.
	streamID string
}

// Earliest is the oldest message that the stream keeps.
func Earliest() Position {
	return Position{proto: &pb.StreamPosition{Kind: &pb.StreamPosition_Earliest{Earliest: true}}}
}

// Latest is the end of the stream: the next message that is published.
func Latest() Position {
	return Position{proto: &pb.StreamPosition{Kind: &pb.StreamPosition_Latest{Latest: true}}}
}

// AtOffset is the message with this offset. It may be the end. After a restore it may be another message: see [ParsePosition].
func AtOffset(offset uint64) Position {
	return Position{proto: &pb.StreamPosition{Kind: &pb.StreamPosition_Offset{Offset: offset}}}
}

// AtTime is the first message that arrived in the stream at this time or later.
func AtTime(at time.Time) Position {
	return Position{proto: &pb.StreamPosition{Kind: &pb.StreamPosition_Time{Time: timestamppb.New(at)}}}
}

// ParsePosition parses a stored [StreamReader.NextPosition]. If the stream was restored or created again since, a call with that
// position fails with [ErrOutOfRange]. It also accepts a bare offset, which cannot be checked.
func ParsePosition(text string) (Position, error) {
	if parts := positionPattern.FindStringSubmatch(strings.ToLower(strings.Trim(text, "\ufeff \t\r\n"))); parts != nil {
		if offset, err := strconv.ParseUint(parts[1], 10, 64); err == nil {
			return Position{AtOffset(offset).proto, parts[2]}, nil
		}
	}
	return Position{}, invalid("%.60q is not a position: give the text of NextPosition, such as 30@9f3a0c1d2e4b5a67", text)
}

func positionText(offset uint64, streamID string) string {
	return strings.TrimSuffix(fmt.Sprintf("%d@%s", offset, streamID), "@")
}

// checkPosition fails if the position is from another stream of this name.
func (c *Cluster) checkPosition(ctx context.Context, stream string, position Position) error {
	if position.streamID == "" {
		return nil
	}
	_, err := c.readChecked(ctx, &pb.ReadStreamRequest{Stream: stream, Start: Latest().proto, StreamId: position.streamID})
	return err
}

// readChecked takes no answer of an older node, which overlooks the id.
func (c *Cluster) readChecked(ctx context.Context, request *pb.ReadStreamRequest, options ...grpc.CallOption) (*pb.ReadStreamResponse, error) {
	for range [positionChecksMax]int{} {
		if answer, err := c.streams.ReadStream(ctx, request, options...); err != nil || request.StreamId == "" || answer.StreamId != "" {
			return answer, err
		}
	}
	text := "a node before release 0.4.0 cannot check the position: upgrade all nodes, or use the bare offset"
	return nil, &Error{Code: codes.Unimplemented, Reason: "NOT_YET", Message: text}
}
