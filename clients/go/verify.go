package ticketrail

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"time"
	"unicode"
)

// Each certificate of `ticketrail init --secure` has this name.
const clusterName = "ticketrail"

var dnsName = regexp.MustCompile(`^([\w-]{1,63}\.)*[\w-]{1,63}\.?$`)

var certificateAlert = regexp.MustCompile(`remote error: tls: .*(certificate|error decrypting)`)

// verifier has the rule of trust: a trusted CA has issued the certificate for the node's host or for clusterName, or else for serverName.
type verifier struct {
	trust      atomic.Pointer[trust]
	serverName string
	login      *login
	// The option or the variable that gave the name, and all that ask for TLS. Sentences name them.
	nameSetting, askedBy string
}

// untrusted says why a certificate is refused, and what to do. It calls the node "it".
type untrusted struct{ sentence string }

func (u *untrusted) Error() string {
	return "its certificate " + u.sentence
}

// newVerifier returns nil if nothing asks for TLS.
func newVerifier(options Options, login *login) (*verifier, error) {
	caSetting, ca := optionOrVariable("Options.CA", options.CA, "TICKETRAIL_CA")
	v := &verifier{login: login}
	v.nameSetting, v.serverName = optionOrVariable("Options.ServerName", options.ServerName, "TICKETRAIL_SERVER_NAME")
	var asking []string
	if strings.Contains(options.Endpoints, "https://") {
		asking = append(asking, "`https://`")
	}
	if ca != "" {
		asking = append(asking, "`"+caSetting+"`")
	}
	if v.serverName != "" {
		asking = append(asking, "`"+v.nameSetting+"`")
	}
	if login.certificateFile != "" {
		asking = append(asking, "`"+login.setting+"`")
	}
	v.askedBy, v.serverName = strings.Join(asking, " and "), strings.Trim(v.serverName, "[]")
	switch {
	case v.askedBy == "":
		return nil, nil
	case strings.Contains(options.Endpoints, "http://"):
		return nil, invalid("`http://` is unencrypted, but TLS is asked for by %s: write all nodes with `https://`, or leave that out", v.askedBy)
	case v.serverName != "" && net.ParseIP(v.serverName) == nil && !dnsName.MatchString(v.serverName):
		return nil, invalid("`%s` is not a DNS name or IP address: write it without a scheme and a port", v.nameSetting)
	case ca == "":
		v.trust.Store(&trust{})
		return v, nil
	}
	given, err := newTrust(caSetting, ca)
	v.trust.Store(given)
	return v, err
}

func optionOrVariable(option, value, variable string) (string, string) {
	if value != "" {
		return option, value
	}
	return variable, os.Getenv(variable)
}

// config is for one handshake with a node of this host.
func (v *verifier) config(host string) *tls.Config {
	wanted := []string{host, clusterName}
	if v.serverName != "" || host == clusterName {
		wanted = []string{firstSet(v.serverName, host)}
	}
	return &tls.Config{
		ServerName: wanted[0], MinVersion: tls.VersionTLS12, GetClientCertificate: v.login.clientCertificate,
		// Go's own verification knows one name only. VerifyConnection takes its place.
		InsecureSkipVerify: true,
		VerifyConnection:   func(state tls.ConnectionState) error { return v.verify(state.PeerCertificates, wanted) },
	}
}

func (v *verifier) verify(chain []*x509.Certificate, wanted []string) error {
	known := v.trust.Load()
	err := checkIssuer(known, chain)
	if err != nil {
		// The cluster may have a new CA, which the file has got since it was read.
		if again := known.readAgain(); again != nil {
			v.trust.Store(again)
			err = checkIssuer(again, chain)
		}
	}
	if err != nil {
		return err
	}
	leaf := chain[0]
	for _, name := range wanted {
		if leaf.VerifyHostname(name) == nil {
			return nil
		}
	}
	found := append([]string(nil), leaf.DNSNames...)
	for _, ip := range leaf.IPAddresses {
		found = append(found, ip.String())
	}
	wayOut := "connect by one of its names, or give one as Options.ServerName or in TICKETRAIL_SERVER_NAME"
	if len(found) == 0 {
		wayOut = "give the node a certificate with a subject alternative name"
	} else if v.serverName != "" {
		wayOut = fmt.Sprintf("correct `%s`, or leave it out", v.nameSetting)
	}
	return refuse("is for %s, not for `%s`; %s", quoted(found), strings.Join(wanted, "` or `"), wayOut)
}

