package partition

import (
	"bytes"
	"encoding/hex"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func unhex(t testing.TB, s string) []byte {
	t.Helper()
	b, err := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func readCommands(body []byte) (at uint64, bound int, cs []command, err error) {
	r, err := openCommands(body)
	if err != nil {
		return 0, 0, nil, err
	}
	for c, ok := r.next(); ok; c, ok = r.next() {
		cs = append(cs, c)
	}
	return r.at, r.bound, cs, r.err
}

// The bytes are written out by hand from the layout in record.go.
const (
	commandsHex  = "1027000000000000 03000080 00100000" + commandsBody // entry time 10000, 3 commands, 4096 offsets
	commandsHex1 = "1027000000000000 03000000" + commandsBody          // of older builds
	commandsBody = "01 01 00 00 05000000 2a00000000000000" +           // store consumer 5 := 42
		"02 02 01 00 06000000 0000000000000000 0102000000000000 0300000000000000 09000000 0b00000000000000" + // delete group 6
		"03 01 00 00 ffffffff ffffffffffffff7f" // raise

	namedHex = "1027000000000000 01000080 00100000" + "01 01 02 00 05000000 2a00000000000000" + "07 62696c6c696e67" // "billing" is at 42
)

func TestCommandsLayout(t *testing.T) {
	want := []command{
		{op: opStore, target: offsetKey{wire.ConsumerSingle, 5}, offset: 42},
		{op: opDelete, target: offsetKey{wire.ConsumerGroup, 6}, from: identity{wire.U128{Lo: 0x201, Hi: 3}, 9}, request: 11},
		{op: opRaise, target: offsetKey{wire.ConsumerSingle, 1<<32 - 1}, offset: 1<<63 - 1},
	}
	for hex, bounded := range map[string]int{commandsHex: 4096, commandsHex1: math.MaxInt} {
		at, bound, got, err := readCommands(unhex(t, hex))
		if err != nil || at != 10000 || bound != bounded || !slices.Equal(got, want) {
			t.Errorf("at %d, bound %d, %+v, %v", at, bound, got, err)
		}
	}
	if b := appendCommands(nil, 10000, 4096, want); !bytes.Equal(b, unhex(t, commandsHex)) {
		t.Errorf("encoded % x", b)
	}
	named := []command{{op: opStore, target: offsetKey{wire.ConsumerSingle, 5}, offset: 42, name: "billing"}}
	if _, _, got, err := readCommands(unhex(t, namedHex)); err != nil || !slices.Equal(got, named) {
		t.Errorf("%+v, %v", got, err)
	}
	if b := appendCommands(nil, 10000, 4096, named); !bytes.Equal(b, unhex(t, namedHex)) {
		t.Errorf("encoded % x", b)
	}
}

func TestCommandsRefused(t *testing.T) {
	ok := unhex(t, commandsHex)
	mutate := func(i int, v byte) []byte {
		b := bytes.Clone(ok)
		b[i] = v
		return b
	}
	const first = 16 // command
	named := bytes.Clone(unhex(t, namedHex))
	endless, nameless, group := bytes.Clone(named), bytes.Clone(named), bytes.Clone(named)
	endless[first+16]++
	nameless[first+16] = 0
	group[first+1] = byte(wire.ConsumerGroup)
	for name, body := range map[string][]byte{
		"empty":              nil,
		"short header":       ok[:11],
		"short bound":        ok[:15],
		"cut":                ok[:len(ok)-1],
		"cut identity":       ok[:first+16+16+20],
		"trailing":           append(bytes.Clone(ok), 0),
		"count too high":     mutate(8, 4),
		"count too low":      mutate(8, 2),
		"count huge":         mutate(11, 0xff),
		"operation 0":        mutate(first, 0),
		"operation 6":        mutate(first, 6),
		"kind 0":             mutate(first+1, 0),
		"kind 4":             mutate(first+1, 4),
		"flags 4":            mutate(first+2, 4),
		"no name":            nameless,
		"name beyond":        endless,
		"name cut":           named[:len(named)-1],
		"name of a group":    group,
		"reserved":           mutate(first+3, 1),
		"identity request 0": mutate(first+16+16+20, 0),
	} {
		if _, _, _, err := readCommands(body); !errors.Is(err, ErrCorruptRecord) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestForgetLayout(t *testing.T) {
	b := unhex(t, "e803000000000000 02000000 0100000000000000 0200000000000000 03000000 ffffffffffffffff ffffffffffffffff 00000000")
	cutoff, ids, err := decodeForget(b)
	if err != nil || cutoff != 1000 || len(ids) != 2 || ids[0] != (identity{wire.U128{Lo: 1, Hi: 2}, 3}) {
		t.Fatalf("%d %v %v", cutoff, ids, err)
	}
	if got := appendForget(nil, cutoff, ids); !bytes.Equal(got, b) {
		t.Errorf("encoded % x", got)
	}
	for _, bad := range [][]byte{nil, b[:11], b[:len(b)-1], append(bytes.Clone(b), 0)} {
		if _, _, err := decodeForget(bad); !errors.Is(err, ErrCorruptRecord) {
			t.Errorf("%d bytes: %v", len(bad), err)
		}
	}
}

func TestTrimAndPurgeLayout(t *testing.T) {
	b := unhex(t, "0a00000000000000")
	if v, err := decodeTrim(b); err != nil || v != 10 || !bytes.Equal(appendTrim(nil, 10), b) {
		t.Errorf("trim %d %v", v, err)
	}
	if v, err := decodePurge(b); err != nil || v != 10 || !bytes.Equal(appendPurge(nil, 10), b) {
		t.Errorf("purge %d %v", v, err)
	}
	for _, bad := range [][]byte{nil, b[:7], append(bytes.Clone(b), 0)} {
		if _, err := decodeTrim(bad); !errors.Is(err, ErrCorruptRecord) {
			t.Errorf("trim of %d bytes: %v", len(bad), err)
		}
		if _, err := decodePurge(bad); !errors.Is(err, ErrCorruptRecord) {
			t.Errorf("purge of %d bytes: %v", len(bad), err)
		}
	}
}

func FuzzCommands(f *testing.F) {
	f.Add(unhex(f, commandsHex))
	f.Add(unhex(f, commandsHex1))
	f.Add(unhex(f, namedHex))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, body []byte) {
		at, bound, cs, err := readCommands(body)
		if err != nil || bound == math.MaxInt { // of an older build, whose layout is not written any more
			return
		}
		if got := appendCommands(nil, at, bound, cs); !bytes.Equal(got, body) {
			t.Fatalf("% x\nencodes as\n% x", body, got)
		}
	})
}

func FuzzForget(f *testing.F) {
	f.Add(appendForget(nil, 5, []identity{client(1), client(2)}))
	f.Fuzz(func(t *testing.T, body []byte) {
		cutoff, ids, err := decodeForget(body)
		if err != nil {
			return
		}
		if got := appendForget(nil, cutoff, ids); !bytes.Equal(got, body) {
			t.Fatalf("% x\nencodes as\n% x", body, got)
		}
	})
}
