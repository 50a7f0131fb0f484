package ticketrail_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"ticketrail.example/ticketrail"
)

// authority is a CA, or a certificate that one has issued.
type authority struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

func (f *fixture) authority(name string) *authority {
	return f.sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, NotAfter: time.Now().Add(time.Hour),
	}, nil)
}

// issue makes a certificate for a DNS name or an IP address. With a negative time it has expired.
func (f *fixture) issue(ca *authority, name string, left time.Duration) *tls.Certificate {
	template := &x509.Certificate{NotAfter: time.Now().Add(left), DNSNames: []string{name}}
	if ip := net.ParseIP(name); ip != nil {
		template.DNSNames, template.IPAddresses = nil, []net.IP{ip}
	}
	issued := f.sign(template, ca)
	return &tls.Certificate{Certificate: [][]byte{issued.certificate.Raw}, PrivateKey: issued.key}
}

func (f *fixture) sign(template *x509.Certificate, ca *authority) *authority {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	f.ok(err)
	if ca == nil {
		ca = &authority{template, key}
	}
	template.SerialNumber, template.NotBefore = big.NewInt(time.Now().UnixNano()), time.Now().Add(-24*time.Hour)
	der, err := x509.CreateCertificate(rand.Reader, template, ca.certificate, &key.PublicKey, ca.key)
	f.ok(err)
	certificate, err := x509.ParseCertificate(der)
	f.ok(err)
	return &authority{certificate, key}
}

func (a *authority) text() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.certificate.Raw}))
}

func (f *fixture) file(content string) string {
	path := filepath.Join(f.TempDir(), "ca.pem")
	f.ok(os.WriteFile(path, []byte(content), 0o600))
	return path
}

// front is a link that shows a certificate. To a client it is a node with TLS.
type front struct {
	*link
	port        string
	certificate atomic.Pointer[tls.Certificate]
}

func (f *fixture) front(certificate *tls.Certificate) *front {
	front := &front{}
	front.certificate.Store(certificate)
	shown := func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return front.certificate.Load(), nil }
	front.link = f.linkWith(&tls.Config{GetCertificate: shown})
	_, front.port, _ = net.SplitHostPort(front.address)
	return front
}

func (f *fixture) linkWith(config *tls.Config) *link {
	config.NextProtos = []string{"h2"}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", config)
	f.ok(err)
	return f.linkAt(listener)
}

func (f *fixture) connectWith(options ticketrail.Options) *ticketrail.Cluster {
	f.Helper()
	options.Namespace, options.Logger = f.namespace, f.log
	cluster, err := ticketrail.Connect(options)
	f.ok(err)
	f.Cleanup(func() { _ = cluster.Close() })
	cluster.BePatient(deadline / 3)
	return cluster
}
