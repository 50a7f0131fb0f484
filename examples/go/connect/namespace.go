package connect

import (
	"context"
	"os"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// inOurNamespace gives a request that names no namespace the one of TICKETRAIL_NAMESPACE, which `consume --exec` passes on.
func inOurNamespace(request interface{}) interface{} {
	ours := os.Getenv("TICKETRAIL_NAMESPACE")
	message, ok := request.(proto.Message)
	if ours == "" || !ok {
		return request
	}
	named := proto.Clone(message)
	part := named.ProtoReflect()
	if open := part.Descriptor().Fields().ByName("open"); open != nil && part.Has(open) {
		part = part.Mutable(open).Message()
	}
	if field := part.Descriptor().Fields().ByName("namespace"); field != nil && !part.Has(field) {
		part.Set(field, protoreflect.ValueOfString(ours))
	}
	return named
}

// streamInOurNamespace does the same for the frames of a stream.
type streamInOurNamespace struct{ grpc.ClientStream }

func (stream streamInOurNamespace) SendMsg(frame interface{}) error {
	return stream.ClientStream.SendMsg(inOurNamespace(frame))
}

func openInOurNamespace(ctx context.Context, description *grpc.StreamDesc, connection *grpc.ClientConn, method string,
	open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
	stream, err := open(ctx, description, connection, method, options...)
	if err != nil {
		return nil, err
	}
	return streamInOurNamespace{stream}, nil
}
