package core

import (
	"errors"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestEncryptionKey(t *testing.T) {
	key, err := EncryptionKey("MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=")
	if err != nil || string(key) != "0123456789abcdef0123456789abcdef" {
		t.Errorf("%q, %v", key, err)
	}
	if key, err := EncryptionKey(""); err != nil || key != nil {
		t.Errorf("no key: %q, %v", key, err)
	}
	for _, wrong := range []string{"c2hvcnQ=", "not base64"} {
		if _, err := EncryptionKey(wrong); !errors.Is(err, wire.ErrInvalidEncryptionKey) {
			t.Errorf("%q: %v", wrong, err)
		}
	}
}
