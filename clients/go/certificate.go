package ticketrail

import (
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
)

var errKeyNotSupported = errors.New("it does not support the key of this client's certificate; use ECDSA P-256 or P-384, Ed25519, or RSA with 2,048 to 4,096 bits")

// clientCertificate serves crypto/tls. It shows what the files have now, or what they had while they are being replaced.
func (l *login) clientCertificate(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
	if l.certificateFile == "" {
		return &tls.Certificate{}, nil
	}
	if err := l.readCertificate(); !l.isUnreadable.Swap(err != nil) && err != nil {
		l.logger.Printf("the files of `%s` cannot be used, so the earlier certificate is presented: %v", l.setting, err)
	}
	// Without the names of the CAs: the node judges the issuer, and says why.
	signatures := tls.CertificateRequestInfo{SignatureSchemes: request.SignatureSchemes, Version: request.Version}
	certificate := l.certificate.Load()
	if signatures.SupportsCertificate(certificate) != nil {
		return nil, errKeyNotSupported
	}
	return certificate, nil
}

func (l *login) readCertificate() error {
	chain, err := readPEM(l.certificateFile)
	if err != nil {
		return fmt.Errorf("%s %w", l.certificateFile, err)
	}
	key, err := readPEM(l.keyFile)
	if err != nil {
		return fmt.Errorf("%s %w", l.keyFile, err)
	}
	pair, err := tls.X509KeyPair([]byte(chain), []byte(key))
	switch {
	case err == nil:
		l.certificate.Store(&pair)
	case strings.Contains(key, "ENCRYPTED"):
		return fmt.Errorf("the key in %s has a passphrase: remove it with `openssl pkey -in FILE -out NEW`", l.keyFile)
	case strings.Contains(err.Error(), "does not match"):
		return fmt.Errorf("the key in %s is not that of the first certificate in %s: copy the two that were issued together, "+
			"and put the client's certificate before those of CAs", l.keyFile, l.certificateFile)
	}
	return err
}
