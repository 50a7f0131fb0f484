package ticketrail_test

import (
	"context"
	"net"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"ticketrail.example/ticketrail"
	pb "ticketrail.example/ticketrail/v1"
)

// leaderless stands for a node that has lost the others.
type leaderless struct {
	pb.UnimplementedClusterServiceServer
}

func (leaderless) GetCluster(context.Context, *pb.GetClusterRequest) (*pb.GetClusterResponse, error) {
	return &pb.GetClusterResponse{WhyNotWell: "it knows no leader"}, nil
}

func TestANodeThatServesNoCallSaysWhy(t *testing.T) {
	f := newFixture(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	f.ok(err)
	server, unhealthy, dead := grpc.NewServer(), health.NewServer(), f.link()
	unhealthy.Shutdown()
	dead.cut(true)
	grpc_health_v1.RegisterHealthServer(server, unhealthy)
	pb.RegisterClusterServiceServer(server, leaderless{})
	go func() { _ = server.Serve(listener) }()
	defer server.Stop()

	cluster := f.connect(dead.address + "," + listener.Addr().String())
	go func() { _, _ = cluster.Publish(f.ctx, "orders", ticketrail.Message{}) }()
	f.logs("a node answers, but none serves calls: it knows no leader")
}
