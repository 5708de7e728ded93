package segment

import (
	"bytes"
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
)

// testKeys are keys of which each byte is its own, and that count their nonces from a known start.
func testKeys(t testing.TB, fill ...byte) *Keys {
	t.Helper()
	var keys [][]byte
	for _, f := range fill {
		keys = append(keys, bytes.Repeat([]byte{f}, 32))
	}
	k, err := NewKeys(keys...)
	if err != nil {
		t.Fatal(err)
	}
	k.Begin()
	return k
}

// TestEncryptedBatch: the bytes are those that another implementation of AES-GCM, SHA-256 and XXH3 makes of the layout in
// docs/storage-format.md.
func TestEncryptedBatch(t *testing.T) {
	key, _ := hex.DecodeString("000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f")
	k, err := NewKeys(key)
	if err != nil {
		t.Fatal(err)
	}
	plain := makeBatch(5, 1000, []byte("hello"), []byte("world"))
	b := bytes.Clone(plain)
	if k.Encrypt(b); !bytes.Equal(b, plain) {
		t.Fatal("encrypted before Begin")
	}
	k.Begin()
	k.start = 0x1122334455667788
	k.Encrypt(b)
	for _, part := range []struct {
		name     string
		from, to int
		want     string
	}{
		{"wire header", 0, 52, hex.EncodeToString(plain[:52])},
		{"kind and version", 52, 56, "01000200"},
		{"origin", 56, 112, hex.EncodeToString(plain[56:112])},
		{"key", 112, 120, "630dcd2966c43366"},
		{"nonce", 120, 136, "88776655443322110100000000000000"},
		{"tag", 136, 152, "31728e2d4da9aef5a23f89d2c4471366"},
		{"checksum", 152, 160, "b52cb80c9ceef471"},
		{"rest", 160, 256, strings.Repeat("00", 96)},
		{"body", 256, len(b), "5b00ead7e70a1ee9d7c493e31583530a01909705a73d2c581ed37005e9d07487d6872a032b13a607919da23e6674ac925b54ddbd063946ff" +
			"9427c239737c11b631b641b1e89e6104770e6b81699758dd65479c6e77aee7f0f81ea972fd6227a4e0d669f35c7ce437f0a0"},
	} {
		if got := hex.EncodeToString(b[part.from:part.to]); got != part.want {
			t.Errorf("%s: %s, want %s", part.name, got, part.want)
		}
	}
	again := bytes.Clone(plain)
	if k.Encrypt(again); bytes.Equal(again[offNonce:offTag], b[offNonce:offTag]) {
		t.Error("a nonce was used twice")
	}
	if err := k.Decrypt(b); err != nil || !bytes.Equal(b, plain) {
		t.Errorf("decrypted: %v\n%x, want\n%x", err, b, plain)
	}
}

// encryptedLog has batches that are not encrypted, and others with two keys, in several segments. plain is what was in them.
func encryptedLog(t *testing.T) (e *env, plain []Entry) {
	e = newEnv(t, Options{SegmentBytes: 3000, Keys: testKeys(t, 'a', 'b')})
	rng := rand.New(rand.NewPCG(8, 8))
	keys := []*Keys{nil, testKeys(t, 'b'), testKeys(t, 'a')}
	for i := range 15 {
		es := nextBatches(e.l, rng, 1, 1, 3, 200)
		plain = append(plain, Entry{Index: es[0].Index, Term: 1, Data: bytes.Clone(es[0].Data)})
		keys[i%3].Encrypt(es[0].Data)
		want := bytes.Clone(es[0].Data)
		e.put(es...)
		if got, err := e.l.Entries(es[0].Index, es[0].Index+1, 1); err != nil || !bytes.Equal(got[0].Data, want) {
			t.Fatalf("entry %d is not what was placed: %v", es[0].Index, err)
		}
	}
	e.l.Committed(e.l.LastIndex())
	e.l.Applied(e.l.LastIndex())
	return e, plain
}

