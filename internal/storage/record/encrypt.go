package record

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"sync/atomic"

	"github.com/zeebo/xxh3"
)

// Header fields of an encrypted batch. They are zero in other batches.
const (
	offKey     = 112
	offNonce   = 120
	offTag     = 136
	offBodySum = 152 // of the encrypted body
	// offExtension is where the fields of the encryption end, and those of the record's kind begin.
	offExtension = 160
	// additionalSize is the largest length of the additional authenticated data.
	additionalSize = offTerm + offChainAfter - offExtension

	nonceSize = 12
	tagSize   = 16
	keySize   = 32
)

// KeyID identifies a key without revealing it. It is the first bytes of the SHA-256 of the key.
type KeyID [8]byte

// IDOfKey returns the id of a key.
func IDOfKey(key []byte) KeyID {
	sum := sha256.Sum256(key)
	return KeyID(sum[:])
}

func (id KeyID) String() string { return hex.EncodeToString(id[:]) }

// KeyOf returns the id of the key that a data batch is encrypted with, and false for one that is not.
func KeyOf(batch []byte) (KeyID, bool) {
	if le.Uint16(batch[offStampVersion:]) != versionEncrypted {
		return KeyID{}, false
	}
	return KeyID(batch[offKey:]), true
}

// Keys encrypt the bodies of batches with AES-256-GCM, and decrypt them. Headers stay readable, so a replica can store, apply and repair
// a batch without its key. Keys is safe for concurrent use. A nil *Keys has no keys.
type Keys struct {
	ring map[KeyID]key
	ids  []KeyID
	on   atomic.Bool

	missing func(KeyID) // see WatchMissing

	// A nonce must never repeat under one key. Random nonces could, after the 2^32 batches that a busy node takes in a day;
	// so each process counts, from a random start.
	start uint64
	count atomic.Uint64
}

// key is one key of the ring.
type key struct {
	cipher.AEAD

	block cipher.Block
}

// NewKeys returns keys of 32 bytes each. The first one encrypts, from Begin on.
func NewKeys(keys ...[]byte) (*Keys, error) {
	var start [8]byte
	_, _ = rand.Read(start[:]) // never fails
	k := &Keys{ring: make(map[KeyID]key, len(keys)), start: le.Uint64(start[:])}
	for i, secret := range keys {
		if len(secret) != keySize {
			return nil, fmt.Errorf("key %d has %d bytes instead of %d", i+1, len(secret), keySize)
		}
		block, err := aes.NewCipher(secret)
		if err != nil {
			return nil, err
		}
		aead, err := cipher.NewGCM(block)
		if err != nil {
			return nil, err
		}
		id := IDOfKey(secret)
		k.ring[id], k.ids = key{aead, block}, append(k.ids, id)
	}
	return k, nil
}

// Has reports whether a key is in the ring.
func (k *Keys) Has(id KeyID) bool {
	return k != nil && k.ring[id].AEAD != nil
}

// IDs returns the ids of the keys. The first is that of the key that encrypts.
func (k *Keys) IDs() []KeyID { return k.ids }

// Begin enables Encrypt, and requires a key. Without it, the keys only decrypt.
func (k *Keys) Begin() { k.on.Store(true) }

// Encrypt encrypts a stamped batch in place, and does nothing before Begin or to a marker. It authenticates the wire fields and the
// origin, so it must come after they are written. It does not authenticate the term, index and chain values, which the log adds later.
func (k *Keys) Encrypt(batch []byte) {
	if k == nil || !k.on.Load() || IsMarker(batch) {
		return
	}
	n := k.count.Add(1)
	le.PutUint16(batch[offStampVersion:], versionEncrypted)
	copy(batch[offKey:], k.ids[0][:])
	le.PutUint64(batch[offNonce:], k.start+n>>32)
	le.PutUint32(batch[offNonce+8:], uint32(n))
	body := batch[HeaderSize:]
	buf := GetBuffer(len(body) + tagSize + additionalSize)
	defer buf.Free()
	additional := additionalData(batch, buf.Bytes[len(body)+tagSize:])
	sealed := k.ring[k.ids[0]].Seal(buf.Bytes[:0], batch[offNonce:offNonce+nonceSize], body, additional)
	copy(batch[offTag:offTag+tagSize], sealed[copy(body, sealed):])
	le.PutUint64(batch[offBodySum:], xxh3.Hash(body))
}

// Decrypt undoes Encrypt in place, if the batch is encrypted. After a *DecryptError the body may have been overwritten.
func (k *Keys) Decrypt(batch []byte) error {
	id, encrypted := KeyOf(batch)
	if !encrypted {
		return nil
	}
	if !k.Has(id) {
		return &DecryptError{Key: id, Offset: BaseOffset(batch), Missing: true}
	}
	body := batch[HeaderSize:]
	buf := GetBuffer(len(body) + tagSize + additionalSize)
	defer buf.Free()
	additional := additionalData(batch, buf.Bytes[len(body)+tagSize:])
	sealed := append(append(buf.Bytes[:0], body...), batch[offTag:offTag+tagSize]...)
	if _, err := k.ring[id].Open(body[:0], batch[offNonce:offNonce+nonceSize], sealed, additional); err != nil {
		return &DecryptError{Key: id, Offset: BaseOffset(batch)}
	}
	le.PutUint16(batch[offStampVersion:], versionPlain)
	clear(batch[offKey:offExtension])
	return nil
}

// additionalData returns the header bytes that the encryption authenticates, built in scratch if necessary. The fields of the record's
// kind are included only if any is set, so records from before they existed still decrypt.
func additionalData(header, scratch []byte) []byte {
	extension := [offChainAfter - offExtension]byte(header[offExtension:])
	if extension == [len(extension)]byte{} {
		return header[:offTerm]
	}
	return append(append(scratch[:0], header[:offTerm]...), extension[:]...)
}

// DecryptRange decrypts the bytes from a position of a body, if the header is that of an encrypted batch, for which Decrypt has succeeded.
// It does not authenticate them: the caller has to.
func (k *Keys) DecryptRange(header, part []byte, at int) {
	id, encrypted := KeyOf(header)
	if !encrypted {
		return
	}
	// GCM is CTR mode with a counter after the nonce that is 2 for the first block (NIST SP 800-38D).
	var counter, skipped [aes.BlockSize]byte
	copy(counter[:], header[offNonce:offNonce+nonceSize])
	binary.BigEndian.PutUint32(counter[nonceSize:], uint32(2+at/aes.BlockSize))
	stream := cipher.NewCTR(k.ring[id].block, counter[:])
	stream.XORKeyStream(skipped[:], skipped[:at%aes.BlockSize])
	stream.XORKeyStream(part, part)
}
