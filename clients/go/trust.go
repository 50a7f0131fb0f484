package ticketrail

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"google.golang.org/grpc/codes"
)

// trust is the certificate authorities (CAs) that a client trusts. The zero value is those of the system.
// No error shows the text that was given, which may contain a key.
type trust struct {
	roots    *x509.CertPool
	subjects []string
	// What sentences call it, and its file if it has one.
	origin, path string
}

// newTrust reads PEM text, or the file of a path. The setting is the name of the option or of the variable.
func newTrust(setting, ca string) (*trust, error) {
	// Also a damaged text, which an error must not quote as a path.
	if strings.Contains(ca, "-----") || strings.Contains(strings.TrimSpace(ca), "\n") || len(ca) > pathBytesMax {
		t := &trust{origin: fmt.Sprintf("`%s`", setting)}
		return t, t.parse(pemText([]byte(ca)))
	}
	t := &trust{origin: fmt.Sprintf("`%s` (%s)", setting, ca), path: ca}
	if absolute, err := filepath.Abs(ca); err == nil {
		t.path = absolute
	}
	return t, t.parse(readPEM(t.path))
}

// readAgain gives the CAs that the file has now, or nil if there is no file or it cannot be used.
func (t *trust) readAgain() *trust {
	if again := (&trust{origin: t.origin, path: t.path}); t.path != "" && again.parse(readPEM(t.path)) == nil {
		return again
	}
	return nil
}

// insteadOf is the end of a sentence that has named an issuer.
func (t *trust) insteadOf(issuer string) string {
	if t.roots == nil {
		return "which is not among this machine's CAs"
	}
	for _, subject := range t.subjects {
		if subject == issuer {
			return fmt.Sprintf("but the CA of that name in %s has another key", t.origin)
		}
	}
	return fmt.Sprintf("but %s trusts only %s", t.origin, quoted(t.subjects))
}

// parse takes the results of readPEM or pemText.
func (t *trust) parse(text string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return t.invalid("%v; give the path of the cluster's CA, such as `ticketrail-ca.pem`, or its text", err)
	} else if err != nil {
		return t.invalid("%v", err)
	}
	t.roots = x509.NewCertPool()
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return t.invalid("has a damaged certificate, or one that Go does not support (%v): copy it again, or leave it out", err)
		}
		t.roots.AddCert(certificate)
		t.subjects = append(t.subjects, nameText(certificate.Subject))
	}
	switch label := beginLine.FindStringSubmatch(text); {
	case len(t.subjects) != strings.Count(text, "-----BEGIN CERTIFICATE-----"):
		return t.invalid("has a damaged certificate: copy it again")
	case label == nil:
		return t.invalid("has no certificate: it is not PEM, which begins with `-----BEGIN`")
	case len(t.subjects) == 0:
		return t.invalid("has no certificate, only `%s`: give `ticketrail-ca.pem`", label[1])
	}
	return nil
}

func (t *trust) invalid(format string, values ...any) error {
	return &Error{Code: codes.InvalidArgument, Reason: "INVALID_CA", Message: t.origin + " " + fmt.Sprintf(format, values...)}
}
