module ticketrail.example/ticketrail

go 1.19

// The oldest versions that are tested. Their own requirements are not listed: the genproto of that time clashes with a newer gRPC.
require (
	google.golang.org/grpc v1.33.3
	google.golang.org/protobuf v1.28.1
)