func checkIssuer(known *trust, chain []*x509.Certificate) error {
	leaf, intermediates, now := chain[0], x509.NewCertPool(), time.Now()
	for _, certificate := range chain[1:] {
		intermediates.AddCert(certificate)
	}
	_, err := leaf.Verify(x509.VerifyOptions{Roots: known.roots, Intermediates: intermediates, CurrentTime: now})
	var flawed x509.CertificateInvalidError
	switch {
	case err == nil:
		return nil
	case now.After(leaf.NotAfter):
		return refuse("expired on %s, and this machine's clock says %s; renew it (`ticketrail certificate renew`), or correct the clock",
			timeText(leaf.NotAfter), timeText(now))
	case now.Before(leaf.NotBefore):
		return refuse("is valid only from %s, and this machine's clock says %s; correct the clock", timeText(leaf.NotBefore), timeText(now))
	case errors.As(err, &flawed) && flawed.Reason == x509.Expired:
		return refuse("needs the CA `%s`, which is valid from %s to %s, and this machine's clock says %s; renew that CA, or correct the clock",
			nameText(flawed.Cert.Subject), timeText(flawed.Cert.NotBefore), timeText(flawed.Cert.NotAfter), timeText(now))
	case errors.As(err, &flawed) && flawed.Reason == x509.IncompatibleUsage:
		return refuse("is a client's (`%s`); give the node one for server authentication", nameText(leaf.Subject))
	case strings.Contains(err.Error(), "insecure algorithm"):
		// Go reports this and the next as an unknown authority, with the cause only in the text.
		return refuse("or that of a CA is signed with SHA-1 or MD5; issue it again with SHA-256")
	case strings.Contains(err.Error(), "cannot sign this kind"):
		return refuse("was issued by a certificate that is not a CA; give the issuer `CA:TRUE` and `keyCertSign`")
	case errors.As(err, &x509.UnknownAuthorityError{}), errors.As(err, &x509.SystemRootsError{}):
		issuer := nameText(chain[len(chain)-1].Issuer)
		return refuse("was issued by `%s`, %s; give the cluster's CA, such as `ticketrail-ca.pem`, as Options.CA or in TICKETRAIL_CA",
			issuer, known.insteadOf(issuer))
	}
	return refuse("is not valid: %v; give the node a new one", err)
}

// refusal says why a handshake has failed. It is empty if only the connection has, so that another attempt may succeed.
func (v *verifier) refusal(err error) string {
	var certificate *untrusted
	switch {
	case errors.As(err, &certificate):
		return certificate.Error()
	case errors.Is(err, errKeyNotSupported):
		return err.Error()
	case certificateAlert.MatchString(err.Error()) && v.login.certificateFile == "":
		return fmt.Sprintf("it asks for a client certificate (%v); give Options.Certificate and Options.Key", err)
	case certificateAlert.MatchString(err.Error()):
		return fmt.Sprintf("it does not accept this client's certificate in %s (%v); check its dates, its issuer, the size of its key, and that it has X.509 version 3",
			v.login.certificateFile, err)
	case strings.Contains(err.Error(), "failed to parse certificate"):
		return fmt.Sprintf("Go cannot read its certificate (%v); give the node a new one", err)
	case errors.As(err, &tls.RecordHeaderError{}):
		return "it does not speak TLS; give the node a certificate, or connect without " + v.askedBy
	case strings.Contains(err.Error(), "no application protocol"):
		return "this port serves another protocol; connect to the node's `listen` (7400), not to its `peer_listen` (7500)"
	case strings.Contains(err.Error(), "tls: "):
		return fmt.Sprintf("the TLS handshake failed (%v); check that this is the port for clients of a node", err)
	}
	return ""
}

func refuse(format string, values ...any) error {
	return &untrusted{fmt.Sprintf(format, values...)}
}

func quoted(names []string) string {
	if len(names) == 0 {
		return "no name"
	}
	told := printable("`" + strings.Join(names[:clamp(len(names), 1, namesToldMax)], "`, `") + "`")
	if len(names) > namesToldMax {
		return fmt.Sprintf("%s and %d more", told, len(names)-namesToldMax)
	}
	return told
}

func nameText(name pkix.Name) string {
	return printable(fmt.Sprintf("%.200s", firstSet(name.CommonName, name.String())))
}

func printable(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsControl), "")
}

func timeText(moment time.Time) string {
	return moment.UTC().Format("2006-01-02 15:04 UTC")
}
