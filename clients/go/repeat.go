package ticketrail

import (
	"context"
	"errors"
	"path"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/metadata"

	pb "ticketrail.example/ticketrail/v1"
)

// repeater makes the calls of one connection.
type repeater struct {
	options    Options
	handshakes *handshakes
	diagnosis  diagnosis
	mutex      sync.Mutex
	loggedAt   time.Time
}

// newerServices are those that release 0.3.0 lacks, with what they are for.
var newerServices = map[string]string{"/ticketrail.v1.StatusService": "statuses, progress and cancelling", "/ticketrail.v1.ScheduleService": "schedules"}

// singleAttempt marks a call whose caller repeats it, or does without the answer.
type singleAttempt struct{ grpc.EmptyCallOption }

// repeat makes a call until it is done, or refused permanently, or its context is done. So a request must be safe to send twice: a publish
// by its producer's sequence or its request id, a receive by its attempt id, a settlement by its receipts. A call that would take newer
// messages the second time, move a group again or make a second token, is repeated only if a node says that nothing was done.
func (r *repeater) repeat(ctx context.Context, method string, request, answer any, conn *grpc.ClientConn,
	call grpc.UnaryInvoker, options ...grpc.CallOption) error {
	timeout, once := attemptTimeout, false
	switch request := request.(type) {
	case *pb.ReceiveRequest:
		timeout += request.Wait.AsDuration() + request.MaxBatchWait.AsDuration()
	case *pb.ReadStreamRequest:
		timeout += request.Wait.AsDuration()
	case *pb.GetMessageStatusRequest:
		timeout += request.Wait.AsDuration()
	case *pb.PurgeQueueRequest, *pb.EndLeasesRequest, *pb.DeleteDeadLettersRequest, *pb.SeekGroupRequest, *pb.CreateUserRequest, *pb.AddSecretRequest:
		// No attempt is spent while no node is there.
		once, timeout, options = true, onlyAttemptTimeout, append([]grpc.CallOption{grpc.WaitForReady(true)}, options...)
	}
	publish, isPublish := request.(*pb.PublishRequest)
	transaction, isTransaction := request.(*pb.TransactRequest)
	run, _ := request.(*pb.RunScheduleRequest)
	output, hasOutput := request.(*pb.SettleWithOutputRequest)
	// A receipt settles once, so it protects its transaction for ever.
	isKnownByID := publish.GetRequestId() != "" || run.GetRequestId() != "" || transaction.GetRequestId() != "" && len(transaction.Settlements) == 0
	var forgottenAt time.Time
	var shortage shortage
	var refusal *Error
	for began := time.Now(); ; {
		var trailer metadata.MD
		sentAt := time.Now()
		limited, end := context.WithTimeout(ctx, timeout)
		if r.handshakes != nil && conn.GetState() != connectivity.Ready {
			r.handshakes.interrupt(limited, end)
		}
		err := call(limited, method, request, answer, conn, append([]grpc.CallOption{grpc.Trailer(&trailer)}, options...)...)
		isInterrupted := limited.Err() == context.Canceled && ctx.Err() == nil
		end()
		if err == nil {
			return nil
		}
		failure := newError(err, trailer)
		if isInterrupted && failure.Code == codes.Canceled {
			failure = unavailable("no node answers")
		}
		if feature := newerServices[path.Dir(method)]; feature != "" && failure.Code == codes.Unimplemented {
			return notYet(feature) // an older node only says that it has no such method
		}
		if hasOutput && (failure.Is(ErrQueueFull) || shortage.lasts(output, failure, time.Now())) {
			return failure // a lease cannot wait for the quota, or for disk space
		}
		failure = r.explained(failure)
		if failure.Reason != "" {
			refusal = failure
		} else if refusal != nil && ctx.Err() != nil {
			failure.Message += "; an earlier attempt got: " + refusal.Error()
		}
		if !failure.isTemporary() || once && failure.mayBeDone() || failure.Is(ErrTLSFailed) && !goesOn(request) || isSingleAttempt(options) {
			return failure.endedBy(ctx)
		}
		if (isPublish || isTransaction || hasOutput) && failure.Code == codes.DeadlineExceeded && timeout < onlyAttemptTimeout {
			timeout *= 2 // it may be large, and the line slow
		}
		if isKnownByID && forgottenAt.IsZero() && failure.mayBeDone() {
			forgottenAt = sentAt.Add(requestIDRepeatMax)
		}
		if !sleep(ctx, failure.retryAfter()) || !forgottenAt.IsZero() && time.Now().After(forgottenAt) {
			return failure.endedBy(ctx)
		}
		if time.Since(began) > repeatLoggedAfter {
			r.log(path.Base(method), failure)
		}
	}
}

// explained adds what is known of the nodes to an error that none of them gave.
func (r *repeater) explained(failure *Error) *Error {
	return r.diagnosis.explained(r.handshakes.explained(failure))
}

func (r *repeater) log(call string, failure *Error) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if time.Since(r.loggedAt) < repeatLogInterval {
		return
	}
	r.loggedAt = time.Now()
	if errors.Is(failure, ErrUnavailable) {
		r.options.Logger.Printf("%s waits for the cluster at %s: %v", call, r.options.Endpoints, failure)
	} else {
		r.options.Logger.Printf("%s is repeated until it is done: %v", call, failure)
	}
}

// goesOn says whether a request continues the work of a producer, a consumer or a reader. These wait for a certificate to be mended.
func goesOn(request any) bool {
	switch request := request.(type) {
	case *pb.PublishRequest:
		return request.Producer != nil
	case *pb.TransactRequest:
		return len(request.Settlements) > 0
	case *pb.ReadStreamRequest:
		return request.Wait != nil
	case *pb.SettleWithOutputRequest:
		return true
	}
	return false
}

func isSingleAttempt(options []grpc.CallOption) bool {
	for _, option := range options {
		if _, is := option.(singleAttempt); is {
			return true
		}
	}
	return false
}

// sleep says whether the time passed before the context was over.
func sleep(ctx context.Context, pause time.Duration) bool {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return ctx.Err() == nil
	}
}
