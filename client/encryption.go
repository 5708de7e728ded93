package client

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"fmt"

	"github.com/whippetmq/whippet/internal/protocol/deadletter"
	"github.com/whippetmq/whippet/wire"
)

// sealer encrypts messages before they are sent and decrypts polled ones, as Iggy's clients do: the payload and the headers each become a
// nonce, a ciphertext and a tag (AES-256-GCM). A nil sealer leaves messages unchanged.
type sealer struct{ aead cipher.AEAD }

// newSealer takes a key of 32 bytes; no key means no sealer.
func newSealer(key []byte) (*sealer, error) {
	if len(key) == 0 {
		return nil, nil
	}
	if len(key) != 32 {
		return nil, fmt.Errorf("the encryption key has %d bytes, expected 32: %w", len(key), wire.ErrInvalidEncryptionKey)
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("encryption key: %w", err)
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		return nil, fmt.Errorf("encryption key: %w", err)
	}
	return &sealer{aead}, nil
}

// seal validates a message and then encrypts it, because it cannot be validated afterwards.
func (s *sealer) seal(m *wire.Message) error {
	if s == nil {
		return nil
	}
	m.Opaque = false // no consumer could read what is encrypted twice
	if err := wire.CheckMessage(m); err != nil {
		return err
	}
	headers := m.HeadersBytes
	if len(m.Headers) > 0 {
		headers = m.Headers.AppendSorted(nil)
	}
	m.Payload = s.encrypt(m.Payload)
	m.Headers = nil
	m.HeadersBytes = nil
	m.Opaque = true
	if len(headers) > 0 {
		m.HeadersBytes = s.encrypt(headers)
	}
	return nil
}

func (s *sealer) encrypt(plain []byte) []byte {
	nonce := make([]byte, s.aead.NonceSize(), s.aead.NonceSize()+len(plain)+s.aead.Overhead())
	_, _ = rand.Read(nonce) // never fails
	return s.aead.Seal(nonce, nonce, plain, nil)
}

func (s *sealer) decrypt(sealed []byte) ([]byte, error) {
	n := s.aead.NonceSize()
	if len(sealed) < n+s.aead.Overhead() {
		return nil, wire.ErrCannotDecryptData
	}
	plain, err := s.aead.Open([]byte{}, sealed[:n], sealed[n:], nil) // an empty payload is not nil
	if err != nil {
		return nil, wire.ErrCannotDecryptData
	}
	return plain, nil
}

// openMessage replaces the payload and the headers of m with their plaintext.
func (s *sealer) openMessage(m *wire.MessageView, partition uint32) (err error) {
	if m.Payload, err = s.decrypt(m.Payload); err != nil {
		return fmt.Errorf("the message at offset %d of partition %d was not encrypted with this key: %w", m.Offset, partition, err)
	}
	if headers, err := s.decrypt(m.HeadersBytes); err == nil { // older clients encrypt payloads only
		m.HeadersBytes = headers
	} else {
		s.openDeadLetter(m)
	}
	return nil
}

// openDeadLetter decrypts the original headers that a queue has wrapped in those of a dead letter, if there are any.
func (s *sealer) openDeadLetter(m *wire.MessageView) {
	headers, err := m.Headers()
	if err != nil {
		return
	}
	encrypted, provenance := deadletter.UnwrapEncrypted(headers)
	plain, err := s.decrypt(encrypted)
	if err != nil {
		return
	}
	var original wire.Headers
	if original.Decode(plain) == nil {
		m.HeadersBytes = append(deadletter.Strip(original), provenance...).Append(nil)
	}
}

// open decrypts the messages of a poll. It rebuilds the batches, because their sizes change. If partial is set, the poll ends before
// a message that cannot be decrypted, unless that is the first.
func (s *sealer) open(p *wire.PolledMessages, partial bool) error {
	if s == nil || p.Count == 0 {
		return nil
	}
	records := make([]byte, 0, len(p.Records))
	var builder wire.BatchBuilder
	var count uint32
	var failure error
	for b := range p.Batches() {
		at := len(records)
		builder.ResetInto(records)
		for m := range b.Messages() {
			if failure = s.openMessage(&m, p.PartitionID); failure != nil {
				break
			}
			count++
			plain := wire.Message{ID: m.ID, OriginTimestamp: m.OriginTimestamp, Payload: m.Payload, HeadersBytes: m.HeadersBytes, Opaque: true}
			if err := builder.Add(&plain); err != nil {
				return fmt.Errorf("the message at offset %d of partition %d: %w", m.Offset, p.PartitionID, err)
			}
		}
		if failure != nil && builder.Len() == 0 {
			break
		}
		if _, err := builder.Finish(); err != nil {
			return fmt.Errorf("poll: %w", err)
		}
		records = builder.Buffer()
		wire.Batch(records[at:]).Stamp(uint32(b.PartitionID()), b.FirstOffset(), b.BaseTimestamp())
		if failure != nil {
			break
		}
	}
	if failure != nil && (!partial || count == 0) {
		return failure
	}
	p.Records, p.Count = records, count
	return nil
}
