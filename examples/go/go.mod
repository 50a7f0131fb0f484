module ticketrail.example

go 1.19

require (
	go.etcd.io/bbolt v1.3.6
	google.golang.org/grpc v1.33.3
	google.golang.org/protobuf v1.28.1
	ticketrail.example/ticketrail v0.0.0
)

replace ticketrail.example/ticketrail => ../../clients/go
