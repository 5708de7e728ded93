// Package recordtest builds and decodes batches for the tests of packages record, reader and segment. It follows the protocol's text and
// does not use package record's layout, so that it can find mistakes in that.
package recordtest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/storage/record"
)

var (
	le = binary.LittleEndian
	be = binary.BigEndian
)

// Batch returns an Iggy batch of partition 3, stamped as a primary does it.
func Batch(base, timestamp uint64, payloads ...[]byte) []byte {
	b := make([]byte, 256)
	for i, p := range payloads {
		at := len(b)
		b = append(b, make([]byte, 48)...)
		le.PutUint64(b[at+8:], uint64(i)+1)
		le.PutUint32(b[at+24:], uint32(i))
		le.PutUint32(b[at+36:], uint32(len(p)))
		b = append(b, p...)
		le.PutUint64(b[at:], xxh3.Hash(b[at+8:]))
	}
	le.PutUint64(b[0:], 3)
	le.PutUint64(b[8:], base)
	le.PutUint64(b[16:], timestamp)
	le.PutUint64(b[24:], timestamp-1)
	le.PutUint64(b[32:], uint64(len(b)))
	le.PutUint32(b[48:], uint32(len(payloads)))
	le.PutUint64(b[40:], checksum(b))
	record.PutOrigin(b, record.Origin{ClientLo: 0x1111, ClientHi: 0x2222, Request: base + 1, User: 9, Flags: 4})
	return b
}

func frameLength(f []byte) int { return 48 + int(le.Uint32(f[36:])) + int(le.Uint32(f[32:])) }

func checksum(batch []byte) uint64 {
	in := slices.Concat(batch[:40], batch[48:52])
	for f := batch[256:]; len(f) > 0; f = f[frameLength(f):] {
		in = append(in, f[:8]...)
	}
	return xxh3.Hash(in)
}

// Payload returns n random bytes.
func Payload(rng *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(rng.Uint32())
	}
	return b
}

// RandomBatch returns a batch of count messages, each with 1 to size random bytes.
func RandomBatch(rng *rand.Rand, base, timestamp uint64, count, size int) []byte {
	payloads := make([][]byte, count)
	for i := range payloads {
		payloads[i] = Payload(rng, 1+rng.IntN(size))
	}
	return Batch(base, timestamp, payloads...)
}

// Pack returns a packed record with the position of an Iggy batch. A log never reads a Kafka batch beyond its header, so the batch's
// frames stand in for Kafka's records.
func Pack(batch []byte) []byte {
	kafka := make([]byte, 61)
	kafka[16] = 2
	be.PutUint64(kafka[27:], 1700)
	be.PutUint64(kafka[43:], 77)
	be.PutUint16(kafka[51:], 3)
	be.PutUint32(kafka[53:], 9)
	be.PutUint32(kafka[57:], record.MessageCount(batch))
	packed := slices.Concat(bytes.Repeat([]byte{0xAA}, 256), kafka, batch[256:])
	digest := record.Pack(packed, record.Summary{MaxTimestamp: 1800, Unpacked: uint32(len(batch))})
	at := record.Position{Partition: 3, Offset: record.BaseOffset(batch), Timestamp: record.BaseTimestamp(batch), Term: 6}
	record.StampPacked(packed, digest, at, 9)
	return packed
}

// Unpack returns the Iggy batch of a record from Pack. It never fails.
func Unpack(packed []byte) ([]byte, error) {
	b := slices.Concat(packed[:52], make([]byte, 204), packed[256+61:])
	le.PutUint64(b[32:], uint64(len(b)))
	le.PutUint64(b[40:], checksum(b))
	return b, nil
}

// Keys returns one key for each byte, which it repeats. The first one encrypts.
func Keys(t testing.TB, fill ...byte) *record.Keys {
	t.Helper()
	var secrets [][]byte
	for _, f := range fill {
		secrets = append(secrets, bytes.Repeat([]byte{f}, 32))
	}
	keys, err := record.NewKeys(secrets...)
	if err != nil {
		t.Fatal(err)
	}
	keys.Begin()
	return keys
}

