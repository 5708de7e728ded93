// Package textfile reads text as editors and shells save it: UTF-8 with or without a byte order mark (BOM), or UTF-16 with one.
// The result is UTF-8 without a BOM. Input without a BOM is never changed.
package textfile

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"
)

// BOM is the byte order mark in UTF-8.
const BOM = "\uFEFF"

// maxFileBytes is far above any settings file or certificate bundle, and keeps a file that was named by mistake out of memory.
const maxFileBytes = 16 << 20

var errNUL = errors.New("the text contains NUL bytes, as UTF-16 without a byte order mark does: save it as UTF-8")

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

// Decode converts a whole document. The result may share memory with raw.
func Decode(raw []byte) (text []byte, err error) {
	text = bytes.TrimPrefix(raw, []byte(BOM))
	if len(raw) > 0 && raw[0] >= 0xFE {
		if text, err = io.ReadAll(NewReader(bytes.NewReader(raw))); err != nil {
			return nil, err
		}
	}
	if bytes.IndexByte(bytes.TrimRight(text, "\x00"), 0) >= 0 { // some tools end a PEM file with NUL
		return nil, errNUL
	}
	return text, nil
}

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

// Trim removes the white space and the BOM that a value picks up when it is copied from a file.
func Trim(value string) string { return strings.TrimFunc(value, invisible) }

// Stray describes a character that [Trim] would remove, as in "ends with a newline", or returns "". It is for warnings about
// values that must be used verbatim, such as passwords.
func Stray(value string) string {
	if r, _ := utf8.DecodeLastRuneInString(value); invisible(r) {
		return "ends with " + describe(r)
	}
	if r, _ := utf8.DecodeRuneInString(value); invisible(r) {
		return "begins with " + describe(r)
	}
	return ""
}

func invisible(r rune) bool { return unicode.IsSpace(r) || r == '\uFEFF' }

func describe(r rune) string {
	switch r {
	case '\n':
		return "a newline"
	case '\r':
		return "a carriage return"
	case '\t':
		return "a tab"
	case ' ':
		return "a space"
	case '\uFEFF':
		return "a byte order mark"
	}
	return fmt.Sprintf("the white space character %U", r)
}
