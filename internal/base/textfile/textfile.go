// Package textfile reads text as editors and shells save it: UTF-8 with or without a byte order mark (BOM), or UTF-16 with one.
// The result is UTF-8 without a BOM. Input without a BOM is never changed.
package textfile

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// maxFileBytes is far above any settings file or certificate bundle, and keeps a file that was named by mistake out of memory.
const maxFileBytes = 16 << 20

var errNotText = errors.New("the text is neither UTF-8 nor valid UTF-16 with a byte order mark: save it as UTF-8")

// replacement is what the decoder writes in place of malformed UTF-16.
var replacement = []byte("\uFFFD")

// Read returns the decoded contents of a file. If it cannot be opened or read, the error is an [os.PathError].
func Read(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // read only
	return ReadFrom(f, name)
}

// ReadFrom is [Read] for a stream, such as standard input. name is used in errors.
func ReadFrom(r io.Reader, name string) ([]byte, error) {
	raw, err := io.ReadAll(io.LimitReader(r, maxFileBytes+1))
	if err != nil {
		return nil, err
	}
	if len(raw) > maxFileBytes {
		return nil, fmt.Errorf("%s: the file exceeds %d MiB, the limit for settings and certificates", name, maxFileBytes>>20)
	}
	text, err := Decode(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

// Decode converts a whole document. It refuses what is not text, because a setting would otherwise be dropped, or a secret changed.
func Decode(raw []byte) ([]byte, error) {
	text, _, err := transform.Bytes(newDecoder(), raw)
	if err != nil {
		return nil, err
	}
	replaced := bytes.Contains(text, replacement) && !bytes.Contains(raw, replacement)
	if replaced || bytes.Contains(bytes.TrimRight(text, "\x00"), []byte{0}) { // some tools end a PEM file with NUL
		return nil, errNotText
	}
	return text, nil
}

// NewReader decodes a stream of any length. Unlike [Decode], it replaces malformed UTF-16 with U+FFFD.
func NewReader(r io.Reader) io.Reader { return transform.NewReader(r, newDecoder()) }

func newDecoder() transform.Transformer { return unicode.BOMOverride(transform.Nop) }

// KeyPair loads a certificate and its private key from PEM files.
func KeyPair(certFile, keyFile string) (*tls.Certificate, error) {
	cert, err := Read(certFile)
	if err != nil {
		return nil, err
	}
	key, err := Read(keyFile)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	return &pair, err
}

// Authorities loads the certificates of a PEM file. An error about its content does not name the file.
func Authorities(file string) (*x509.CertPool, error) {
	pem, err := Read(file)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return nil, errors.New("it contains no certificate")
	}
	return roots, nil
}
