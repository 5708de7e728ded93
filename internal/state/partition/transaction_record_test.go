package partition

import (
	"bytes"
	"errors"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
	"github.com/whippetmq/whippet/wire"
)

const (
	endHex        = "0700000000000000 0200 1000000000000000 00ca9a3b00000000 01"
	prepareHex    = "0700000000000000 0200 1000000000000000 00100000 01 09000000 ffffffffffffffff 0100000000000000 0167"
	abortIndexHex = "0300000000000000 01000000 0700000000000000 0400000000000000 0900000000000000"

	checkpointHex8 = "0800000000000000 0000000000000000 0000000000000000" +
		"01000000 0600000000000000 0000 2000000000000000 0200000000000000" + // producer 6 has ended 32 at index 2
		"01000000 0700000000000000 0200 0000000000000000 0000000000000000" + // producer 7
		"1000000000000000 0200000000000000 0300000000000000" + // has 16 open at offset 2
		"01000000 01 09000000 ffffffffffffffff 0100000000000000 0167" + // and has prepared an offset
		"01000000 0600000000000000 0000000000000000 0100000000000000 00000000" + // one abort, no index
		"0500000000000000 0300000000000000 00ca9a3b00000000 0000000000000000 0000000000000000 00000000 00000000" +
		"0000000000000000 00000000 0000000000000000 02000000" +
		"0600000000000000 00ca9a3b00000000 0000 0100 0000000000000000 00000000 01000000" +
		"0700000000000000 00ca9a3b00000000 0200 0100 0200000000000000 00000000 01000000 00000000"
)

func TestTransactionFormats(t *testing.T) {
	r := newRig(t, Config{})
	aborted, g := grantTo(r.p, 6, 0, 32), grantTo(r.p, 7, 2, 16)
	prepare := prepareUnder(g, 9, NoOffset, 1)
	prepare.Offset.Name = "g"
	r.expect(sendUnder(aborted, 0, 1), 0)
	r.expect(markerFor(aborted, false), 0)
	r.expect(sendUnder(g, 0, 1), 0)
	prepareEntry := r.p.Admit(prepare)
	r.apply(prepareEntry, prepare)
	checkpoint := r.p.Checkpoint(nil)
	for _, tt := range []struct {
		got  []byte
		want string
	}{
		{checkpoint, checkpointHex8},
		{prepareEntry, "ff43544c 0e00 0100" + prepareHex},
		{newRig(t, Config{}).p.Admit(markerFor(g, true)), "ff43544c 0c00 0100" + endHex},
		{appendAborts(le.AppendUint64(nil, 3), []txn.Abort{abortOf(7, 4, 9)}), abortIndexHex},
	} {
		if !bytes.Equal(tt.got, unhex(t, tt.want)) {
			t.Errorf("% x\nwant\n% x", tt.got, unhex(t, tt.want))
		}
	}

	// A corrupt checkpoint is refused, or is a valid one: it never panics, and never encodes as something else.
	for n := range len(checkpoint) {
		if err := New(r.p.cfg).Restore(nil, checkpoint[:n], 4); !errors.Is(err, ErrCorruptRecord) {
			t.Fatalf("the first %d bytes: %v", n, err)
		}
		for _, mask := range []byte{1, 0x80} {
			changed, p := bytes.Clone(checkpoint), New(r.p.cfg)
			if changed[n] ^= mask; p.Restore(nil, changed, 4) == nil && !bytes.Equal(p.Checkpoint(nil), changed) {
				t.Fatalf("byte %d, mask %#x: encodes as something else", n, mask)
			}
		}
	}
}

func TestMalformedTransactionRecords(t *testing.T) {
	marker := recordtest.Marker(0, 5, txn.Producer{}, 16, true)
	marker[84] = 6
	entries := [][]byte{marker}
	for kind, text := range map[record.Kind]string{
		record.KindEndTransaction: endHex, record.KindPrepareOffset: prepareHex, record.KindAbortIndex: abortIndexHex,
	} {
		body := unhex(t, text)
		entries = append(entries, record.AppendControl(nil, kind, append(body, 0)))
		for n := range len(body) {
			entries = append(entries, record.AppendControl(nil, kind, body[:n]))
		}
	}
	for _, data := range entries {
		p := newRig(t, Config{}).p
		if err := p.Apply(record.Entry{Index: 1, Term: 1, Data: data}, nil); !errors.As(err, new(*InvariantError)) || p.Transactional() {
			t.Fatalf("% x: %v", data, err)
		}
	}
}

func FuzzTransactionRecords(f *testing.F) {
	for _, text := range []string{endHex, prepareHex, abortIndexHex} {
		f.Add(unhex(f, text))
	}
	f.Add(appendPrepare(nil, prepareRecord{number: 1, offset: PreparedOffset{Kind: wire.ConsumerGroup}}))
	f.Fuzz(func(t *testing.T, body []byte) {
		same := func(got []byte, err error) {
			if err == nil && !bytes.Equal(got, body) {
				t.Fatalf("% x\nencodes as\n% x", body, got)
			}
		}
		at, m, err := decodeEnd(body)
		same(appendEnd(nil, at, m), err)
		rec, err := decodePrepare(body)
		same(appendPrepare(nil, rec), err)
		generation, aborts, err := decodeAbortIndex(body)
		same(appendAborts(le.AppendUint64(nil, generation), aborts), err)
	})
}
