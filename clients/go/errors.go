package ticketrail

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "ticketrail.example/ticketrail/v1"
)

// The kinds of [Error] that programs act on. Test for them with errors.Is.
var (
	// ErrInvalid means that an argument is wrong. The text names it.
	ErrInvalid = errors.New("an argument is invalid")
	// ErrNotFound means that the queue, group, exchange, schedule or namespace does not exist.
	ErrNotFound = errors.New("not found")
	// ErrAlreadyExists means that the queue, group, exchange or schedule exists with other settings.
	ErrAlreadyExists = errors.New("exists with other settings")
	// ErrUnroutable means that the message reached no queue, and is not stored.
	ErrUnroutable = errors.New("the message reaches no queue")
	// ErrQueueFull means that a queue was still full when the context ended.
	ErrQueueFull = errors.New("the queue is full")
	// ErrTooManyKeys means that the queue still had a million ordering keys. Such an error also matches ErrQueueFull.
	ErrTooManyKeys = errors.New("the queue has too many ordering keys")
	// ErrTooManyDeduplicationIDs means that the cluster or the namespace still remembered the maximum number of ids. It matches ErrQueueFull,
	// too.
	ErrTooManyDeduplicationIDs = errors.New("too many deduplication ids are remembered")
	// ErrTransactionRefused means that nothing of a transaction was done. The Settlements and Items of the error say why.
	ErrTransactionRefused = errors.New("the transaction is refused")
	// ErrUnavailable means that the cluster did not answer in time. The call may or may not have taken effect. A deadline that passes during
	// an attempt causes this error even if the queue is full.
	ErrUnavailable = errors.New("the cluster is unavailable")
	// ErrReused means that another message was stored under this request id or sequence.
	ErrReused = errors.New("the request id or sequence was used for another message")
	// ErrFenced means that another process has opened a producer with this name.
	ErrFenced = errors.New("another process has opened the producer")
	// ErrLeaseLost means that a delivery was settled too late. Another consumer may have the message.
	ErrLeaseLost = errors.New("the lease is lost")
	// ErrCancelled means that somebody has cancelled the message: see [Cluster.Cancel]. From Go 1.20 on, it is also the context.Cause of its
	// handler's context.
	ErrCancelled = errors.New("the message is cancelled")
	// ErrOutOfRange means that the stream has trimmed this position, has not reached it, or was restored or created again since.
	ErrOutOfRange = errors.New("the stream does not have the position")
	// ErrTLSFailed means that no node has a certificate that this client accepts, that none accepts the client's, or that none speaks TLS. It
	// matches ErrUnavailable, too. Calls and Start return it immediately, but a worker, producer or following reader that was already
	// connected waits, as in any outage.
	ErrTLSFailed = errors.New("TLS has failed with all nodes")
	// ErrNotLoggedIn means that the token, password or certificate is wrong, expired or revoked, or is required and missing.
	ErrNotLoggedIn = errors.New("not authenticated")
	// ErrNotAllowed means that the user lacks a permission. The text names it, and the command with which an administrator can grant it. Like
	// ErrNotLoggedIn, it is not retried and stops a worker. An earlier attempt of the call may have stored the message, so publish again with
	// the same RequestID or sequence.
	ErrNotAllowed = errors.New("not allowed")
)

// Error describes why a call failed. It also matches the error of its context, if that ended the call.
type Error struct {
	// Code is the gRPC code.
	Code codes.Code
	// Reason is a stable identifier, such as QUEUE_FULL: see docs/errors.md. It is empty if no node answered.
	Reason string
	// Message names the object, and says what to do.
	Message string
	// Metadata has the details of the reason, such as "queue" or "expected_sequence".
	Metadata map[string]string
	// Settlements and Items have the error of each wrong part of a refused [Transaction], up to 20 of each, by its index. The index of a
	// settlement counts through Ack, Nack, Reject and Release. Its Reason is LEASE_LOST, ALREADY_SETTLED or MESSAGE_NOT_FOUND.
	Settlements, Items map[int]*Error

	status     *status.Status
	contextErr error
}

func (e *Error) Error() string {
	return fmt.Sprintf("%s (%s)", e.Message, firstSet(e.Reason, e.Code.String()))
}

// Is supports errors.Is.
func (e *Error) Is(kind error) bool {
	switch kind {
	case ErrInvalid:
		return e.Code == codes.InvalidArgument
	case ErrNotFound:
		// A publish to a queue that does not exist is unroutable, too.
		return e.Code == codes.NotFound || e.Reason == "UNROUTABLE" && e.Metadata["exchange"] == ""
	case ErrAlreadyExists:
		return e.Code == codes.AlreadyExists
	case ErrUnroutable:
		return e.Reason == "UNROUTABLE"
	case ErrQueueFull:
		return e.Reason == "QUEUE_FULL" || e.Is(ErrTooManyKeys) || e.Is(ErrTooManyDeduplicationIDs)
	case ErrTooManyKeys:
		return e.Reason == "TOO_MANY_KEYS"
	case ErrTooManyDeduplicationIDs:
		return e.Reason == "TOO_MANY_DEDUPLICATION_IDS"
	case ErrTransactionRefused:
		return e.Reason == "TRANSACTION_REFUSED"
	case ErrUnavailable:
		return e.Code == codes.Unavailable || e.Code == codes.DeadlineExceeded || e.Reason == "OVERLOADED"
	case ErrReused:
		return e.Reason == "REQUEST_ID_REUSED" || e.Reason == "SEQUENCE_REUSED"
	case ErrFenced:
		return e.Reason == "PRODUCER_FENCED"
	case ErrLeaseLost:
		return e.Reason == "LEASE_LOST"
	case ErrCancelled:
		return e.Reason == "CANCELLED"
	case ErrOutOfRange:
		return e.Reason == "POSITION_OUT_OF_RANGE"
	case ErrTLSFailed:
		return e.Reason == "TLS_FAILED"
	case ErrNotLoggedIn:
		return e.Reason == "NOT_LOGGED_IN"
	case ErrNotAllowed:
		return e.Reason == "NOT_ALLOWED"
	}
	return false
}

