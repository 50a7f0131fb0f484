package ticketrail

import (
	"testing"

	"google.golang.org/protobuf/proto"

	pb "ticketrail.example/ticketrail/v1"
)

func TestACopyKeepsExtraPropertiesAndHeaderTypes(t *testing.T) {
	original := &pb.Message{
		Body:       []byte("order"),
		Headers:    []*pb.Header{{Key: "table", TypeLabel: "I", Value: &pb.HeaderValue{Value: &pb.HeaderValue_Integer{Integer: 7}}}},
		Properties: &pb.Properties{Priority: proto.Uint32(0), ReplyTo: "answers", Extra: &pb.ExtraProperties{AppId: "shop"}},
	}
	stored := StoredMessage{proto: &pb.Delivery{Message: original}}
	if copied, err := stored.Copy().proto(); err != nil || !proto.Equal(copied, original) {
		t.Fatalf("the copy is %v, with the error %v", copied, err)
	}
}
