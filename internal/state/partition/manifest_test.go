package partition

import (
	"bytes"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/tier"
)

func uploadOf(base, next uint64) TierChange {
	return TierChange{Op: TierUpload, Object: tier.Object{Base: base, Next: next, Size: 100, DataBytes: 80}}
}

func tierEntry(c TierChange) []byte {
	return record.AppendControl(nil, record.KindTier, appendTierChange(nil, &c))
}

func trimEntry(keep uint64) []byte {
	return record.AppendControl(nil, record.KindTrim, appendTrim(nil, keep))
}

func spacedHex(text string) []byte {
	b, _ := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
	return b
}

func TestManifestChanges(t *testing.T) {
	t.Parallel()
	upload := func(base, next uint64) []byte { return tierEntry(uploadOf(base, next)) }
	offload := func(to uint64) []byte { return tierEntry(TierChange{Op: TierOffload, LocalStart: to}) }
	first, second, reset := upload(0, 10), upload(10, 20), tierEntry(TierChange{Op: TierReset})
	pass := keptEntry(record.Kept{Next: 10, First: true, Last: true})
	larger, purged := uploadOf(0, 10), uploadOf(0, 10)
	larger.Object.Size, purged.Generation = 101, 5
	type outcome struct{ start, local, end, bytes, epoch, boundary uint64 }
	for name, tt := range map[string]struct {
		entries [][]byte
		want    outcome
	}{
		"in order":             {[][]byte{first, second}, outcome{end: 20, bytes: 200}},
		"after the start":      {[][]byte{second}, outcome{}},
		"around the start":     {[][]byte{trimEntry(15), first, second}, outcome{start: 15, end: 20, bytes: 100}},
		"gap and overlap":      {[][]byte{first, upload(11, 20), upload(5, 20), upload(0, 20)}, outcome{end: 10, bytes: 100}},
		"beyond the end":       {[][]byte{upload(0, 31)}, outcome{}},
		"another generation":   {[][]byte{tierEntry(purged)}, outcome{}},
		"replaced":             {[][]byte{first, second, tierEntry(larger)}, outcome{end: 20, bytes: 201}},
		"replaced too late":    {[][]byte{first, offload(10), tierEntry(larger)}, outcome{local: 10, end: 10, bytes: 100}},
		"offload of too much":  {[][]byte{offload(10), first, offload(30)}, outcome{local: 10, end: 10, bytes: 100}},
		"offload in an object": {[][]byte{first, second, offload(15), offload(0)}, outcome{local: 10, end: 20, bytes: 200}},
		"trimmed":              {[][]byte{first, second, offload(20), trimEntry(12)}, outcome{start: 12, local: 20, end: 20, bytes: 100}},
		"reset":                {[][]byte{first, second, offload(10), reset, second, offload(20), reset}, outcome{start: 10, epoch: 1}},
		"compacted before":     {[][]byte{pass, first}, outcome{boundary: 10}},
		"compacted after":      {[][]byte{first, pass}, outcome{end: 10, bytes: 100}},
		"compacted after all":  {[][]byte{first, reset, pass}, outcome{epoch: 1, boundary: 10}},
		"purged":               {[][]byte{first, offload(10), record.AppendControl(nil, record.KindPurge, appendPurge(nil, 5))}, outcome{}},
	} {
		r := newRig(t, Config{})
		r.send(identity{}, 0, 30)
		for _, e := range tt.entries {
			r.apply(e)
		}
		m := r.p.Manifest().orEmpty(0)
		if got := (outcome{r.p.keep.Load(), m.LocalStart, m.End(), m.Bytes, uint64(m.Epoch), r.p.Image().Boundary()}); got != tt.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tt.want)
		}
	}
}

func TestOutcomeOfATierChange(t *testing.T) {
	t.Parallel()
	r := newRig(t, Config{})
	r.send(identity{}, 0, 30)
	for _, tt := range []struct {
		base, term uint64
		want       error
	}{{0, 2, replica.ErrNotAdmitted}, {10, 1, ErrStaleChange}, {0, 1, nil}} {
		var got []error
		c := uploadOf(tt.base, 20)
		c.Term, c.Done = tt.term, func(err error) { got = append(got, err) }
		if entry := r.p.Admit(&c); entry != nil {
			r.apply(entry, &c)
		}
		if !slices.Equal(got, []error{tt.want}) {
			t.Errorf("%+v: got %v", tt, got)
		}
	}
}

