package ticketrail_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/connectivity"

	"ticketrail.example/ticketrail"
	pb "ticketrail.example/ticketrail/v1"
)

func TestACertificateIsForTheHostOrTheClusterOrTheGivenName(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", ticketrail.QueueSettings{})
	ca := f.authority("Ours")
	for name, options := range map[string]ticketrail.Options{
		"ticketrail":  {Endpoints: "127.0.0.1:"},
		"127.0.0.1":   {Endpoints: "https://127.0.0.1:"},
		"localhost":   {Endpoints: "localhost:"},
		"broker.test": {Endpoints: "127.0.0.1:", ServerName: "broker.test"},
	} {
		options.Endpoints, options.CA = options.Endpoints+f.front(f.issue(ca, name, time.Hour)).port, ca.text()
		_, err := f.connectWith(options).Stats(f.ctx, "orders")
		f.ok(err)
	}
}

func TestEachRefusalSaysWhatWasWantedAndFound(t *testing.T) {
	f := newFixture(t)
	ca := f.authority("Ours")
	good, expired := f.front(f.issue(ca, "ticketrail", time.Hour)), f.front(f.issue(ca, "ticketrail", -time.Hour))
	strange, misnamed := f.front(f.issue(f.authority("Theirs"), "ticketrail", time.Hour)), f.front(f.issue(ca, "b.test", time.Hour))
	for words, options := range map[string]ticketrail.Options{
		"issued by `Theirs`, but `Options.CA` trusts only `Ours`; give the": {Endpoints: strange.address, CA: ca.text()},
		"issued by `Ours`, which is not among this machine's CAs":           {Endpoints: "https://" + good.address},
		"has another key": {Endpoints: good.address, CA: f.authority("Ours").text()},
		"is for `b.test`, not for `localhost` or `ticketrail`; connect by": {Endpoints: "localhost:" + misnamed.port, CA: ca.text()},
		"not for `c.test`; correct `Options.ServerName`":                   {Endpoints: good.address, CA: ca.text(), ServerName: "c.test"},
		"TLS with " + expired.address + " failed: its certificate expired": {Endpoints: expired.address + "," + strange.address, CA: ca.text()},
		"does not speak TLS; give the node a certificate, or connect":      {Endpoints: endpoints(t), CA: ca.text()},
	} {
		cluster := f.connectWith(options)
		// This call waits for a node, and the next one does not.
		_, err := pb.NewQueueAdminServiceClient(cluster.Conn()).PurgeQueue(f.ctx, &pb.PurgeQueueRequest{Queue: "orders"})
		f.fails(err, ticketrail.ErrTLSFailed, words)
		_, err = cluster.Publish(f.ctx, "orders", ticketrail.Message{})
		f.fails(err, ticketrail.ErrTLSFailed, words)
		f.fails(cluster.NewWorker(ticketrail.Consumer{Queue: "orders", Handler: newHolder().handle}).Start(f.ctx), ticketrail.ErrTLSFailed, words)
	}
	f.ok(f.ctx.Err())
}

func TestARefusedNodeIsToldAndLeftOut(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", ticketrail.QueueSettings{})
	ca := f.authority("Ours")
	good, expired := f.front(f.issue(ca, "ticketrail", time.Hour)), f.front(f.issue(ca, "ticketrail", -time.Hour))
	cluster := f.connectWith(ticketrail.Options{Endpoints: expired.address + "," + good.address, CA: ca.text()})
	_, err := cluster.Stats(f.ctx, "orders")
	f.ok(err)
	f.logs("TLS with " + expired.address + " failed: its certificate expired")

	// The other node may come back.
	good.cut(true)
	call := func(timeout time.Duration) error {
		short, end := context.WithTimeout(f.ctx, timeout)
		defer end()
		_, err := cluster.Stats(short, "orders")
		return err
	}
	f.until("the cut", func() bool { return call(300*time.Millisecond) != nil })
	err = call(4 * time.Second)
	f.fails(err, context.DeadlineExceeded, "no node answers. TLS with "+expired.address)
	f.equal(errors.Is(err, ticketrail.ErrTLSFailed), false)
}

func TestWorkersAndProducersWaitForANewCAAndReadItFromTheFile(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", ticketrail.QueueSettings{})
	old, next := f.authority("Old"), f.authority("Next")
	node, file := f.front(f.issue(old, "ticketrail", time.Hour)), f.file(old.text())
	cluster := f.connectWith(ticketrail.Options{Endpoints: node.address, CA: file})
	f.start(cluster, ticketrail.Consumer{Queue: "orders", Handler: newHolder().handle})
	producer, err := cluster.OpenProducer(f.ctx, "orders.txt")
	f.ok(err)

	node.certificate.Store(f.issue(next, "ticketrail", time.Hour))
	node.cut(false)
	f.until("the refusal", func() bool { _, err := cluster.Stats(f.ctx, "orders"); return errors.Is(err, ticketrail.ErrTLSFailed) })
	published := make(chan error)
	go func() { _, err := producer.Publish(f.ctx, "orders", 1, ticketrail.Message{}); published <- err }()
	f.logs("Publish waits for the cluster at " + node.address + ": TLS with")
	f.ok(os.WriteFile(file, []byte(old.text()+next.text()), 0o600))
	f.ok(<-published)
	f.acknowledged("orders", 1)
}

