package ticketrail

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
)

// handshakes makes the connections of a cluster with TLS, and remembers how the last one to each address ended: gRPC tells a call only of one.
// Without TLS it is nil, on which explained and isAnyTrusted work, too.
type handshakes struct {
	credentials.TransportCredentials
	verifier *verifier
	nodes    []*node
	logger   Logger
	// The number of handshakes that run, for each node.
	underWay []atomic.Int32

	mutex sync.Mutex
	// For each node, by its addresses.
	verdicts []map[string]verdict
	// Closed while all nodes are refused.
	allRefused    chan struct{}
	areAllRefused bool
}

// verdict is on one address. It is neither trusted nor refused if it did not answer.
type verdict struct {
	isKnown, isTrusted, isLogged bool
	refusal                      string
}

// dialed is a connection that knows its address as gRPC has it.
type dialed struct {
	net.Conn
	address string
}

// unconfirmed tells how its first read ends. In TLS 1.3 the refusal of a client's certificate comes only then.
type unconfirmed struct {
	net.Conn
	first sync.Once
	tell  func(error)
}

func (u *unconfirmed) Read(data []byte) (int, error) {
	count, err := u.Conn.Read(data)
	u.first.Do(func() { u.tell(err) })
	return count, err
}

// Write looks for the refusal if it fails, since gRPC then closes the connection unread.
func (u *unconfirmed) Write(data []byte) (int, error) {
	count, err := u.Conn.Write(data)
	if err != nil {
		u.first.Do(func() {
			_ = u.SetReadDeadline(time.Now().Add(retryPause))
			_, cause := u.Conn.Read(make([]byte, 1))
			u.tell(cause)
		})
	}
	return count, err
}

func newHandshakes(verifier *verifier, nodes []*node, logger Logger) *handshakes {
	return &handshakes{
		TransportCredentials: credentials.NewTLS(nil), verifier: verifier, nodes: nodes, logger: logger,
		verdicts: make([]map[string]verdict, len(nodes)), allRefused: make(chan struct{}), underWay: make([]atomic.Int32, len(nodes)),
	}
}

func (h *handshakes) dialOptions() []grpc.DialOption {
	return []grpc.DialOption{grpc.WithTransportCredentials(h), grpc.WithContextDialer(h.dial)}
}

// Clone serves gRPC. All its connections share the verdicts.
func (h *handshakes) Clone() credentials.TransportCredentials {
	return h
}

// ClientHandshake serves gRPC. The authority is the ServerName of the address, which ends in the index of its node.
func (h *handshakes) ClientHandshake(ctx context.Context, authority string, plain net.Conn) (net.Conn, credentials.AuthInfo, error) {
	var renewals, index int
	if _, err := fmt.Sscanf(authority, encryptedNodeName, &renewals, &index); err != nil || index >= len(h.nodes) {
		return nil, nil, fmt.Errorf("`%s` is none of the nodes", authority)
	}
	address := plain.RemoteAddr().String()
	if own, is := plain.(dialed); is {
		plain, address = own.Conn, own.address
	}
	config := h.verifier.config(h.nodes[index].host)
	h.underWay[index].Add(1)
	defer h.underWay[index].Add(-1)
	encrypted, info, err := credentials.NewTLS(config).ClientHandshake(ctx, config.ServerName, plain)
	if err == nil {
		encrypted = &unconfirmed{Conn: encrypted, tell: func(err error) {
			if err == nil {
				h.note(index, address, verdict{isTrusted: true})
			} else if !errors.Is(err, net.ErrClosed) {
				h.note(index, address, verdict{refusal: h.verifier.refusal(err)})
			}
		}}
	} else if ctx.Err() != context.Canceled {
		h.note(index, address, verdict{refusal: h.verifier.refusal(err)})
	}
	return encrypted, info, err
}

func (h *handshakes) dial(ctx context.Context, address string) (net.Conn, error) {
	connection, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, "tcp", address)
	if err == nil {
		return dialed{connection, address}, nil
	}
	if ctx.Err() != context.Canceled {
		for index := range h.nodes {
			h.note(index, address, verdict{})
		}
	}
	return nil, err
}

