package compressed

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/wire"
)

// The protocol's example of a batch, and its frames as liblz4 and the zstd command compress them.
const (
	exampleHeader = "0000000000000000 0000000000000000 0000000000000000 40420f0000000000 7701000000000000 19e3cad3ff4243cb 02000000"
	exampleFrames = "8e5ca59edbbdbfb9 01000000000000000000000000000000 00000000 00000000 00000000 05000000 0000000000000000 68656c6c6f" +
		"9d7bb8be8cb4ec97 02000000000000000000000000000000 01000000 05000000 0c000000 06000000 0000000000000000 776f726c6421" +
		"02 01000000 6b 02 01000000 76"
	exampleSums = "8e5ca59edbbdbfb9 9d7bb8be8cb4ec97"
	exampleLZ4  = "13000100130108000f020001170515005468656c6c6f10001402090003020013012d00530c000000" +
		"061400006100f003776f726c642102010000006b020100000076"
	exampleZstd = "28b52ffd0458cd0100640200000100050068656c6c6f000200010c00000006776f726c6421020100" +
		"00006b02010000007607003d8d429531201b7010c00dd886813645567d7a"
)

const noLimit = 1 << 20

func unhex(s string) []byte {
	b, err := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
	if err != nil {
		panic(err)
	}
	return b
}

func examplePlain() wire.Batch {
	return slices.Concat(unhex(exampleHeader), make([]byte, 204), unhex(exampleFrames))
}

// example builds the compressed example as docs/internals/protocol/extension.md specifies it.
func example(codec Codec, data string) wire.Batch {
	b := slices.Concat(examplePlain()[:256], unhex(exampleSums), unhex(data))
	copy(b[52:], unhex("0400 0100"))
	le.PutUint32(b[176:], 375)
	le.PutUint32(b[180:], uint32(codec))
	return seal(b)
}

// seal sets the length and the body checksum.
func seal(b []byte) wire.Batch {
	le.PutUint64(b[32:], uint64(len(b)))
	le.PutUint64(b[216:], xxh3.HashSeed(b[256:], uint64(le.Uint32(b[180:]))))
	return b
}

