package ticketrail

import (
	"context"
	"fmt"
	"net"
	"reflect"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
)

// Names are looked up, and connections replaced, so often.
const renewedAfter = 2 * time.Second

// With TLS, the ServerName of an address has the number of renewals and the index of its node. It is never sent in a handshake.
const encryptedNodeName = "ticketrail-%d-%d"

type node struct {
	host, port string
	ips        []string // as they were last found
	isMissed   bool     // the log has said that the name is not found
	renewals   int
}

func (n *node) String() string {
	return net.JoinHostPort(n.host, n.port)
}

// nodes tells gRPC all addresses of all names, also when they change.
type nodes struct {
	all      []*node
	resolver *manual.Resolver
	told     atomic.Pointer[[]resolver.Address]
	logger   Logger
	// Nil without TLS.
	handshakes *handshakes
}

// newNodes reads `a:7400,[fd00::2]:7400,7401` as the command line does: a port alone belongs to the host before it.
func newNodes(text string, verifier *verifier, login *login, logger Logger) (*nodes, error) {
	if strings.ContainsAny(text, "@?") {
		// Without the text, which may have a password.
		return nil, invalid("an endpoint takes no user, password or query: write nodes as host:port,host:port")
	}
	n := &nodes{resolver: manual.NewBuilderWithScheme("nodes"), logger: logger}
	for _, part := range strings.Split(strings.NewReplacer("http://", "", "https://", "").Replace(text), ",") {
		if part = strings.Trim(part, " /"); part == "" {
			continue
		}
		host, port, err := net.SplitHostPort(part)
		if err != nil && len(n.all) > 0 {
			host, port = n.all[len(n.all)-1].host, part
		}
		if _, err := strconv.ParseUint(port, 10, 16); err != nil || host == "" || strings.Contains(host, "/") {
			return nil, invalid("`%s` is not host:port: write nodes as 10.0.0.1:7400,name:7400,[fd00::3]:7400", part)
		}
		n.all = append(n.all, &node{host: host, port: port})
	}
	if len(n.all) == 0 {
		return nil, invalid("the list of nodes is empty: write it as host:port,host:port")
	}
	if verifier != nil {
		n.handshakes = newHandshakes(verifier, n.all, logger)
	} else if err := login.checkPlain(n.all); err != nil {
		return nil, err
	}
	addresses := n.lookUp()
	n.told.Store(&addresses)
	n.resolver.InitialState(resolver.State{Addresses: addresses})
	return n, nil
}

// follow continues until the connection is closed. Where no node serves, it has gRPC connect anew: behind a balancer only a new connection leads
// to another node.
func (n *nodes) follow(connection *grpc.ClientConn) {
	for {
		time.Sleep(renewedAfter)
		switch connection.GetState() {
		case connectivity.Shutdown:
			return
		case connectivity.TransientFailure:
			for index, one := range n.all {
				// A handshake that waits at a busy node would lose its place.
				if n.handshakes == nil || n.handshakes.underWay[index].Load() == 0 {
					one.renewals++
				}
			}
		}
		if addresses := n.lookUp(); !reflect.DeepEqual(addresses, *n.told.Load()) {
			n.told.Store(&addresses)
			n.resolver.UpdateState(resolver.State{Addresses: addresses})
		}
	}
}

func (n *nodes) lookUp() (addresses []resolver.Address) {
	var lookups sync.WaitGroup
	for _, one := range n.all {
		lookups.Add(1)
		go func(one *node) { defer lookups.Done(); one.lookUp(n.logger) }(one)
	}
	lookups.Wait()
	for index, one := range n.all {
		var own []string
		for _, ip := range one.ips {
			own = append(own, net.JoinHostPort(ip, one.port))
		}
		// To gRPC an address with another ServerName is another address.
		name := fmt.Sprint("ticketrail-", one.renewals)
		if n.handshakes != nil {
			name = fmt.Sprintf(encryptedNodeName, one.renewals, index)
			n.handshakes.expect(index, own)
		}
		for _, address := range own {
			addresses = append(addresses, resolver.Address{Addr: address, ServerName: name})
		}
	}
	return addresses
}

// lookUp keeps the last addresses of a name that is not found: its node is down, or the name server is.
func (n *node) lookUp(logger Logger) {
	ctx, end := context.WithTimeout(context.Background(), 10*time.Second)
	defer end()
	if ips, err := net.DefaultResolver.LookupHost(ctx, n.host); err == nil {
		sort.Strings(ips)
		n.ips = ips
	} else if n.ips == nil && !n.isMissed {
		n.isMissed = true
		logger.Printf("the name `%s` is not found, and is looked up again later: %v", n.host, err)
	}
}