// expect takes the addresses that a node has now.
func (h *handshakes) expect(index int, addresses []string) {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	kept := map[string]verdict{}
	for _, address := range addresses {
		kept[address] = h.verdicts[index][address]
	}
	h.verdicts[index] = kept
	h.sumUp()
}

func (h *handshakes) note(index int, address string, latest verdict) {
	for _, line := range h.record(index, address, latest) {
		h.logger.Printf("%s", line)
	}
}

// record returns the lines for the log: one for each refused address, once, and only where no error of a call tells it.
func (h *handshakes) record(index int, address string, latest verdict) (lines []string) {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	before, isExpected := h.verdicts[index][address]
	if !isExpected {
		return nil
	}
	latest.isKnown, latest.isLogged = true, before.isLogged && !latest.isTrusted
	h.verdicts[index][address] = latest
	if hasTrusted := h.sumUp(); !hasTrusted {
		return nil
	}
	for index, verdicts := range h.verdicts {
		for address, one := range verdicts {
			if one.refusal != "" && !one.isLogged {
				one.isLogged = true
				verdicts[address] = one
				lines = append(lines, fmt.Sprintf("TLS with %s failed: %s", h.nodes[index], one.refusal))
			}
		}
	}
	return lines
}

func (h *handshakes) isAnyTrusted() bool {
	if h == nil {
		return true
	}
	h.mutex.Lock()
	defer h.mutex.Unlock()
	return h.sumUp()
}

// sumUp needs the mutex. An address that does not answer does not count: `localhost` may have one on which no node listens.
func (h *handshakes) sumUp() (hasTrusted bool) {
	areAllRefused := true
	for _, verdicts := range h.verdicts {
		isRefused := false
		for _, one := range verdicts {
			isRefused, hasTrusted = isRefused || one.refusal != "", hasTrusted || one.isTrusted
			areAllRefused = areAllRefused && one.isKnown && !one.isTrusted
		}
		areAllRefused = areAllRefused && isRefused
	}
	if areAllRefused && !h.areAllRefused {
		close(h.allRefused)
	} else if !areAllRefused && h.areAllRefused {
		h.allRefused = make(chan struct{})
	}
	h.areAllRefused = areAllRefused
	return hasTrusted
}

// interrupt ends an attempt when all nodes are refused, for which gRPC would wait. It continues until the context is done.
func (h *handshakes) interrupt(attempt context.Context, end context.CancelFunc) {
	h.mutex.Lock()
	allRefused := h.allRefused
	h.mutex.Unlock()
	go func() {
		select {
		case <-allRefused:
			end()
		case <-attempt.Done():
		}
	}()
}

// explained turns an error that no node gave into TLS_FAILED if all nodes are refused. If some are, it says so.
func (h *handshakes) explained(failure *Error) *Error {
	if h == nil || failure.Reason != "" || !failure.Is(ErrUnavailable) {
		return failure
	}
	h.mutex.Lock()
	defer h.mutex.Unlock()
	switch sentence := h.sentence(); {
	case h.areAllRefused:
		return &Error{Code: codes.Unavailable, Reason: "TLS_FAILED", Message: sentence, Metadata: map[string]string{}}
	case sentence != "":
		return &Error{Code: failure.Code, Message: "no node answers. " + sentence, Metadata: failure.Metadata}
	}
	return failure
}

// sentence needs the mutex. Nodes with the same fault share one.
func (h *handshakes) sentence() string {
	nodes := map[string][]string{}
	for index, verdicts := range h.verdicts {
		isNamed := map[string]bool{"": true}
		for _, one := range verdicts {
			if !isNamed[one.refusal] {
				isNamed[one.refusal] = true
				nodes[one.refusal] = append(nodes[one.refusal], h.nodes[index].String())
			}
		}
	}
	var sentences []string
	for refusal, some := range nodes {
		sentences = append(sentences, fmt.Sprintf("TLS with %s failed: %s", strings.Join(some, ","), refusal))
	}
	sort.Strings(sentences)
	return strings.Join(sentences, ". ")
}
