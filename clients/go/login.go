package ticketrail

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// login is who a client is. The zero value sends nothing. No error shows a secret.
type login struct {
	// The option or the variable that gave it.
	setting string
	// The metadata of each call. Nil for a certificate.
	authorization atomic.Pointer[string]
	tokenFile     string
	// The cluster has accepted a call since the last vain wait for a new token.
	hasWorked atomic.Bool
	// The files of a certificate and of its key, and what they had when they could last be read.
	certificateFile, keyFile string
	certificate              atomic.Pointer[tls.Certificate]
	// Their last reading failed, and the log has said so.
	isUnreadable atomic.Bool
	logger       Logger
}

// loginSetting is an option or a variable.
type loginSetting struct{ name, value string }

// newLogin takes the login of the options, if they have any part of one. Else it takes that of the environment.
func newLogin(o Options) (*login, error) {
	get := func(option, value, variable string) loginSetting {
		if o.Token+o.TokenFile+o.User+o.Password+o.Certificate+o.Key != "" {
			return loginSetting{"Options." + option, value}
		}
		return loginSetting{variable, os.Getenv(variable)}
	}
	token, tokenFile := get("Token", o.Token, "TICKETRAIL_TOKEN"), get("TokenFile", o.TokenFile, "TICKETRAIL_TOKEN_FILE")
	user, password := get("User", o.User, "TICKETRAIL_USER"), get("Password", o.Password, "TICKETRAIL_PASSWORD")
	passwordFile := get("", "", "TICKETRAIL_PASSWORD_FILE")
	certificate, key := get("Certificate", o.Certificate, "TICKETRAIL_CERTIFICATE"), get("Key", o.Key, "TICKETRAIL_KEY")

	l := &login{logger: o.Logger}
	for _, one := range []loginSetting{token, tokenFile, password, passwordFile, certificate} {
		if one.value != "" && l.setting != "" {
			return nil, invalidLogin("`%s` and `%s` are both given, but a client uses one credential: give one", l.setting, one.name)
		} else if one.value != "" {
			l.setting = one.name
		}
	}
	for _, pair := range [][2]loginSetting{{password, user}, {passwordFile, user}, {certificate, key}, {user, password}, {key, certificate}} {
		if given, partner := pair[0], pair[1]; given.value != "" && partner.value == "" && (l.setting == "" || l.setting == given.name) {
			return nil, invalidLogin("`%s` is given without `%s`: give both", given.name, partner.name)
		}
	}
	var err error
	switch l.setting {
	case token.name:
		err = l.setToken(token.value)
	case tokenFile.name:
		l.tokenFile = tokenFile.value
		err = l.readToken()
		l.tokenFile = absolute(l.tokenFile)
	case password.name:
		err = l.setPassword(user, password.value)
	case passwordFile.name:
		if password.value, err = l.readSecret(passwordFile.value); err == nil {
			err = l.setPassword(user, password.value)
		}
	case certificate.name:
		l.certificateFile, l.keyFile = absolute(certificate.value), absolute(key.value)
		if strings.Contains(certificate.value+key.value, "-----") {
			err = invalidLogin("`%s` and `%s` take the paths of PEM files, not their text", certificate.name, key.name)
		} else if err = l.readCertificate(); err != nil {
			err = invalidLogin("`%s` and `%s` must name the PEM files of a certificate and of its key: %v", certificate.name, key.name, err)
		}
	}
	return l, err
}

// checkPlain lets a secret go without TLS only to this machine. It goes by the text: what another name resolves to can change.
func (l *login) checkPlain(nodes []*node) error {
	for _, one := range nodes {
		if l.current() != "" && !strings.EqualFold(one.host, "localhost") && !net.ParseIP(one.host).IsLoopback() {
			return invalidLogin("`%s` is not sent to %s, because that connection is not encrypted: give the cluster's CA in TICKETRAIL_CA "+
				"or as Options.CA, or write `https://`", l.setting, one)
		}
	}
	return nil
}

// current is the value of the metadata `authorization`; may be empty.
func (l *login) current() string {
	if value := l.authorization.Load(); value != nil {
		return *value
	}
	return ""
}

