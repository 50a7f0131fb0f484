package ticketrail_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"ticketrail.example/ticketrail"
	pb "ticketrail.example/ticketrail/v1"
)

const secret = "trk1_hunter22"

// door stands for a node. It lets the secret in, and notes each `authorization`. TestANodeOfInitSecure logs in to a real one.
type door struct {
	pb.UnimplementedQueueAdminServiceServer
	seen lines
}

func (d *door) GetQueueStats(ctx context.Context, _ *pb.GetQueueStatsRequest) (*pb.GetQueueStatsResponse, error) {
	given, _ := metadata.FromIncomingContext(ctx)
	sent := strings.Join(given.Get("authorization"), ",")
	d.seen.Printf("%s", sent)
	if sent != "Bearer "+secret {
		_ = grpc.SetTrailer(ctx, metadata.Pairs("ticketrail-reason", "NOT_LOGGED_IN"))
		return nil, status.Error(codes.Unauthenticated, "the login is wrong")
	}
	return &pb.GetQueueStatsResponse{}, nil
}

func TestALoginIsRetriedOnlyWithAnotherToken(t *testing.T) {
	t.Parallel()
	ctx, end := context.WithTimeout(context.Background(), deadline)
	defer end()
	f, node, server := &fixture{T: t, ctx: ctx, log: &lines{}}, &door{}, grpc.NewServer()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	f.ok(err)
	pb.RegisterQueueAdminServiceServer(server, node)
	go func() { _ = server.Serve(listener) }()
	defer server.Stop()

	_, err = f.connectWith(ticketrail.Options{Endpoints: listener.Addr().String(), User: "Aladdin", Password: "open sesame"}).Stats(ctx, "orders")
	f.fails(err, ticketrail.ErrNotLoggedIn, "the login is wrong")
	file := f.file("\xff\xfeo\x00l\x00d\x00\r\x00\n\x00")
	cluster := f.connectWith(ticketrail.Options{Endpoints: listener.Addr().String(), TokenFile: file})
	_, err = cluster.Stats(ctx, "orders")
	f.fails(err, ticketrail.ErrNotLoggedIn, "")
	f.ok(os.WriteFile(file, []byte("\ufeff"+secret+"\r\n"), 0o600))
	_, err = cluster.Stats(ctx, "orders")
	f.ok(err)
	f.equal(node.seen.all(), []string{"Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ==", "Bearer old", "Bearer old", "Bearer " + secret})
}

func TestALoginThatCannotBeUsedIsNamedWithoutItsSecret(t *testing.T) {
	t.Parallel()
	f := &fixture{T: t, log: &lines{}}
	for words, options := range map[string]ticketrail.Options{
		"`Options.Token` and `Options.Certificate` are both": {Token: secret, Certificate: "a"},
		"without `Options.User`":                             {Password: secret},
		"without `Options.Password`":                         {User: "ada"},
		"without `Options.Key`":                              {Certificate: "a"},
		"a character that no token has":                      {Token: secret + " x"},
		"cannot be read":                                     {TokenFile: secret},
		"must contain only the token or password":            {TokenFile: f.file(secret + "\n" + secret)},
		"must name the PEM files":                            {Certificate: f.file(secret), Key: f.file(secret)},
		"not their text":                                     {Certificate: "a", Key: "-----BEGIN " + secret},
		"is not sent to 192.0.2.1:3":                         {Token: secret, Endpoints: "localhost:1,[::1]:2,192.0.2.1:3"},
	} {
		_, err := ticketrail.Connect(options)
		f.fails(err, ticketrail.ErrInvalid, words)
		f.equal(strings.Contains(fmt.Sprintf("%v %v %+v %#v", err, options, &options, options), secret), false)
	}
}