func batchOf(t testing.TB, count int, payload func(i int) []byte) wire.Batch {
	messages := make([]wire.Message, count)
	for i := range messages {
		messages[i] = wire.Message{Payload: payload(i), OriginTimestamp: uint64(i)}
	}
	b, err := wire.BuildBatch(nil, messages)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func textPayload(i int) []byte {
	return bytes.Repeat(fmt.Appendf(nil, `{"order":%d,"state":"paid"}`, i), 30)
}

func TestBatchesOfOtherEncoders(t *testing.T) {
	for _, b := range []wire.Batch{example(1, exampleLZ4), example(2, exampleZstd)} {
		var m wire.SendMessages
		body := (&wire.SendMessages{Stream: wire.ID(7), Topic: wire.ID(8), Partitioning: wire.PartitionID(3), Batch: b}).Append(nil)
		if err := DecodeSend(&m, body); err != nil || !bytes.Equal(m.Batch, b) {
			t.Fatalf("%v: DecodeSend: %v", CodecOf(b), err)
		}
		var plain []byte
		if err := Verify(b, 375, func(p wire.Batch) { plain = bytes.Clone(p) }); err != nil || !bytes.Equal(plain, examplePlain()) {
			t.Fatalf("%v: %v, batch %x", CodecOf(b), err, plain)
		}
		if Stamp(b, 3, 100, 2_000_000); b.Checksum() != 0xa80a08ab46e22428 { // that of the stamped plain example
			t.Errorf("stamped checksum %#x", b.Checksum())
		}
	}
}

func TestRoundTripInPlace(t *testing.T) {
	for _, codec := range []Codec{LZ4, Zstd} {
		for _, count := range []int{1, 300} { // one Zstandard block, and several
			plain := batchOf(t, count, textPayload)
			buf := slices.Concat([]byte("front"), plain)
			out, ok := Compress(buf[:5], buf[5:], codec)
			if !ok || &out[0] != &buf[0] || len(out) > len(plain)/2 || CodecOf(out[5:]) != codec || PlainLength(out[5:]) != int64(len(plain)) {
				t.Fatalf("%v: compressed %d bytes to %d: %v", codec, len(plain), len(out), ok)
			}
			if err := Verify(out[5:], noLimit, nil); err != nil {
				t.Fatal(err)
			}
			if got, err := Decompress([]byte("x"), out[5:], len(plain)); err != nil || !bytes.Equal(got[1:], plain) {
				t.Fatalf("%v: the batch differs after decompression: %v", codec, err)
			}
		}
	}
}

func TestWhatDoesNotShrinkStaysPlain(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	noise := batchOf(t, 10, func(int) []byte {
		b := make([]byte, 1000)
		_, _ = random.Read(b)
		return b
	})
	for codec, plain := range map[Codec]wire.Batch{None: batchOf(t, 10, textPayload), LZ4: noise, Zstd: noise} {
		before := bytes.Clone(plain)
		if out, ok := Compress(plain[:0], plain, codec); ok || len(out) != 0 || !bytes.Equal(plain, before) {
			t.Errorf("%v: compressed, or changed the batch", codec)
		}
	}
}

func TestInvalidBatchesAreRefused(t *testing.T) {
	plainLength := func(n uint32) func([]byte) []byte {
		return func(b []byte) []byte {
			le.PutUint32(b[176:], n)
			Stamp(b, 0, 0, 0)
			return b
		}
	}
	suffix := func(s string) func([]byte) []byte {
		return func(b []byte) []byte { return seal(append(b, unhex(s)...)) }
	}
	for _, c := range []struct {
		name   string
		change func(b []byte) []byte
		want   wire.ErrorCode
	}{
		{"corrupt body", func(b []byte) []byte { b[len(b)-1]++; return b }, wire.ErrInvalidBatchChecksum},
		{"corrupt header", func(b []byte) []byte { b[24]++; return b }, wire.ErrInvalidBatchChecksum},
		{"wrong message checksum", func(b []byte) []byte { b[256]++; Stamp(seal(b), 0, 0, 0); return b }, wire.ErrInvalidMessageChecksum},
		{"unknown codec", func(b []byte) []byte { b[180] = 9; return seal(b) }, wire.ErrFeatureUnavailable},
		{"plain length too small", plainLength(374), wire.ErrInvalidFormat},
		{"plain length too large", plainLength(376), wire.ErrInvalidFormat},
		{"plain length above the limit", plainLength(noLimit + 1), wire.ErrTooBigMessagePayload},
		{"fewer messages", func(b []byte) []byte {
			b[48] = 1
			b = seal(slices.Delete(b, 264, 272))
			Stamp(b, 0, 0, 0)
			return b
		}, wire.ErrInvalidFormat},
		{"too many messages", func(b []byte) []byte { b[51] = 0xff; return b }, wire.ErrInvalidFormat},
		{"no messages", func(b []byte) []byte { b[48] = 0; return b }, wire.ErrInvalidFormat},
		{"truncated", func(b []byte) []byte { return seal(b[:len(b)-1]) }, wire.ErrInvalidFormat},
		{"trailing byte", suffix("00"), wire.ErrInvalidFormat},
		{"trailing skippable frame", suffix("502a4d18 00000000"), wire.ErrInvalidFormat},
		{"trailing empty frame", suffix("28b52ffd 2000 010000"), wire.ErrInvalidFormat},
	} {
		for _, b := range []wire.Batch{example(LZ4, exampleLZ4), example(Zstd, exampleZstd)} {
			if codec, err := CodecOf(b), Verify(c.change(b), noLimit, nil); !errors.Is(err, c.want) {
				t.Errorf("%v, %s: %v, want %v", codec, c.name, err, c.want)
			}
		}
	}
}

// A frame without a content size that expands to 1 GiB must stop at the stated length.
func TestBombStopsAtThePlainLength(t *testing.T) {
	b := example(Zstd, "28b52ffd 0058"+strings.Repeat("020010 00", 8191)+"030010 00")
	le.PutUint32(b[176:], 100_000)
	out, err := Decompress(nil, b, noLimit)
	if !errors.Is(err, wire.ErrInvalidFormat) || !strings.Contains(err.Error(), "exceeds") || cap(out) > 200_000 {
		t.Errorf("%v, with a buffer of %d bytes", err, cap(out))
	}
}

func TestDecodeSendRefusesBadHeaders(t *testing.T) {
	for name, change := range map[string]func(b []byte) []byte{
		"encrypted":     func(b []byte) []byte { b[len(b)-exampleLength()+54] = 2; return b },
		"reserved byte": func(b []byte) []byte { b[len(b)-exampleLength()+184] = 1; return b },
		"other count":   func(b []byte) []byte { b[len(b)-exampleLength()-4]++; return b },
		"trailing byte": func(b []byte) []byte { return append(b, 0) },
		"truncated":     func(b []byte) []byte { return b[:len(b)-1] },
	} {
		m := wire.SendMessages{Stream: wire.ID(1), Topic: wire.ID(1), Partitioning: wire.PartitionID(0), Batch: example(LZ4, exampleLZ4)}
		if err := DecodeSend(&m, change(m.Append(nil))); wire.StatusOf(err) != wire.ErrInvalidCommand {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func exampleLength() int { return len(example(LZ4, exampleLZ4)) }

func TestExpandPoll(t *testing.T) {
	prefix, plain := wire.AppendPollPrefix(nil, 1, 5, 6), examplePlain()
	reply, want := slices.Concat(prefix, plain, example(LZ4, exampleLZ4), plain), slices.Concat(prefix, plain, plain, plain)
	if !InPoll(reply) || InPoll(want) || InPoll(nil) {
		t.Error("InPoll is wrong")
	}
	if got, err := ExpandPoll(nil, reply, len(want)); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%v, reply %x", err, got)
	}
	for _, limit := range []int{len(want) - 1, len(want) - len(plain) - 1} {
		if _, err := ExpandPoll(nil, reply, limit); !errors.Is(err, wire.ErrTooBigMessagePayload) {
			t.Errorf("limit %d: %v", limit, err)
		}
	}
}

func TestParseCodec(t *testing.T) {
	for name, want := range map[string]Codec{"none": None, "lz4": LZ4, "zstd": Zstd} {
		if got, err := ParseCodec(name); err != nil || got != want {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
	if _, err := ParseCodec("gzip"); err == nil {
		t.Error("gzip is accepted")
	}
}

func FuzzDecompress(f *testing.F) {
	f.Add([]byte(example(LZ4, exampleLZ4)))
	f.Add([]byte(example(Zstd, exampleZstd)))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = ExpandPoll(nil, data, noLimit)
		_ = DecodeSend(new(wire.SendMessages), bytes.Clone(data))
		_ = Verify(data, noLimit, nil)
		plain, err := Decompress(nil, data, noLimit)
		if err != nil {
			return
		}
		if int64(len(plain)) != PlainLength(data) || len(plain) > noLimit {
			t.Fatalf("decompressed to %d bytes", len(plain))
		}
		if again, ok := Compress(nil, plain, CodecOf(data)); ok {
			if got, err := Decompress(nil, again, noLimit); err != nil || !bytes.Equal(got, plain) {
				t.Fatalf("the batch differs after a round trip: %v", err)
			}
		}
	})
}

func BenchmarkCodecs(b *testing.B) {
	plain := batchOf(b, 100, textPayload)
	for _, codec := range []Codec{LZ4, Zstd} {
		out, _ := Compress(nil, plain, codec)
		for name, run := range map[string]func(){
			"compress": func() { out, _ = Compress(out[:0], plain, codec) },
			"verify":   func() { _ = Verify(out, noLimit, nil) },
		} {
			b.Run(codec.String()+"/"+name, func(b *testing.B) {
				b.SetBytes(int64(len(plain)))
				b.ReportAllocs()
				for b.Loop() {
					run()
				}
			})
		}
	}
}