// isRenewed says whether a call was refused for the token that it sent, and the token's file has another one by now.
//
// A rotation may end the old token before it writes the file. So if the token has worked, this waits for the file.
func (l *login) isRenewed(ctx context.Context, sent string, err error) bool {
	if l.tokenFile == "" || status.Code(err) != codes.Unauthenticated {
		return false
	}
	for began := time.Now(); ; {
		err := l.readToken()
		if l.current() != sent {
			return true
		}
		if time.Since(began) > rotationMax {
			l.hasWorked.Store(false)
		}
		if !l.hasWorked.Load() || !sleep(ctx, retryPause) {
			if err != nil {
				l.logger.Printf("the token was refused, and there is no new one: %v", err)
			}
			return false
		}
	}
}

func (l *login) call(ctx context.Context, method string, request, answer any, conn *grpc.ClientConn,
	call grpc.UnaryInvoker, options ...grpc.CallOption) error {
	sent := l.current()
	err := call(authorized(ctx, sent), method, request, answer, conn, options...)
	if l.isRenewed(ctx, sent, err) {
		err = call(authorized(ctx, l.current()), method, request, answer, conn, options...)
	}
	if err == nil {
		l.hasWorked.Store(true)
	}
	return err
}

func (l *login) open(ctx context.Context, description *grpc.StreamDesc, conn *grpc.ClientConn, method string,
	open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
	sent := l.current()
	stream, err := open(authorized(ctx, sent), description, conn, method, options...)
	if err != nil || l.tokenFile == "" {
		return stream, err
	}
	return renewingStream{stream, func(err error) { l.isRenewed(ctx, sent, err) }}, nil
}

func (l *login) readToken() error {
	token, err := l.readSecret(l.tokenFile)
	if err != nil {
		return err
	}
	return l.setToken(token)
}

func (l *login) setToken(token string) error {
	token = strings.TrimSpace(strings.TrimPrefix(token, "\ufeff"))
	if token == "" || strings.IndexFunc(token, func(r rune) bool { return r < '!' || r > '~' }) >= 0 {
		return invalidLogin("the token of `%s` is empty, or has a character that no token has: copy it again", l.setting)
	}
	value := "Bearer " + token
	l.authorization.Store(&value)
	return nil
}

// setPassword follows RFC 7617.
func (l *login) setPassword(user loginSetting, password string) error {
	if strings.Contains(user.value, ":") {
		return invalidLogin("`%s` contains `:`: give the name and the password separately", user.name)
	}
	value := "Basic " + base64.StdEncoding.EncodeToString([]byte(user.value+":"+password))
	l.authorization.Store(&value)
	return nil
}

// readSecret gives the one line of a file. What names no file may be the secret itself, so only a full path is shown.
func (l *login) readSecret(path string) (string, error) {
	origin := fmt.Sprintf("`%s`", l.setting)
	if filepath.IsAbs(path) {
		origin += fmt.Sprintf(" (%s)", path)
	}
	var data []byte
	file, err := os.Open(path)
	if err == nil {
		defer file.Close()
		data, err = io.ReadAll(io.LimitReader(file, secretFileBytesMax+1))
	}
	switch line := strings.TrimRight(strings.TrimPrefix(decoded(data), "\ufeff"), "\r\n"); {
	case err != nil:
		return "", invalidLogin("%s cannot be read: %v; give the path of a file with the token or password", origin, errors.Unwrap(err))
	case line == "":
		return "", invalidLogin("%s is empty", origin)
	case len(data) > secretFileBytesMax || strings.ContainsAny(line, "\n\x00") || !utf8.ValidString(line):
		return "", invalidLogin("%s must contain only the token or password, as one line of UTF-8", origin)
	default:
		return line, nil
	}
}

// renewingStream reads the token's file again when it is refused, for the next stream.
type renewingStream struct {
	grpc.ClientStream
	renew func(error)
}

func (s renewingStream) RecvMsg(frame any) error {
	err := s.ClientStream.RecvMsg(frame)
	s.renew(err)
	return err
}

// authorized leaves a call as it is that has a login of its own.
func authorized(ctx context.Context, authorization string) context.Context {
	if authorization == "" {
		return ctx
	}
	if own, _ := metadata.FromOutgoingContext(ctx); len(own.Get("authorization")) > 0 {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, "authorization", authorization)
}

// absolute keeps a file within reach of a program that changes its folder.
func absolute(path string) string {
	if full, err := filepath.Abs(path); err == nil {
		return full
	}
	return path
}

func invalidLogin(format string, values ...any) error {
	return &Error{Code: codes.InvalidArgument, Reason: "INVALID_LOGIN", Message: fmt.Sprintf(format, values...)}
}