// Message is a message as a consumer sees it.
type Message struct {
	Offset, Timestamp uint64
	Frame             string
}

// Messages returns the messages of an unencrypted record from Batch or Pack.
func Messages(batch []byte) (out []Message) {
	if record.IsPacked(batch) {
		batch, _ = Unpack(batch)
	}
	for f := batch[256:]; len(f) > 0; f = f[frameLength(f):] {
		out = append(out, Message{le.Uint64(batch[8:]) + uint64(le.Uint32(f[24:])), le.Uint64(batch[16:]), string(f[:frameLength(f)])})
	}
	return out
}

// Decode returns the messages in a sequence of wire batches, with all the checks that a client makes.
func Decode(b []byte) (out []Message, err error) {
	for len(b) > 0 {
		if len(b) < 256 {
			return nil, fmt.Errorf("%d bytes left", len(b))
		}
		n := le.Uint64(b[32:])
		if n < 256 || n > uint64(len(b)) {
			return nil, fmt.Errorf("batch length %d of %d", n, len(b))
		}
		batch := b[:n]
		for i, x := range batch[52:256] {
			if x != 0 {
				return nil, fmt.Errorf("reserved byte %d is %d", 52+i, x)
			}
		}
		if checksum(batch) != le.Uint64(batch[40:]) {
			return nil, fmt.Errorf("the batch at offset %d does not match its checksum", le.Uint64(batch[8:]))
		}
		messages := Messages(batch)
		if len(messages) != int(le.Uint32(batch[48:])) {
			return nil, fmt.Errorf("%d messages, but the header says %d", len(messages), le.Uint32(batch[48:]))
		}
		for _, m := range messages {
			if xxh3.HashString(m.Frame[8:]) != le.Uint64([]byte(m.Frame)) {
				return nil, fmt.Errorf("message %d is corrupt", m.Offset)
			}
		}
		out, b = append(out, messages...), b[n:]
	}
	return out, nil
}

// SameMessages returns an error that describes the first difference.
func SameMessages(got, want []Message) error {
	if len(got) != len(want) {
		return fmt.Errorf("%d messages, want %d", len(got), len(want))
	}
	for i, g := range got {
		if w := want[i]; g != w {
			return fmt.Errorf("message %d: offset %d time %d, want offset %d time %d", i, g.Offset, g.Timestamp, w.Offset, w.Timestamp)
		}
	}
	return nil
}

// AllKeys decrypt what was encrypted with Keys of 'a', 'b' or 1.
var AllKeys = sync.OnceValue(func() *record.Keys {
	keys, _ := record.NewKeys(bytes.Repeat([]byte{'a'}, 32), bytes.Repeat([]byte{'b'}, 32),
		bytes.Repeat([]byte{1}, 32)) // the lengths are valid
	return keys
})

// Compress returns a batch from Batch as a stamped compressed record. Its payloads must be compressible.
func Compress(t testing.TB, batch []byte) []byte {
	t.Helper()
	plain := bytes.Clone(batch)
	clear(plain[52:256])
	out, ok := compressed.Compress(nil, plain, compressed.LZ4)
	if !ok {
		t.Fatal("the batch does not compress")
	}
	record.PutOrigin(out, record.GetOrigin(batch))
	return out
}

// Kept returns the kept record for the offsets from base up to next, with those messages of batches from Batch that survive.
func Kept(base, next uint64, survives func(offset uint64) bool, batches ...[]byte) []byte {
	var builder record.KeptBuilder
	k := record.Kept{Base: base, Next: next}
	for _, b := range batches {
		run := record.Run{Base: le.Uint64(b[8:]), Time: le.Uint64(b[16:]), Origin: le.Uint64(b[24:]), Term: 1}
		for _, m := range Messages(b) {
			if survives(m.Offset) {
				builder.Add(&run, []byte(m.Frame))
				k.Messages, k.Time = k.Messages+1, run.Time
			}
		}
	}
	return builder.Finish(nil, 3, k)
}
