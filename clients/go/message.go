package ticketrail

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"sort"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "ticketrail.example/ticketrail/v1"
)

// LowestPriority is the cluster's priority 0. A Priority of 0 means the default.
const LowestPriority = -1

// Message is what is published. Every field is optional.
type Message struct {
	// Body is the payload: up to 1 MiB by default.
	Body []byte
	// JSON is a value to send as the body, by json.Marshal. ContentType is then application/json by default.
	JSON    any
	Headers Headers
	// Priority is 1..31, or [LowestPriority]; by default 4. Higher priorities are delivered first.
	Priority int
	// Delay or At set when the message becomes ready; by default at once.
	Delay time.Duration
	At    time.Time
	// TTL is how long the message may wait once it is ready.
	TTL time.Duration
	// GroupKey is the ordering key, of up to 128 bytes. Messages with the same one are delivered in order, one at a time.
	GroupKey string
	// DeduplicationID is up to 128 bytes. The message is not stored while its queue remembers another with this id, whatever its body.
	// The [Confirm] then has Duplicate and the id of the first.
	DeduplicationID string
	// The cluster passes these three through unchanged.
	ContentType   string
	CorrelationID string
	ReplyTo       string
	// Extra has the further properties that AMQP and Kafka clients use, such as a content encoding. Nodes know it since release 0.4.0.
	Extra *pb.ExtraProperties

	// typeLabels keeps the exact types of the headers of a [StoredMessage.Copy].
	typeLabels map[string]string
}

// Tombstone is a message without a body that deletes its GroupKey in a stream with [Retention.Compact].
func Tombstone(key string) Message {
	return Message{GroupKey: key, Extra: &pb.ExtraProperties{Tombstone: true}}
}

// Headers have strings, integers, floats, booleans, []byte and time.Time as values. Integers arrive as int64, and floats as float64.
type Headers map[string]any

// String omits the body and the headers, so that they are never logged.
func (m Message) String() string {
	if m.JSON != nil {
		return fmt.Sprintf("message with a %T as JSON", m.JSON)
	}
	return fmt.Sprintf("message of %d bytes", len(m.Body))
}

// GoString is String.
func (m Message) GoString() string {
	return m.String()
}

func (m Message) proto() (*pb.Message, error) {
	priority, err := count("Priority", m.Priority)
	if err != nil {
		return nil, err
	}
	if m.JSON != nil {
		if m.Body != nil {
			return nil, invalid("a message has one body: set either Body or JSON")
		}
		if m.Body, err = json.Marshal(m.JSON); err != nil {
			return nil, invalid("JSON cannot be encoded: %v", err)
		}
		m.ContentType = firstSet(m.ContentType, "application/json")
	}
	message := &pb.Message{Body: m.Body, Properties: &pb.Properties{
		Priority: priority, Delay: duration(m.Delay), Ttl: duration(m.TTL), Extra: m.Extra,
		ContentType: m.ContentType, CorrelationId: m.CorrelationID, ReplyTo: m.ReplyTo, GroupKey: m.GroupKey, DeduplicationId: m.DeduplicationID,
	}}
	if !m.At.IsZero() {
		message.Properties.DeliverAt = timestamppb.New(m.At)
	}
	for _, key := range m.Headers.keys() {
		value, err := headerValue(key, m.Headers[key])
		if err != nil {
			return nil, err
		}
		message.Headers = append(message.Headers, &pb.Header{Key: key, Value: value, TypeLabel: m.typeLabels[key]})
	}
	return message, nil
}

// keys are sorted: a message that is sent again is a duplicate only if it has the same bytes.
func (h Headers) keys() []string {
	keys := make([]string, 0, len(h))
	for key := range h {
		keys = append(keys, key)
	}
	sort.Strings(keys)
	return keys
}

func headerValue(key string, value any) (*pb.HeaderValue, error) {
	switch value := value.(type) {
	case []byte:
		return &pb.HeaderValue{Value: &pb.HeaderValue_Bytes{Bytes: value}}, nil
	case time.Time:
		return &pb.HeaderValue{Value: &pb.HeaderValue_Time{Time: timestamppb.New(value)}}, nil
	}
	// By kind, for types such as `type City string`.
	switch held := reflect.ValueOf(value); {
	case held.Kind() == reflect.String && !utf8.ValidString(held.String()):
		return nil, invalid("the header `%s` is not UTF-8: send it as []byte", key)
	case held.Kind() == reflect.String:
		return &pb.HeaderValue{Value: &pb.HeaderValue_Text{Text: held.String()}}, nil
	case held.Kind() == reflect.Bool:
		return &pb.HeaderValue{Value: &pb.HeaderValue_Boolean{Boolean: held.Bool()}}, nil
	case held.CanInt():
		return &pb.HeaderValue{Value: &pb.HeaderValue_Integer{Integer: held.Int()}}, nil
	case held.CanUint() && held.Uint() > math.MaxInt64:
		return nil, invalid("the header `%s` does not fit an int64: send it as a string", key)
	case held.CanUint():
		return &pb.HeaderValue{Value: &pb.HeaderValue_Integer{Integer: int64(held.Uint())}}, nil
	case held.CanFloat():
		return &pb.HeaderValue{Value: &pb.HeaderValue_Real{Real: held.Float()}}, nil
	}
	return nil, invalid("the header `%s` is a %T: use a string, a number, a bool, []byte or time.Time", key, value)
}

func headersOf(message *pb.Message) Headers {
	headers := make(Headers, len(message.GetHeaders()))
	for _, header := range message.GetHeaders() {
		switch value := header.Value.GetValue().(type) {
		case *pb.HeaderValue_Text:
			headers[header.Key] = value.Text
		case *pb.HeaderValue_Integer:
			headers[header.Key] = value.Integer
		case *pb.HeaderValue_Real:
			headers[header.Key] = value.Real
		case *pb.HeaderValue_Boolean:
			headers[header.Key] = value.Boolean
		case *pb.HeaderValue_Bytes:
			headers[header.Key] = value.Bytes
		case *pb.HeaderValue_Time:
			headers[header.Key] = value.Time.AsTime()
		}
	}
	return headers
}
