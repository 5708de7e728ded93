package recordbatch

import (
	"bytes"
	"hash/crc32"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// encodeWithValue has franz-go encode the batch of an idempotent producer with one record.
func encodeWithValue(value []byte) (kmsg.RecordBatch, Batch) {
	r := kmsg.Record{Key: []byte("k"), Value: value, Headers: []kmsg.Header{{Key: "h", Value: []byte("v")}}}
	r.Length = int32(len(r.AppendTo(nil)) - 1)
	b := kmsg.RecordBatch{
		Magic: 2, Attributes: 8, FirstTimestamp: 1000, MaxTimestamp: 2000, ProducerID: 7, ProducerEpoch: 3, FirstSequence: 41,
		NumRecords: 1, Records: r.AppendTo(nil),
	}
	return b, sealBatch(&b)
}

func sealBatch(b *kmsg.RecordBatch) Batch {
	b.Length = int32(49 + len(b.Records))
	b.CRC = int32(crc32.Checksum(b.AppendTo(nil)[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b.AppendTo(nil)
}

func TestCompressChangesOnlyTheCodec(t *testing.T) {
	t.Parallel()
	for _, codec := range []Codec{Gzip, Snappy, LZ4, Zstd, Gzip, LZ4} { // the last two reuse an encoder
		want, plain := encodeWithValue(bytes.Repeat([]byte("several blocks "), 10_000))
		packed := Compress(slices.Clone(plain), codec)
		var got kmsg.RecordBatch
		if err := got.ReadFrom(packed); err != nil || len(packed) > len(plain)/10 {
			t.Fatalf("codec %d: %d of %d bytes, error %v", codec, len(packed), len(plain), err)
		}
		records, err := kgo.DefaultDecompressor().Decompress(got.Records, kgo.CompressionCodecType(codec))
		if err != nil || !bytes.Equal(records, want.Records) {
			t.Errorf("codec %d: franz-go reads other records, error %v", codec, err)
		}
		want.Attributes, want.Records = want.Attributes|int16(codec), got.Records
		if sealBatch(&want); !reflect.DeepEqual(got, want) {
			t.Errorf("codec %d: got %+v, want %+v", codec, got, want)
		}
		if back, err := Decompress(packed); err != nil || !bytes.Equal(back, plain) {
			t.Errorf("codec %d: the decompressed batch differs, error %v", codec, err)
		}
	}
}

func TestCompressKeepsRandomDataPlain(t *testing.T) {
	t.Parallel()
	noise := make([]byte, 5000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	for _, codec := range []Codec{Gzip, Snappy, LZ4, Zstd} {
		if _, plain := encodeWithValue(noise); !bytes.Equal(Compress(slices.Clone(plain), codec), plain) {
			t.Errorf("codec %d changed the batch", codec)
		}
	}
}
