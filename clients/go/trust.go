package ticketrail

import (
	"bytes"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"unicode/utf16"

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

var (
	beginLine = regexp.MustCompile(`-----BEGIN ([A-Z0-9 ]{1,40})-----`)
	endLine   = regexp.MustCompile(`-----END [^-]+-----`)
	lineEnd   = regexp.MustCompile(`\s*[\r\n]\s*`)
)

// newTrust reads PEM text, or the file of a path. The setting is the name of the option or of the variable.
func newTrust(setting, ca string) (*trust, error) {
	// Also a damaged text, which an error must not quote as a path.
	if strings.Contains(ca, "-----") || strings.Contains(strings.TrimSpace(ca), "\n") || len(ca) > pathBytesMax {
		t := &trust{origin: fmt.Sprintf("`%s`", setting)}
		return t, t.parse([]byte(ca))
	}
	t := &trust{origin: fmt.Sprintf("`%s` (%s)", setting, ca), path: ca}
	if absolute, err := filepath.Abs(ca); err == nil {
		t.path = absolute
	}
	return t, t.read()
}

// readAgain gives the CAs that the file has now, or nil if there is no file or it cannot be used.
func (t *trust) readAgain() *trust {
	if again := (&trust{origin: t.origin, path: t.path}); t.path != "" && again.read() == nil {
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

func (t *trust) read() error {
	var data []byte
	file, err := os.Open(t.path)
	if err == nil {
		defer file.Close()
		data, err = io.ReadAll(io.LimitReader(file, pemBytesMax+1))
	}
	switch {
	case errors.Is(err, fs.ErrPermission):
		return t.invalid("cannot be read: permission denied; let this process's user or group read the file and enter its folders")
	case err != nil:
		return t.invalid("cannot be read: %v; give the path of the cluster's CA, such as `ticketrail-ca.pem`, or its text", errors.Unwrap(err))
	case len(data) > pemBytesMax:
		return t.invalid("has more than %d MiB, so it is no certificate", pemBytesMax>>20)
	}
	return t.parse(data)
}

func (t *trust) parse(data []byte) error {
	if bytes.HasPrefix(data, []byte{0x30, 0x81}) || bytes.HasPrefix(data, []byte{0x30, 0x82}) {
		return t.invalid("is binary (DER or PKCS #12), and PEM is needed: convert it with `openssl x509 -inform der` or `openssl pkcs12 -nokeys`")
	}
	text := lineEnd.ReplaceAllString(strings.TrimSpace(strings.ReplaceAll(decoded(data), "\ufeff", "")), "\n")
	if text == "" {
		return t.invalid("is empty: if it is being copied, wait for that to end")
	}
	// A file that is still being written mostly ends inside of a block, or of its first line.
	lastLine := text[strings.LastIndex(text, "\n")+1:]
	if strings.Count(text, "-----BEGIN") != len(endLine.FindAllString(text, -1)) || strings.HasPrefix("-----BEGIN", lastLine) {
		return t.invalid("is incomplete: a `-----BEGIN` line has no `-----END` line. If it is being copied, wait for that to end; otherwise copy it again")
	}
	t.roots = x509.NewCertPool()
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if certificate, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" {
			t.roots.AddCert(certificate)
			t.subjects = append(t.subjects, nameText(certificate.Subject))
		}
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

// decoded also reads UTF-16, which PowerShell's `>` writes.
func decoded(data []byte) string {
	var order binary.ByteOrder = binary.LittleEndian
	if bytes.HasPrefix(data, []byte{0xfe, 0xff}) {
		order = binary.BigEndian
	} else if !bytes.HasPrefix(data, []byte{0xff, 0xfe}) {
		return string(data)
	}
	units := make([]uint16, len(data)/2)
	for index := range units {
		units[index] = order.Uint16(data[2*index:])
	}
	return string(utf16.Decode(units))
}
