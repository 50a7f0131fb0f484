// Package ticketrail is the Go client of Ticketrail, a replicated message broker.
//
// Begin with [Connect]. A [Cluster] declares queues and streams, publishes and receives. A [Worker] calls handlers for their messages. Every
// call is retried through elections and node failures until it is done, is refused, or its context is done.
//
// The generated stubs are in the package ticketrail.example/ticketrail/v1. They work on [Cluster.Conn]. Programs written for release 0.3.0 or
// later keep working with newer releases, provided that struct literals name their fields.
package ticketrail

import (
	"fmt"
	"log"
	"os"
	"path/filepath"
	"regexp"

	"google.golang.org/grpc"

	pb "ticketrail.example/ticketrail/v1"
)

// Options configure the connection to a cluster. The zero value is ready to use.
type Options struct {
	// Endpoints lists the nodes, such as "a:7400,b:7400,[fd00::3]:7400". The default is the variable TICKETRAIL_NODES, then
	// TICKETRAIL_ENDPOINTS, then the nodes of `ticketrail dev`.
	Endpoints string
	// Namespace contains the queues and exchanges. The default is the variable TICKETRAIL_NAMESPACE, then "default".
	Namespace string
	// Name is how operators see this program among the consumers of a queue. The default is [DefaultName].
	Name string
	// Logger gets a line for each failed message and each outage, and never a body. The default is the standard logger.
	Logger Logger
	// DebugLogger gets the stack of each handler that panics. By default stacks are not logged.
	DebugLogger Logger
	// CA is the certificate authority of a cluster with TLS: the path of a file such as ticketrail-ca.pem, or PEM text. It enables TLS. The
	// default is the variable TICKETRAIL_CA. Without one, Endpoints with "https://" are verified with the CAs of the system. The client never
	// falls back to plaintext, and "http://" with a CA is [ErrInvalid]. A node whose certificate is refused is skipped and logged, and the file
	// is read again, so a new CA needs no restart.
	CA string
	// ServerName is the name that each node's certificate must have. It enables TLS, too. The default is the variable TICKETRAIL_SERVER_NAME.
	// Without one, a certificate must be for the node's host or for "ticketrail".
	ServerName string

	// Token authenticates the client. If this and the next five are empty, the variables TICKETRAIL_TOKEN, TICKETRAIL_TOKEN_FILE,
	// TICKETRAIL_USER, TICKETRAIL_PASSWORD or TICKETRAIL_PASSWORD_FILE, TICKETRAIL_CERTIFICATE and TICKETRAIL_KEY are used. Without credentials
	// the user is `anonymous`. A token or a password needs TLS, except on loopback.
	Token string
	// TokenFile is the path of a file with the token. It is read again when the cluster refuses the token. If the token had worked, the client
	// waits up to 5 s for a new one.
	TokenFile string
	// User and Password authenticate the client with a password.
	User, Password string
	// Certificate and Key are the paths of the PEM files of a client certificate for authentication. They enable TLS, and are read again for
	// each connection.
	Certificate, Key string
}

// String omits the token and the password.
func (o Options) String() string {
	return fmt.Sprintf("ticketrail.Options{Endpoints: %q, Namespace: %q, Name: %q, User: %q, ...}", o.Endpoints, o.Namespace, o.Name, o.User)
}

// GoString omits them, too.
func (o Options) GoString() string {
	return o.String()
}

// Logger must accept lines from many goroutines. A *log.Logger implements it.
type Logger interface {
	Printf(format string, values ...any)
}

// Cluster is a connection to all nodes. One is enough for a program: it is safe for concurrent use.
type Cluster struct {
	options      Options
	limits       timeLimits
	calls        *repeater
	login        *login
	conn         *grpc.ClientConn
	publisher    pb.PublisherServiceClient
	consumer     pb.ConsumerServiceClient
	topology     pb.TopologyServiceClient
	queues       pb.QueueAdminServiceClient
	streams      pb.StreamServiceClient
	messages     pb.MessageServiceClient
	transactions pb.TransactionServiceClient
	statuses     pb.StatusServiceClient
	schedules    pb.ScheduleServiceClient
}

// The file name of this program, as one word.
var program = regexp.MustCompile(`[^A-Za-z0-9.+-]`).ReplaceAllString(fmt.Sprintf("%.50s", filepath.Base(os.Args[0])), "_")

// DefaultName is the file name of this program and its process id.
func DefaultName() string {
	return fmt.Sprintf("%s (%d)", program, os.Getpid())
}

// Connect does not wait for a node, so a program may start before its cluster. It fails only for endpoints, a CA or credentials that it cannot
// use, such as two credentials at once. The error is [ErrInvalid]; the reasons for the last two are INVALID_CA and INVALID_LOGIN.
func Connect(options Options) (*Cluster, error) {
	options.Endpoints = firstSet(options.Endpoints, os.Getenv("TICKETRAIL_NODES"), os.Getenv("TICKETRAIL_ENDPOINTS"), "127.0.0.1:7400,7401,7402")
	options.Namespace = firstSet(options.Namespace, os.Getenv("TICKETRAIL_NAMESPACE"))
	options.Name = firstSet(options.Name, DefaultName())
	if options.Logger == nil {
		options.Logger = log.Default()
	}
	login, err := newLogin(options)
	if err != nil {
		return nil, err
	}
	verifier, err := newVerifier(options, login)
	if err != nil {
		return nil, err
	}
	// Somebody may print a Cluster, and the text of a CA may have a key in it.
	options.CA, options.Token, options.Password = "", "", ""
	known, err := newNodes(options.Endpoints, verifier, login, options.Logger)
	if err != nil {
		return nil, err
	}
	calls := &repeater{options: options, handshakes: known.handshakes}
	conn, err := dial(calls, known, login)
	if err != nil {
		return nil, err
	}
	return &Cluster{
		options:      options,
		limits:       timeLimits{silence: silenceMax, lastReleases: lastReleasesTimeout, lastCommit: lastCommitTimeout, settings: settingsTimeout},
		calls:        calls,
		login:        login,
		conn:         conn,
		publisher:    pb.NewPublisherServiceClient(conn),
		consumer:     pb.NewConsumerServiceClient(conn),
		topology:     pb.NewTopologyServiceClient(conn),
		queues:       pb.NewQueueAdminServiceClient(conn),
		streams:      pb.NewStreamServiceClient(conn),
		messages:     pb.NewMessageServiceClient(conn),
		transactions: pb.NewTransactionServiceClient(conn),
		statuses:     pb.NewStatusServiceClient(conn),
		schedules:    pb.NewScheduleServiceClient(conn),
	}, nil
}

// Conn is the connection, for the generated stubs. Their calls get the cluster's namespace and credentials, fail with an [*Error], and are
// retried. So give each PublishRequest a RequestId or a Producer, each TransactRequest a RequestId, and each ReceiveRequest a ReceiveAttemptId.
// Streaming calls are not reopened.
func (c *Cluster) Conn() *grpc.ClientConn {
	return c.conn
}

// Close closes the connection, and cancels every call on it. Stop workers first.
func (c *Cluster) Close() error {
	return c.conn.Close()
}

func firstSet(values ...string) string {
	for _, value := range values {
		if value != "" {
			return value
		}
	}
	return ""
}
