package backup

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"fmt"
)

// Encrypt has the vault keep everything encrypted with a key of 32 bytes: as a nonce, what it encrypts, and a tag (AES-256-GCM).
func (v *Vault) Encrypt(key []byte) error {
	block, err := aes.NewCipher(key)
	if err != nil {
		return fmt.Errorf("encryption key: %w", err)
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		return fmt.Errorf("encryption key: %w", err)
	}
	v.Seal = func(plain []byte) []byte {
		nonce := make([]byte, aead.NonceSize(), aead.NonceSize()+len(plain)+aead.Overhead())
		_, _ = rand.Read(nonce) // never fails
		return aead.Seal(nonce, nonce, plain, nil)
	}
	v.Open = func(sealed []byte) ([]byte, error) {
		n := aead.NonceSize()
		if len(sealed) < n {
			return nil, errKey
		}
		plain, err := aead.Open(nil, sealed[:n], sealed[n:], nil)
		if err != nil {
			return nil, errKey
		}
		return plain, nil
	}
	return nil
}