func TestACAIsReadAsPeopleKeepIt(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", ticketrail.QueueSettings{})
	ca := f.authority("Ours")
	node, windows := f.front(f.issue(ca, "ticketrail", time.Hour)), strings.ReplaceAll(ca.text(), "\n", "\r\n")
	wide := strings.Join(strings.Split(windows, ""), "\x00")
	for _, form := range []string{
		f.file("\ufeff" + windows), f.file("\xff\xfe" + wide + "\x00"), f.file("\xfe\xff\x00" + wide), f.file(wide + "\x00"),
		strings.TrimSpace(f.authority("Theirs").text()) + ca.text(),
		strings.ReplaceAll(ca.text(), "\n", "\n   "), "# ours\n" + f.authority("Theirs").text() + ca.text(),
	} {
		_, err := f.connectWith(ticketrail.Options{Endpoints: node.address, CA: form}).Stats(f.ctx, "orders")
		f.ok(err)
	}
}

func TestBadSettingsOfTLSAreNamedAndNoKeyIsShown(t *testing.T) {
	f := newFixture(t)
	ca, node := f.authority("Ours"), f.link().address
	text, key := ca.text(), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: []byte("secret")}))
	for _, one := range []struct{ ca, words string }{
		{f.file("") + ".gone", "cannot be read: no such file"},
		{f.file(""), "is empty"},
		{f.file(text[:300]), "is incomplete"},
		{f.file(text + text[:8]), "is incomplete"},
		{f.file(text[:100] + text[165:]), "has a damaged certificate"},
		{f.file("<html>"), "has no certificate: it is not PEM"},
		{f.file(string(ca.certificate.Raw)), "is binary"},
		{key, "has no certificate, only `PRIVATE KEY`"},
		{key[:40], "is incomplete"},
	} {
		_, err := ticketrail.Connect(ticketrail.Options{Endpoints: node, CA: one.ca})
		f.fails(err, ticketrail.ErrInvalid, one.words)
		f.equal(strings.HasSuffix(err.Error(), "(INVALID_CA)") && !strings.Contains(err.Error(), "c2VjcmV0"), true)
	}
	for words, options := range map[string]ticketrail.Options{
		"asked for by `Options.CA`":              {Endpoints: "http://" + node, CA: text},
		"asked for by `https://`":                {Endpoints: "https://" + node + ",http://" + node},
		"`Options.ServerName` is not a DNS name": {Endpoints: node, ServerName: "a.test:7400"},
	} {
		_, err := ticketrail.Connect(options)
		f.fails(err, ticketrail.ErrInvalid, words)
	}
}

func TestAHandshakeMayWaitAtABusyNode(t *testing.T) {
	f := newFixture(t)
	f.queue("orders", plain)
	ca := f.authority("Ours")
	certificate := f.issue(ca, "ticketrail", time.Hour)
	busy := f.linkWith(&tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		time.Sleep(5 * time.Second)
		return certificate, nil
	}})
	// After a failure, the client also replaces its connections every 2 s.
	busy.cut(true)
	cluster := f.connectWith(ticketrail.Options{Endpoints: busy.address, CA: ca.text()})
	f.until("a failure", func() bool { return cluster.Conn().GetState() == connectivity.TransientFailure })
	busy.mend()
	_, err := cluster.Stats(f.ctx, "orders")
	f.ok(err)
}

func TestAProblemOfTheClientsCertificateIsNamed(t *testing.T) {
	f := newFixture(t)
	ca, own := f.authority("Ours"), f.authority("ada")
	strict := f.linkWith(&tls.Config{
		Certificates: []tls.Certificate{*f.issue(ca, "ticketrail", time.Hour)}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: x509.NewCertPool(),
	})
	options := ticketrail.Options{Endpoints: strict.address, CA: ca.text()}
	_, err := f.connectWith(options).Stats(f.ctx, "orders")
	f.fails(err, ticketrail.ErrTLSFailed, "it asks for a client certificate")

	der, err := x509.MarshalECPrivateKey(own.key)
	f.ok(err)
	key := string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}))
	options.Certificate, options.Key = f.file("\ufeff"+own.text()), f.file("\xfe\xff\x00"+strings.Join(strings.Split(key, ""), "\x00"))
	_, err = f.connectWith(options).Stats(f.ctx, "orders")
	f.fails(err, ticketrail.ErrTLSFailed, "it does not accept this client's certificate")

	options.Certificate = f.file(ca.text() + own.text())
	for words, text := range map[string]string{
		"is not that of the first certificate": key, "is binary": string(der), "is incomplete": key[:80],
		"has a passphrase": string(pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: []byte("secret")})),
	} {
		options.Key = f.file(text)
		_, err = ticketrail.Connect(options)
		f.fails(err, ticketrail.ErrInvalid, words)
	}
}
