package ticketrail

import (
	"context"
	"fmt"
	"sync"

	"google.golang.org/grpc"

	pb "ticketrail.example/ticketrail/v1"
)

// tunedLog says once where an operator's setting is in force instead of the declared one.
type tunedLog struct {
	logger Logger
	mutex  sync.Mutex
	logged map[string]bool
}

func (t *tunedLog) call(ctx context.Context, method string, request, answer any, conn *grpc.ClientConn,
	call grpc.UnaryInvoker, options ...grpc.CallOption) error {
	err := call(ctx, method, request, answer, conn, options...)
	switch answer := answer.(type) {
	case *pb.CreateQueueResponse:
		t.tell(source{queue: answer.Queue.GetName()}, answer.Tuned)
	case *pb.CreateGroupResponse:
		t.tell(source{answer.Group.GetStream(), answer.Group.GetName()}, answer.Tuned)
	}
	return err
}

func (t *tunedLog) tell(declared source, tuned []*pb.SettingChange) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	for _, change := range tuned {
		if t.logged == nil || len(t.logged) >= tunedLoggedMax {
			t.logged = map[string]bool{}
		}
		line := fmt.Sprintf("an operator has changed `%s` of %s from %s to %s, and that value stays", change.Name, declared.title(), change.Before, change.After)
		if !t.logged[line] {
			t.logged[line] = true
			t.logger.Printf("%s", line)
		}
	}
}