// TestReadEncrypted: readers get what was sent, from memory and from files, with or without a restart; other replicas get what was placed.
func TestReadEncrypted(t *testing.T) {
	e, plain := encryptedLog(t)
	rng := rand.New(rand.NewPCG(1, 8))
	checkReads(t, e.l, plain, rng)
	inMemory, err := allEntries(e.l, 1000)
	if err != nil {
		t.Fatal(err)
	}
	e.l.Evict()
	checkReads(t, e.l, plain, rng)
	e.reopen(0)
	checkReads(t, e.l, plain, rng)
	inFiles, err := allEntries(e.l, 1000)
	if err != nil {
		t.Fatal(err)
	}
	if err := sameEntries(inFiles, inMemory); err != nil {
		t.Error(err)
	}
	if text := dumpText(t, e.fs, testDir); strings.Count(text, " encrypted key=") != 10 || strings.Contains(text, "DAMAGE") {
		t.Errorf("dump:\n%s", text)
	}
	for _, b := range plain {
		if offset, ok, err := e.l.OffsetAtTime(BaseTimestamp(b.Data)); offset != BaseOffset(b.Data) || !ok || err != nil {
			t.Errorf("offset %d at the time of %d, %v", offset, BaseOffset(b.Data), err)
		}
	}
}

// TestReadWithoutKey: what comes before is served, and the error names the key. It is no damage, which other replicas would be asked for.
func TestReadWithoutKey(t *testing.T) {
	e, plain := encryptedLog(t)
	for _, evicted := range []bool{false, true} {
		if evicted {
			e.o.Keys = testKeys(t, 'b')
			e.reopen(0)
		}
		e.l.o.Keys = testKeys(t, 'b')
		var buf ReadBuffer
		if err := e.l.Read(&buf, 0, 100, 1<<20, ^uint64(0)); err != nil || buf.Count != 6 {
			t.Errorf("%d messages, %v", buf.Count, err)
		}
		buf.Release()
		err := e.l.Read(&buf, BaseOffset(plain[2].Data), 100, 1<<20, ^uint64(0))
		var missing *DecryptError
		if !errors.As(err, &missing) || !missing.Missing || missing.Key != IDOfKey(bytes.Repeat([]byte{'a'}, 32)) {
			t.Errorf("evicted %v: error %v", evicted, err)
		}
		buf.Release()
	}
}

// TestFindKey: also behind damage.
func TestFindKey(t *testing.T) {
	e, plain := encryptedLog(t)
	first := e.l.Segments()[0].File
	e.fs.Corrupt(first, segmentHeaderSize+offBatchLength, 1)
	for fill, want := range map[byte]int{'a': 2, 'b': 1, 'c': -1} {
		file, offset, err := FindKey(e.fs, ".", IDOfKey(bytes.Repeat([]byte{fill}, 32)))
		if err != nil || (file != "") != (want >= 0) || want >= 0 && (file != first || offset != BaseOffset(plain[want].Data)) {
			t.Errorf("key %c: %s, offset %d, %v", fill, file, offset, err)
		}
	}
}

// TestRepairEncrypted flips a bit in every byte of an encrypted record: nothing wrong is served, and another replica's bytes mend it.
func TestRepairEncrypted(t *testing.T) {
	e, plain := encryptedLog(t)
	if err := errors.Join(e.l.Sync(), e.l.Close()); err != nil {
		t.Fatal(err)
	}
	s := e.l.Segments()[0]
	from := int64(segmentHeaderSize + len(plain[0].Data))
	o := e.o
	o.SameBoot, o.PassDamage = true, true
	for off := from; off < from+int64(len(plain[1].Data)); off += int64(every(7)) {
		fs := e.fs.KillClone()
		fs.Corrupt(s.File, off, 1<<(off%8))
		o.Handles, o.Cache = nil, nil
		l, _, err := List(fs, testDir).Open(o, e.l.LastIndex())
		if err != nil {
			t.Fatalf("byte %d: %v", off-from, err)
		}
		var buf ReadBuffer
		var damage *DamageError
		if err := l.Read(&buf, BaseOffset(plain[1].Data), 1, 1<<20, ^uint64(0)); !errors.As(err, &damage) {
			t.Fatalf("byte %d: read with %v", off-from, err)
		}
		buf.Release()
		if found := repairFrom(t, l, fs, e.fs); len(found) != 1 {
			t.Fatalf("byte %d: %d damages", off-from, len(found))
		}
		checkReads(t, l, plain, rand.New(rand.NewPCG(1, uint64(off))))
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
