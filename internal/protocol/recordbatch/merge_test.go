package recordbatch

import (
	"bytes"
	"testing"
)

func TestMergerKeepsEveryRecord(t *testing.T) {
	encode := func(base int64, records ...record) Batch {
		m := Merger{merged: make(Batch, HeaderSize), count: int64(len(records))}
		m.merged[offMagic] = magic
		be.PutUint64(m.merged[offBaseTimestamp:], uint64(base))
		be.PutUint64(m.merged[offProducerID:], 1<<64-1)
		for i, r := range records {
			m.merged, m.maxTimestamp = r.append(m.merged, int64(i), base), max(m.maxTimestamp, r.timestamp)
		}
		return m.Finish()
	}
	a, b, c := record{timestamp: 50, key: []byte("a")}, record{timestamp: 90, value: make([]byte, 5000)}, record{timestamp: 7, value: []byte{}}
	c.addHeader([]byte("name"), nil)
	var m Merger
	packed := Compress(encode(90, b, c), LZ4)
	if !m.Add(encode(50, a), 1000) || m.Add(packed, 1000) || m.Add(packed, 5070) || !m.Add(packed, 6000) {
		t.Fatal("the limit must apply to the uncompressed result")
	}
	merged := m.Finish()
	if _, err := Check(merged, 1<<20); err != nil || merged.Codec() != LZ4 || !merged.Mergeable() {
		t.Fatalf("codec %v, %v", merged.Codec(), err)
	}
	if got, err := Decompress(merged); err != nil || !bytes.Equal(got, encode(50, a, b, c)) {
		t.Errorf("got %.100x, %v", got, err)
	}
}
