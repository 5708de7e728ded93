package core

import (
	"encoding/base64"
	"fmt"

	"github.com/whippetmq/whippet/wire"
)

// EncryptionKey reads the base64 of 32 bytes; nil = no key.
func EncryptionKey(text string) ([]byte, error) {
	if text == "" {
		return nil, nil
	}
	key, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(key) != 32 {
		return nil, fmt.Errorf("invalid encryption key: expected 32 bytes in base64 (generate one with \"openssl rand -base64 32\"): %w",
			wire.ErrInvalidEncryptionKey)
	}
	return key, nil
}
