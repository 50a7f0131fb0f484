package ticketrail

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"unicode/utf16"
)

var (
	beginLine = regexp.MustCompile(`-----BEGIN ([A-Z0-9 ]{1,40})-----`)
	endLine   = regexp.MustCompile(`-----END [^-]+-----`)
	lineEnd   = regexp.MustCompile(`\s*[\r\n]\s*`)
)

// readPEM is pemText for a file.
func readPEM(path string) (string, error) {
	var data []byte
	file, err := os.Open(path)
	if err == nil {
		defer file.Close()
		data, err = io.ReadAll(io.LimitReader(file, pemBytesMax+1))
	}
	switch {
	case errors.Is(err, fs.ErrPermission):
		return "", errors.New("cannot be read: permission denied; let this process's user or group read the file and enter its directories")
	case err != nil:
		return "", fmt.Errorf("cannot be read: %w", errors.Unwrap(err))
	case len(data) > pemBytesMax:
		return "", fmt.Errorf("has more than %d MiB, so it is not a certificate or key", pemBytesMax>>20)
	}
	return pemText(data)
}

// pemText takes PEM as editors and shells save it. An error is the rest of a sentence about the file, and quotes nothing of it.
func pemText(data []byte) (string, error) {
	if len(data) > 2 && data[0] == 0x30 && (data[1] == 0x81 || data[1] == 0x82 || data[2] == 0x02) {
		return "", errors.New("is binary (DER or PKCS #12), and PEM is needed: convert it with `openssl x509 -inform der`, " +
			"`openssl pkey -inform der` or `openssl pkcs12`")
	}
	// `cat` joins the lines of two files if the first has no line end.
	text := strings.ReplaceAll(strings.ReplaceAll(decoded(data), "\ufeff", ""), "----------BEGIN", "-----\n-----BEGIN")
	if text = lineEnd.ReplaceAllString(strings.TrimSpace(text), "\n"); text == "" {
		return "", errors.New("is empty: if it is being copied, wait for that to end")
	}
	// A file that is still being written mostly ends inside of a block, or of its first line.
	lastLine := text[strings.LastIndex(text, "\n")+1:]
	if strings.Count(text, "-----BEGIN") != len(endLine.FindAllString(text, -1)) || strings.HasPrefix("-----BEGIN", lastLine) {
		return "", errors.New("is incomplete: a `-----BEGIN` line has no `-----END` line. If it is being copied, wait for that to end; otherwise copy it again")
	}
	return text, nil
}

// decoded also reads UTF-16, which PowerShell's `>` writes. Without a byte order mark, the first character must be Latin.
func decoded(data []byte) string {
	var order binary.ByteOrder
	switch zero := bytes.IndexByte(data, 0); {
	case bytes.HasPrefix(data, []byte{0xfe, 0xff}) || zero == 0:
		order = binary.BigEndian
	case bytes.HasPrefix(data, []byte{0xff, 0xfe}) || zero == 1:
		order = binary.LittleEndian
	default:
		return string(data)
	}
	units := make([]uint16, len(data)/2)
	for index := range units {
		units[index] = order.Uint16(data[2*index:])
	}
	return string(utf16.Decode(units))
}
