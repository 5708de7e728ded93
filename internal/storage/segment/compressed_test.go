package segment

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

// compressedLog has 9 batches of 4 messages in several segments. Their codecs are lz4, zstd and none in turn.
type compressedLog struct {
	*env

	plain, wire [][]byte // as a consumer gets them, without and with compression
}

func newCompressedLog(t *testing.T, keys *record.Keys) compressedLog {
	l := compressedLog{env: newEnv(t, Options{SegmentBytes: 2500, Cache: NewCache(0), SameBoot: true})}
	for i := range uint64(9) {
		text := bytes.Repeat(fmt.Appendf(nil, "text %d ", i), 30)
		plain := recordtest.Batch(4*i, 1000+10*i, text, text[1:], text[2:], text[3:])
		clear(plain[52:256])
		sent, ok := compressed.Compress(nil, plain, compressed.Codec((i+1)%3))
		if !ok {
			sent = plain
		}
		l.plain, l.wire = append(l.plain, plain), append(l.wire, sent)
		data := bytes.Clone(sent)
		record.PutSequence(data, record.Sequence{Producer: 7, First: uint32(i)})
		record.PutOrigin(data, record.Origin{ClientLo: 1, Request: i + 1, User: 9})
		keys.Encrypt(data)
		l.put(record.Entry{Index: i + 1, Term: 1, Data: data})
	}
	l.reopen(0)
	return l
}

func TestCorruptCompressedBatchIsRepaired(t *testing.T) {
	for _, keys := range []*record.Keys{nil, recordtest.Keys(t, 'a')} {
		e := newCompressedLog(t, keys)
		file, start := e.l.Segments()[0].File, int64(64+len(e.wire[0]))
		for _, at := range []int64{40, 176, 180, 216, 256, 256 + 4*8, int64(len(e.wire[1])) - 1} {
			fs, o := e.fs.KillClone(), e.o
			fs.Corrupt(file, start+at, 1)
			o.Handles, o.Cache, o.SkipCorrupt = nil, nil, true
			l, _, err := List(fs, testDir).Open(o, 9)
			if err != nil {
				t.Fatalf("byte %d: %v", at, err)
			}
			read := func(form reader.Form) error {
				b := consumer{Query: reader.Query{Form: form}}
				defer b.Release()
				return b.read(l, 4, 4, 1<<20, 36)
			}
			for _, form := range []reader.Form{reader.AsMessages, reader.AsExport, reader.AsStored, reader.AsCompressed} {
				if err := read(form); !errors.As(err, new(*record.CorruptionError)) {
					t.Fatalf("byte %d, form %d: %v", at, form, err)
				}
			}
			if found := repairFrom(t, l, fs, e.fs); len(found) != 1 || found[0].Offset != 4 || found[0].NextOffset != 8 {
				t.Fatalf("byte %d: found %+v", at, found)
			}
			if err := errors.Join(read(reader.AsMessages), read(reader.AsCompressed), l.Close()); err != nil {
				t.Fatalf("byte %d, after the repair: %v", at, err)
			}
		}
	}
}

func TestDumpShowsTheCodec(t *testing.T) {
	l := newCompressedLog(t, nil)
	want := fmt.Sprintf("request=2 user=9 flags=0 record-kind=4 codec=zstd plain-bytes=%d producer=7", len(l.plain[1]))
	if text := dumpText(t, l.fs, testDir); !strings.Contains(text, want) {
		t.Errorf("no %s in\n%s", want, text)
	}
}