const (
	goldenObject = "0000000000000000 0a00000000000000 1100000000000000 2200000000000000 ffffffffffffffff 3300000000000000" +
		"64000000 50000000 10000000 00000000"
	goldenUpload   = "01 0000000000000000 00000000" + goldenObject + "0102030405060708"
	goldenOffload  = "02 0000000000000000 00000000 0a00000000000000"
	goldenManifest = "0a00000000000000 00000000 0a00000000000000 01000000" + goldenObject + "01000000 0102030405060708 0a00000000000000"
)

func TestManifestFormats(t *testing.T) {
	t.Parallel()
	r, key := newRig(t, Config{}), record.KeyID{1, 2, 3, 4, 5, 6, 7, 8}
	r.send(identity{}, 0, 30)
	want := append(spacedHex(goldenManifest), r.p.Checkpoint(nil)...)
	r.apply(record.AppendControl(nil, 19, spacedHex(goldenUpload)))
	r.apply(record.AppendControl(nil, 19, spacedHex(goldenOffload)))
	object := tier.Object{Next: 10, FirstTime: 0x11, LastTime: 0x22, MaxTimestamp: -1, Sum: 0x33, Size: 100, DataBytes: 80, FooterBytes: 16}
	if got := r.p.Checkpoint(nil); !bytes.Equal(got, want) || r.p.Manifest().Objects[0] != object {
		t.Fatalf("got %+v as\n%x, want\n%x", r.p.Manifest(), got, want)
	}
	var missing []record.KeyID
	err := New(Config{OnMissingKey: func(id record.KeyID) { missing = append(missing, id) }}).Restore(nil, want, 3)
	if listed, _ := CheckpointKeys(want); err != nil || !slices.Equal(missing, []record.KeyID{key}) || !slices.Equal(listed, missing) {
		t.Errorf("missing keys %v, listed %v: %v", missing, listed, err)
	}
	for n := 1; n < len(want); n++ {
		if err := New(Config{}).Restore(nil, want[:n], 3); !errors.Is(err, ErrCorruptRecord) {
			t.Fatalf("truncated to %d bytes: %v", n, err)
		}
	}
	if r.apply(trimEntry(10)); len(r.p.Manifest().Keys) != 0 {
		t.Error("a key is needed after its last object was deleted")
	}
	if err := r.p.Apply(record.Entry{Data: tierEntry(TierChange{Op: 99})}, nil); !errors.Is(err, replica.ErrUnknownEntry) {
		t.Errorf("an operation of a newer release: %v", err)
	}
	if err := r.p.Apply(record.Entry{Data: tierEntry(uploadOf(20, 20))}, nil); !errors.As(err, new(*InvariantError)) {
		t.Errorf("an object without offsets: %v", err)
	}
}

func FuzzTierChange(f *testing.F) {
	f.Add(spacedHex(goldenUpload))
	f.Add(spacedHex(goldenOffload))
	f.Fuzz(func(t *testing.T, body []byte) {
		if c, err := decodeTierChange(body); err == nil && !bytes.Equal(appendTierChange(nil, c), body) {
			t.Errorf("%x decodes to %+v", body, c)
		}
	})
}

// A checkpoint is checked against the manifest's invariants when it is decoded, and its totals are computed again.
func TestAnyChangesKeepTheManifestValid(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		r := newRig(t, Config{})
		r.send(identity{}, 0, 100)
		for range 40 {
			before := r.p.Manifest().orEmpty(0)
			objects := slices.Clone(before.Objects)
			at := ago(max(before.End(), r.p.keep.Load())+2, rapid.Uint64Range(0, 8).Draw(rt, "back"))
			c := uploadOf(at-at%3, at-at%3+3)
			c.Op, c.Epoch, c.LocalStart = rapid.SampledFrom([]TierOp{1, 1, 1, 1, 2, 2, 3, 0}).Draw(rt, "op"), before.Epoch, at
			if c.Object.Size += uint32(at); c.Op == 0 {
				r.apply(trimEntry(at))
			} else {
				r.apply(tierEntry(c))
			}
			restored := New(Config{})
			if err := restored.Restore(nil, r.p.Checkpoint(nil), r.index); err != nil {
				rt.Fatal(err)
			}
			got, want := r.p.Manifest().orEmpty(0), restored.Manifest().orEmpty(0)
			if got.Bytes != want.Bytes || got.DataBytes != want.DataBytes || got.OffloadedBytes != want.OffloadedBytes {
				rt.Fatalf("got %+v, want %+v", got, want)
			}
			if !slices.Equal(objects, before.Objects) {
				rt.Fatal("a published manifest has changed")
			}
		}
	})
}
