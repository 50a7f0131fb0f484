package ticketrail

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// namespace is given to each request that names none.
type namespace string

func (n namespace) call(ctx context.Context, method string, request, answer any, conn *grpc.ClientConn,
	call grpc.UnaryInvoker, options ...grpc.CallOption) error {
	return call(ctx, method, n.fill(request), answer, conn, options...)
}

func (n namespace) open(ctx context.Context, description *grpc.StreamDesc, conn *grpc.ClientConn, method string,
	open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
	stream, err := open(ctx, description, conn, method, options...)
	if err != nil {
		return nil, err
	}
	return streamInNamespace{stream, n}, nil
}

// fill changes a copy, since the request is the caller's.
func (n namespace) fill(request any) any {
	message, ok := request.(proto.Message)
	if n == "" || !ok {
		return request
	}
	if _, field := missingNamespace(message); field == nil {
		return request
	}
	named := proto.Clone(message)
	part, field := missingNamespace(named)
	part.Set(field, protoreflect.ValueOfString(string(n)))
	return named
}

// missingNamespace finds the empty field in a request, or in the frame that opens a stream. The field is nil if there is none.
func missingNamespace(request proto.Message) (protoreflect.Message, protoreflect.FieldDescriptor) {
	part := request.ProtoReflect()
	if open := part.Descriptor().Fields().ByName("open"); open != nil && part.Has(open) {
		part = part.Get(open).Message()
	}
	if field := part.Descriptor().Fields().ByName("namespace"); field != nil && !part.Has(field) {
		return part, field
	}
	return nil, nil
}

type streamInNamespace struct {
	grpc.ClientStream
	namespace namespace
}

func (s streamInNamespace) SendMsg(frame any) error {
	return s.ClientStream.SendMsg(s.namespace.fill(frame))
}
