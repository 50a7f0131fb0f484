package ticketrail_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"ticketrail.example/ticketrail"
	pb "ticketrail.example/ticketrail/v1"
)

// Generous, for a machine under load.
const deadline = 90 * time.Second

// fixture is a namespace of one test, on the cluster of TICKETRAIL_ENDPOINTS.
type fixture struct {
	*testing.T
	*ticketrail.Cluster
	ctx       context.Context
	namespace string
	log       *lines
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	ctx, end := context.WithTimeout(context.Background(), deadline)
	t.Cleanup(end)
	f := &fixture{T: t, ctx: ctx, namespace: "go-" + ticketrail.NewID(), log: &lines{}}
	f.Cluster = f.connect(endpoints(t))
	_, err := pb.NewTopologyServiceClient(f.Conn()).CreateNamespace(ctx, &pb.CreateNamespaceRequest{Name: f.namespace})
	f.ok(err)
	return f
}

func endpoints(t *testing.T) string {
	if os.Getenv("TICKETRAIL_ENDPOINTS") == "" {
		t.Fatal("set TICKETRAIL_ENDPOINTS to host:port of a node for tests, such as one of `ticketrail dev`")
	}
	return os.Getenv("TICKETRAIL_ENDPOINTS")
}

func (f *fixture) connect(endpoints string) *ticketrail.Cluster {
	cluster := f.connectWithUsualLimits(endpoints)
	cluster.BePatient(deadline / 3)
	return cluster
}

func (f *fixture) connectWithUsualLimits(endpoints string) *ticketrail.Cluster {
	cluster, err := ticketrail.Connect(ticketrail.Options{Endpoints: endpoints, Namespace: f.namespace, Logger: f.log})
	f.ok(err)
	f.Cleanup(func() { _ = cluster.Close() })
	return cluster
}

// queue creates a queue with these messages.
func (f *fixture) queue(name string, settings ticketrail.QueueSettings, bodies ...string) {
	f.Helper()
	f.ok(f.CreateQueue(f.ctx, name, settings))
	f.publish(name, bodies...)
}

func (f *fixture) publish(queue string, bodies ...string) {
	f.Helper()
	_, err := f.PublishBatch(f.ctx, queue, messages(bodies...))
	f.ok(err)
}

func (f *fixture) receive(queue string) *ticketrail.Delivery {
	f.Helper()
	deliveries, err := f.Receive(f.ctx, queue, ticketrail.ReceiveOptions{Wait: 20 * time.Second})
	f.ok(err)
	f.equal(len(deliveries), 1)
	return deliveries[0]
}

// start starts a worker, which is stopped at the end of the test.
func (f *fixture) start(cluster *ticketrail.Cluster, consumers ...ticketrail.Consumer) *ticketrail.Worker {
	f.Helper()
	worker := cluster.NewWorker(consumers...)
	f.ok(worker.Start(f.ctx))
	f.Cleanup(func() { _ = worker.Stop(over()) })
	return worker
}

func (f *fixture) stats(queue string) *pb.QueueStats {
	f.Helper()
	stats, err := f.Stats(f.ctx, queue)
	f.ok(err)
	return stats
}

func (f *fixture) acknowledged(queue string, count int) {
	f.Helper()
	f.until(fmt.Sprint(count, " acknowledged in ", queue), func() bool { return f.stats(queue).Acknowledged == uint64(count) })
}

func (f *fixture) logs(text string) {
	f.Helper()
	f.until("the line "+text, func() bool { return f.log.count(text) > 0 })
}

func (f *fixture) until(what string, holds func() bool) {
	f.Helper()
	for !holds() {
		if f.ctx.Err() != nil {
			f.Fatalf("waited in vain for %s; the log has %q", what, f.log.all())
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func (f *fixture) ok(err error) {
	f.Helper()
	if err != nil {
		f.Fatalf("%v; the log has %q", err, f.log.all())
	}
}

func (f *fixture) fails(err, kind error, words string) {
	f.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), words) {
		f.Fatalf("got %v, want %q with %q", err, kind, words)
	}
}

func (f *fixture) equal(got, want any) {
	f.Helper()
	if !reflect.DeepEqual(got, want) {
		f.Fatalf("got %v, want %v; the log has %q", got, want, f.log.all())
	}
}

func messages(bodies ...string) (all []ticketrail.Message) {
	for _, body := range bodies {
		all = append(all, ticketrail.Message{Body: []byte(body)})
	}
	return all
}

func numbers(count int) (bodies []string) {
	for number := 0; number < count; number++ {
		bodies = append(bodies, fmt.Sprint(number))
	}
	return bodies
}

// over is a context that has ended.
func over() context.Context {
	ctx, end := context.WithCancel(context.Background())
	end()
	return ctx
}

// lines is a log, or what handlers have seen.
type lines struct {
	mutex sync.Mutex
	lines []string
}

func (l *lines) Printf(format string, values ...any) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.lines = append(l.lines, fmt.Sprintf(format, values...))
}

func (l *lines) all() []string {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return append([]string(nil), l.lines...)
}

func (l *lines) count(text string) (count int) {
	for _, line := range l.all() {
		if strings.Contains(line, text) {
			count++
		}
	}
	return count
}

// holder is a handler that keeps the messages "slow" until it is let go, and acknowledges all.
type holder struct {
	begun lines
	letGo chan struct{}
}

func newHolder() *holder {
	return &holder{letGo: make(chan struct{})}
}

func (h *holder) handle(ctx context.Context, delivery *ticketrail.Delivery) error {
	h.begun.Printf("%s", delivery.Text())
	if delivery.Text() != "slow" {
		return nil
	}
	select {
	case <-h.letGo:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// link is a way to the first node that a test can break.
type link struct {
	address string
	mutex   sync.Mutex
	isCut   bool
	pairs   [][2]net.Conn
}

func (f *fixture) link() *link {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	f.ok(err)
	return f.linkAt(listener)
}

func (f *fixture) linkAt(listener net.Listener) *link {
	l := &link{address: listener.Addr().String()}
	f.Cleanup(func() { _ = listener.Close(); l.cut(true) })
	node, _, _ := strings.Cut(strings.TrimPrefix(endpoints(f.T), "http://"), ",")
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			l.join(client, node)
		}
	}()
	return l
}

func (l *link) join(client net.Conn, node string) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.isCut {
		_ = client.Close()
		return
	}
	server, err := net.Dial("tcp", node)
	if err != nil {
		_ = client.Close()
		return
	}
	l.pairs = append(l.pairs, [2]net.Conn{client, server})
	go func() { _, _ = io.Copy(client, server) }()
	go func() { _, _ = io.Copy(server, client) }()
}

// cut closes all connections, and says whether new ones are refused.
func (l *link) cut(refuses bool) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	for _, pair := range l.pairs {
		_, _ = pair[0].Close(), pair[1].Close()
	}
	l.pairs, l.isCut = nil, refuses
}

// mend lets new connections through.
func (l *link) mend() {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.isCut = false
}

// mute keeps the connections, and passes no more answers on.
func (l *link) mute() {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	for _, pair := range l.pairs {
		_ = pair[0].SetWriteDeadline(time.Now())
	}
}
