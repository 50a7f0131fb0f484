package ticketrail

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	pb "ticketrail.example/ticketrail/v1"
)

// StoredMessage is a message of a queue or a stream, as a [StreamReader] returns it. A [Delivery] has the same methods.
type StoredMessage struct {
	source
	proto        *pb.Delivery
	nextPosition string
}

// Body is the payload.
func (m *StoredMessage) Body() []byte { return m.proto.Message.GetBody() }

// Text is the payload as a string.
func (m *StoredMessage) Text() string { return string(m.Body()) }

// JSON decodes the payload as json.Unmarshal does. Its error quotes nothing of the body, so a handler may return it.
func (m *StoredMessage) JSON(value any) error { return decodeJSON("body", m.Body(), value) }

func decodeJSON(what string, data []byte, value any) error {
	var (
		syntax   *json.SyntaxError
		mismatch *json.UnmarshalTypeError
		misuse   *json.InvalidUnmarshalError
	)
	switch err := json.Unmarshal(data, value); {
	case err == nil, errors.As(err, &misuse):
		return err
	case errors.As(err, &syntax):
		return &decodeError{fmt.Sprintf("the %s is not JSON: see byte %d", what, syntax.Offset), err}
	case errors.As(err, &mismatch):
		return &decodeError{fmt.Sprintf("the %s has no %v for `%s`: see byte %d", what, mismatch.Type, firstSet(mismatch.Field, "."), mismatch.Offset), err}
	default:
		return &decodeError{fmt.Sprintf("the %s is not a %T: a value gives a %T", what, value, err), err}
	}
}

// Headers creates a new map at each call.
func (m *StoredMessage) Headers() Headers { return headersOf(m.proto.Message) }

// ID is the id of the message. Its copies in other queues have the same: see Key.
func (m *StoredMessage) ID() uint64 { return m.proto.MessageId }

// Key is the idempotency key. It is the same each time this message is delivered from this queue, and identifies no other message. Use it
// for a row or a [RequestID]. In a stream each group has its own keys, and a replay brings the same keys again. It is not the ordering
// key, GroupKey.
func (m *StoredMessage) Key() string {
	if m.group != "" {
		return Key(m.queue, m.proto) + "/" + m.group
	}
	return Key(m.queue, m.proto)
}

// Offset is its place in its queue or stream, from 0: see [AtOffset].
func (m *StoredMessage) Offset() uint64 { return m.proto.Offset }

// NextPosition is the position after a message of a reader: see [StreamReader.NextPosition]. It is empty for a [Delivery].
func (m *StoredMessage) NextPosition() string { return m.nextPosition }

// Queue is the queue or stream that it is in.
func (m *StoredMessage) Queue() string { return m.queue }

// Exchange is empty for a message that was published to a queue.
func (m *StoredMessage) Exchange() string { return m.proto.Exchange }

// RoutingKey is the routing key that it was published with.
func (m *StoredMessage) RoutingKey() string { return m.proto.RoutingKey }

// PublishedAt is by the cluster's clock.
func (m *StoredMessage) PublishedAt() time.Time { return m.proto.PublishedAt.AsTime() }

// ContentType is that of the [Message].
func (m *StoredMessage) ContentType() string { return m.proto.Message.GetProperties().GetContentType() }

// CorrelationID is that of the [Message].
func (m *StoredMessage) CorrelationID() string {
	return m.proto.Message.GetProperties().GetCorrelationId()
}

// ReplyTo is that of the [Message].
func (m *StoredMessage) ReplyTo() string { return m.proto.Message.GetProperties().GetReplyTo() }

// GroupKey is the ordering key of the [Message]. A Kafka record's binary or long key is in Extra instead.
func (m *StoredMessage) GroupKey() string { return m.proto.Message.GetProperties().GetGroupKey() }

func (m *StoredMessage) orderingKey() string {
	return firstSet(m.GroupKey(), string(m.Extra().GetKey()))
}

// DeduplicationID is that of the [Message].
func (m *StoredMessage) DeduplicationID() string {
	return m.proto.Message.GetProperties().GetDeduplicationId()
}

// Extra is that of the [Message]. It may be nil, which its Get methods allow.
func (m *StoredMessage) Extra() *pb.ExtraProperties {
	return m.proto.Message.GetProperties().GetExtra()
}

// Copy is the message for publishing again, with its properties and the exact types of its headers, but without its delay.
// It shares Body and Extra with m.
func (m *StoredMessage) Copy() Message {
	properties := m.proto.Message.GetProperties()
	message := Message{
		Body: m.Body(), Headers: m.Headers(), TTL: properties.GetTtl().AsDuration(), GroupKey: m.GroupKey(), DeduplicationID: m.DeduplicationID(),
		ContentType: m.ContentType(), CorrelationID: m.CorrelationID(), ReplyTo: m.ReplyTo(), Extra: m.Extra(), typeLabels: map[string]string{},
	}
	if properties != nil && properties.Priority != nil {
		if message.Priority = int(*properties.Priority); message.Priority == 0 {
			message.Priority = LowestPriority
		}
	}
	for _, header := range m.proto.Message.GetHeaders() {
		message.typeLabels[header.Key] = header.TypeLabel
	}
	return message
}

// Proto has everything that the cluster sent, such as the history of a dead letter. Do not change it.
func (m *StoredMessage) Proto() *pb.Delivery { return m.proto }

// String omits the body and the headers, so that they are never logged.
func (m *StoredMessage) String() string { return fmt.Sprintf("message %d of %s", m.ID(), m.title()) }

// GoString is String.
func (m *StoredMessage) GoString() string { return m.String() }

// Key is [StoredMessage.Key] for users of the stubs. The id alone is not enough: copies of a message share it, also as dead letters in one
// queue. Ids and offsets begin again in a new cluster, so the time of the publish is a part of it. For a group, add a slash and its name.
func Key(queue string, delivery *pb.Delivery) string {
	return fmt.Sprintf("%s/%d/%d/%d", queue, delivery.Offset, delivery.MessageId, delivery.PublishedAt.AsTime().UnixMilli())
}

// decodeError hides the text of its cause, which may quote the body.
type decodeError struct {
	text  string
	cause error
}

func (e *decodeError) Error() string { return e.text }
func (e *decodeError) Unwrap() error { return e.cause }
