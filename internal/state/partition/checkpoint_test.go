package partition

import (
	"bytes"
	"errors"
	"maps"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// Checkpoints written out by hand from the layout in checkpoint.go.
const (
	checkpointHead = " 00000000 6400000000000000 0900000000000000 0a00000000000000 0200000000000000" + "02000000"
	checkpointKeys = "01 000000 05000000 2a00000000000000 0700000000000000" + "02 000000 00000000 6300000000000000 0900000000000000"
	undatedKeys    = "01 000000 05000000 2a00000000000000" + "02 000000 00000000 6300000000000000"
	checkpointRows = "01000000" + "0700000000000000 0000000000000000 01000000 02000000 0300000000000000 0800000000000000"
	checkpointDone = "0400000000000000 3200000000000000 1111111111111111 0900000000000000" +
		"0500000000000000 cd0b000000000080 0000000000000000 05000000 01 02 0080" // deletion for consumer 5, refused with 3021

	checkpointNames = "01000000" + "05000000 07 62696c6c696e67" // consumer 5 is "billing"

	checkpointHex4 = "04000000" + checkpointHead + checkpointKeys + checkpointNames + checkpointRows + checkpointDone
	checkpointHex  = "03000000" + checkpointHead + checkpointKeys + checkpointRows + checkpointDone
	checkpointHex2 = "02000000" + checkpointHead + undatedKeys + checkpointRows + checkpointDone
	checkpointHex1 = "01000000" + checkpointHead + undatedKeys + checkpointRows +
		"0400000000000000 3200000000000000 0500000000000000 cd0b000000000080"
)

func TestCheckpointLayout(t *testing.T) {
	id := identity{wire.U128{Lo: 7}, 1}
	written := remembered{4, sendOutcome(50), content{0x1111111111111111, 9}}
	deleted := remembered{5, writeOutcome(wire.ErrConsumerOffsetNotFound), by(remove(5), 7, 5).command().content()}
	decode := func(t *testing.T, hex string, at5, at0 uint64, name string) (*dedupTable, []byte) {
		d := newDedupTable(DefaultClients, testIdle)
		s, stored, err := decodeCheckpoint(unhex(t, hex), &d)
		if err != nil {
			t.Fatal(err)
		}
		if s != (state{next: 100, stamp: 9, keep: 10, generation: 2}) {
			t.Errorf("state %+v", s)
		}
		want := map[offsetKey]storedOffset{{wire.ConsumerSingle, 5}: {42, at5, name, false}, {wire.ConsumerGroup, 0}: {99, at0, "", false}}
		if !maps.Equal(stored, want) {
			t.Errorf("offsets %v", stored)
		}
		wantVerdict(t, &d, id, 3, 9, tooOld)
		wantVerdict(t, &d, id, 6, 9, admit)
		var offsets offsetTable
		offsets.reset(stored)
		return &d, appendCheckpoint(nil, s, &offsets, &d)
	}
	t.Run("format 4", func(t *testing.T) {
		if _, got := decode(t, checkpointHex4, 7, 9, "billing"); !bytes.Equal(got, unhex(t, checkpointHex4)) {
			t.Errorf("encoded % x", got)
		}
	})
	t.Run("format 3", func(t *testing.T) {
		d, got := decode(t, checkpointHex, 7, 9, "")
		if o := wantVerdictOf(t, d, id, written, 9, duplicate); o.base() != 50 {
			t.Errorf("outcome %#x", uint64(o))
		}
		if o := wantVerdictOf(t, d, id, deleted, 9, duplicate); !o.isWrite() || o.code() != wire.ErrConsumerOffsetNotFound {
			t.Errorf("outcome %#x", uint64(o))
		}
		if !bytes.Equal(got, unhex(t, checkpointHex)) {
			t.Errorf("encoded % x", got)
		}
	})
	t.Run("format 2", func(t *testing.T) {
		d, got := decode(t, checkpointHex2, 0, 0, "")
		wantVerdictOf(t, d, id, written, 9, duplicate)
		again := newDedupTable(DefaultClients, testIdle)
		if _, _, err := decodeCheckpoint(got, &again); err != nil || got[0] != 3 {
			t.Errorf("written anew as format %d: %v", got[0], err)
		}
	})
	// It knows numbers only: what comes under one of them may be new, and is stored.
	t.Run("format 1", func(t *testing.T) {
		d, got := decode(t, checkpointHex1, 0, 0, "")
		wantVerdictOf(t, d, id, written, 9, admit)
		wantVerdictOf(t, d, id, deleted, 9, admit)
		again := newDedupTable(DefaultClients, testIdle)
		if _, _, err := decodeCheckpoint(got, &again); err != nil || got[0] != 3 {
			t.Errorf("written anew as format %d: %v", got[0], err)
		}
		wantVerdictOf(t, &again, id, written, 9, admit)
	})
}

func TestCheckpointRefused(t *testing.T) {
	ok := unhex(t, checkpointHex)
	mutate := func(i int, v byte) []byte {
		b := bytes.Clone(ok)
		b[i] = v
		return b
	}
	const keys, rows = 44, 44 + 48 + 4
	named := unhex(t, checkpointHex4)
	rename := func(i int, v byte) []byte {
		b := bytes.Clone(named)
		b[keys+48+i] = v
		return b
	}
	for name, b := range map[string][]byte{
		"empty":                nil,
		"format":               mutate(0, 6),
		"older format":         mutate(0, 2),
		"cut in keys":          ok[:keys+20],
		"cut before rows":      ok[:keys+49],
		"cut in row":           ok[:rows+30],
		"cut in requests":      ok[:len(ok)-1],
		"no names":             rename(0, 0),
		"name of nobody":       rename(4, 6),
		"empty name":           rename(8, 0),
		"cut in a name":        named[:keys+48+12],
		"cut before a name":    named[:keys+48+6],
		"cut before names":     named[:keys+48+2],
		"trailing":             append(bytes.Clone(ok), 0),
		"trim above end":       mutate(24, 101),
		"offset at next":       mutate(keys+8, 100),
		"stored in the future": mutate(keys+16, 10),
		"offset kind":          mutate(keys, 3),
		"key order":            mutate(keys, 2), // (2, 5) before (2, 0)
		"copied flag":          mutate(keys+1, 2),
		"reserved":             mutate(keys+2, 1),
		"too many keys":        mutate(43, 0xff),
		"too many rows":        mutate(rows-1, 0xff),
		"no requests":          mutate(rows+20, 0),
		"65 requests":          mutate(rows+20, 65),
		"used in the future":   mutate(rows+32, 10),
		"request 0":            mutate(rows+40, 0),
		"outcome out of range": mutate(rows+40+32+8+4, 1),
	} {
		d := newDedupTable(DefaultClients, testIdle)
		if _, _, err := decodeCheckpoint(b, &d); !errors.Is(err, ErrCorruptRecord) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzCheckpoint(f *testing.F) {
	f.Add(unhex(f, checkpointHex))
	f.Add(unhex(f, checkpointHex)[:44])
	f.Add(unhex(f, checkpointHex2))
	f.Add(unhex(f, checkpointHex4))
	f.Add(unhex(f, checkpointHex5))
	f.Add(unhex(f, checkpointHex8))
	f.Add(unhex(f, checkpointHex1))
	f.Fuzz(func(t *testing.T, b []byte) {
		d := newDedupTable(DefaultClients, testIdle)
		s, stored, err := decodeCheckpoint(b, &d)
		if err != nil {
			return
		}
		var offsets offsetTable
		offsets.reset(stored)
		got := appendCheckpoint(nil, s, &offsets, &d)
		if b[0] < checkpointPlain { // an older one is written anew in this one
			d = newDedupTable(DefaultClients, testIdle)
			if s, stored, err = decodeCheckpoint(got, &d); err != nil {
				t.Fatalf("% x\nencodes as\n% x: %v", b, got, err)
			}
			offsets.reset(stored)
			b, got = got, appendCheckpoint(nil, s, &offsets, &d)
		}
		if !bytes.Equal(got, b) {
			t.Fatalf("% x\nencodes as\n% x", b, got)
		}
	})
}
