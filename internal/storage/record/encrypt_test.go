package record_test

import (
	"bytes"
	"encoding/hex"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

// TestEncryptedBatch: the bytes are those that another implementation of AES-GCM, SHA-256 and XXH3 makes of the layout in
// docs/internals/storage-format.md.
func TestEncryptedBatch(t *testing.T) {
	key, _ := hex.DecodeString("000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f")
	k, err := record.NewKeys(key)
	if err != nil {
		t.Fatal(err)
	}
	plain := recordtest.Batch(5, 1000, []byte("hello"), []byte("world"))
	b := bytes.Clone(plain)
	if k.Encrypt(b); !bytes.Equal(b, plain) {
		t.Fatal("encrypted before Begin")
	}
	k.Begin()
	k.SetNonceStart(0x1122334455667788)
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
	if k.Encrypt(again); bytes.Equal(again[120:136], b[120:136]) {
		t.Error("a nonce was used twice")
	}
	if err := k.Decrypt(b); err != nil || !bytes.Equal(b, plain) {
		t.Errorf("decrypted: %v\n%x, want\n%x", err, b, plain)
	}
}

func TestEncryptionAuthenticatesNewFields(t *testing.T) {
	k := recordtest.Keys(t, 'a')
	sequenced := recordtest.Batch(5, 1000, []byte("hello"))
	record.PutSequence(sequenced, record.Sequence{Producer: 0x0102, Epoch: 3, First: 4})
	if want := []byte{2, 1, 0, 0, 0, 0, 0, 0, 3, 0, 1, 0, 4, 0, 0, 0}; !bytes.Equal(sequenced[184:200], want) {
		t.Errorf("producer fields %x", sequenced[184:200])
	}
	for name, plain := range map[string][]byte{"producer fields": sequenced, "packed": recordtest.Pack(sequenced)} {
		sealed := bytes.Clone(plain)
		if k.Encrypt(sealed); bytes.Contains(sealed, []byte("hello")) {
			t.Errorf("%s: not encrypted", name)
		}
		for at := range 248 {
			b := bytes.Clone(sealed)
			b[at] ^= 4
			if authenticated := at < 54 || at >= 56 && at < 88 || at >= 160; authenticated && k.Decrypt(b) == nil {
				t.Errorf("%s: byte %d is not authenticated", name, at)
			}
		}
		stripped := bytes.Clone(sealed)
		if clear(stripped[160:248]); k.Decrypt(stripped) == nil {
			t.Errorf("%s: decrypts without its fields", name)
		}
		if err := k.Decrypt(sealed); err != nil || !bytes.Equal(sealed, plain) {
			t.Errorf("%s: not restored: %v", name, err)
		}
	}
}