// Unwrap is the error of the context, or nil.
func (e *Error) Unwrap() error {
	return e.contextErr
}

// GRPCStatus supports status.Code and status.FromError.
func (e *Error) GRPCStatus() *status.Status {
	if e.status != nil {
		return e.status
	}
	return status.New(e.Code, e.Message)
}

// newError reads the trailer, and of the details of the status only our own: the types of the others would tie the module to one
// version of genproto.
func newError(err error, trailer metadata.MD) *Error {
	told := status.Convert(err)
	details := map[string]string{}
	for key, values := range trailer {
		if name := strings.TrimPrefix(key, "ticketrail-"); name != key {
			details[strings.ReplaceAll(name, "-", "_")] = strings.Join(values, "")
		}
	}
	reason := details["reason"]
	delete(details, "reason")
	failure := &Error{Code: told.Code(), Reason: reason, Message: told.Message(), Metadata: details, status: told}
	if reason == "TLS_REQUIRED" {
		failure.Message += "; pass it in TICKETRAIL_CA or as Options.CA"
	}
	for _, detail := range told.Proto().GetDetails() {
		var refusal pb.TransactionRefusal
		if strings.HasSuffix(detail.GetTypeUrl(), "/ticketrail.v1.TransactionRefusal") && proto.Unmarshal(detail.GetValue(), &refusal) == nil {
			failure.Settlements, failure.Items = errorsOf(refusal.Settlements), errorsOf(refusal.Items)
		}
	}
	return failure
}

func errorsOf(refused []*pb.RefusedItem) map[int]*Error {
	byIndex := make(map[int]*Error, len(refused))
	for _, item := range refused {
		why := item.Refusal
		// Of many items with the same reason, only the first ones have a sentence.
		text := firstSet(why.GetMessage(), "the item is refused")
		byIndex[int(item.Index)] = &Error{Code: codes.Code(why.GetCode()), Reason: why.GetReason(), Message: text, Metadata: why.GetMetadata()}
	}
	return byIndex
}

// withNearestQueue adds the name that may have been meant to the error for a missing queue. Other errors stay as they are.
func (c *Cluster) withNearestQueue(ctx context.Context, queue string, err error) error {
	var missing *Error
	if !errors.As(err, &missing) || missing.Reason != "QUEUE_NOT_FOUND" {
		return err
	}
	ctx, end := context.WithTimeout(ctx, c.limits.settings)
	defer end()
	route, _ := c.topology.ExplainRoute(ctx, &pb.ExplainRouteRequest{RoutingKey: queue}, singleAttempt{}) // the error is clear without it
	if nearest := route.GetNearest().GetQueue(); nearest != "" {
		missing.Metadata["nearest_queue"] = nearest
		missing.Message += fmt.Sprintf("; did you mean `%s`?", nearest)
	}
	return err
}

func invalid(format string, values ...any) error {
	return &Error{Code: codes.InvalidArgument, Reason: "INVALID_FIELD", Message: fmt.Sprintf(format, values...)}
}

// notYet is the error for a feature of release 0.4.0 on an older cluster.
func notYet(feature string) *Error {
	return notYetBefore("0.4.0", feature)
}

func notYetBefore(release, feature string) *Error {
	text := feature + " must wait until the cluster is upgraded to release " + release + ": `ticketrail cluster status` says what it waits for"
	return &Error{Code: codes.Unimplemented, Reason: "NOT_YET", Message: text}
}

func (e *Error) endedBy(ctx context.Context) *Error {
	if e.isTemporary() || e.Code == codes.Canceled {
		e.contextErr = ctx.Err()
	}
	return e
}

func (e *Error) isTemporary() bool {
	return e.Is(ErrUnavailable) || e.Is(ErrQueueFull) || e.Is(ErrTransactionRefused) && e.Metadata["retry_after_ms"] != ""
}

func (e *Error) mayBeDone() bool {
	return e.Code == codes.DeadlineExceeded || e.Code == codes.Unavailable && e.Reason != "NO_LEADER" && e.Reason != "SHUTTING_DOWN" && e.Reason != "TLS_FAILED"
}

func (e *Error) retryAfter() time.Duration {
	if pause, err := time.ParseDuration(e.Metadata["retry_after_ms"] + "ms"); err == nil {
		return pause
	}
	return retryPause
}
