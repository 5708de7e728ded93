package reader

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"testing"

	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

// sliceSource is a segment in a byte slice.
type sliceSource struct {
	data     []byte
	index    record.Index
	rebuilds int
	read     int // bytes
}

func (s *sliceSource) Name() string                       { return "slice" }
func (s *sliceSource) Open(context.Context) (File, error) { return s, nil }
func (s *sliceSource) Close() error                       { return nil }
func (s *sliceSource) Prefetch(_, _ int64)                {}

func (s *sliceSource) Index(_ context.Context, rebuild bool) (record.Index, error) {
	if rebuild {
		s.index, s.rebuilds = nil, s.rebuilds+1
	}
	return s.index, nil
}

func (s *sliceSource) ReadAt(p []byte, off int64) (int, error) {
	s.read += len(p)
	return bytes.NewReader(s.data).ReadAt(p, off)
}

// sliceLog is a log without files. Its views serve all entries from their tail if cached is set, and otherwise from their sources.
type sliceLog struct {
	cached       bool
	segmentBytes int64 // 0 = one segment

	segments []Segment
	indexer  record.Indexer
	tail     []Cached
	entries  []record.Entry
	image    []KeptRecord
}

func (l *sliceLog) source(i int) *sliceSource { return l.segments[i].Source.(*sliceSource) }

func (l *sliceLog) append(term uint64, data []byte) {
	var start record.State
	if n := len(l.segments); n > 0 {
		start = l.segments[n-1].End
	}
	if len(l.segments) == 0 || l.segmentBytes > 0 && start.DataBytes() >= l.segmentBytes {
		start.Pos, start.ControlBytes, start.Timestamp = record.SegmentHeaderSize, 0, 0
		l.segments = append(l.segments, Segment{start, start, &sliceSource{data: make([]byte, record.SegmentHeaderSize)}})
	}
	s, source := &l.segments[len(l.segments)-1], l.source(len(l.segments)-1)
	before, e, stored := s.End, record.Entry{Index: s.End.Index + 1, Term: term, Data: data}, make([]byte, record.StoredLength(data))
	if _, body, control := record.ParseControl(data); control {
		s.End = record.PutControlHeader(stored, &e, before)
		copy(stored[record.ControlHeaderSize:], body)
	} else {
		copy(stored, data)
		s.End = record.PutDataHeader(stored, &e, before)
		l.tail = append(l.tail, Cached{Data: data, Term: term, Chain: s.End.Chain})
	}
	if entry, ok := l.indexer.Add(s.Start, before, s.End.Timestamp); ok {
		source.index = append(source.index, entry)
	}
	source.data, l.entries = append(source.data, stored...), append(l.entries, e)
}

// compact appends a kept record that replaces the offsets below next with the messages of plain batches.
func (l *sliceLog) compact(next uint64, batches ...[]byte) {
	kept := recordtest.Kept(0, next, func(uint64) bool { return true }, batches...)
	l.append(1, record.AppendControl(nil, record.KindKept, kept))
	k := record.KeptOf(kept)
	l.image = []KeptRecord{{Index: uint64(len(l.entries)), Next: next, Time: k.Time, Messages: k.Messages}}
}

func (l *sliceLog) ReadKept(_ context.Context, index uint64) (record.Entry, error) {
	e := l.entries[index-1]
	e.Data = bytes.Clone(e.Data)
	return e, nil
}

func (l *sliceLog) view() *View {
	last := len(l.segments) - 1
	v := &View{Segments: l.segments[:last], Active: l.segments[last], Image: Image{Records: l.image, Source: l, Partition: 3}}
	if v.End, v.TailStart = v.Active.End.Offset, v.Active.End; l.cached {
		v.TailStart, v.Tail = l.segments[0].Start, l.tail
	}
	return v
}

func (l *sliceLog) offsetAtTime(at uint64) (uint64, bool, error) {
	return New(nil, nil).OffsetAtTime(context.Background(), l.view(), at, math.MaxUint64)
}

// consumer reads with one Reader, for as long as its Cache stays the same.
type consumer struct {
	Query
	Result

	Cache  *Cache
	reader *Reader
}

func (c *consumer) read(l *sliceLog, from uint64, count uint32, maxBytes int, end uint64) error {
	if c.reader == nil || c.reader.cache != c.Cache {
		c.reader = New(recordtest.AllKeys(), c.Cache)
	}
	v := l.view()
	c.From, c.MaxCount, c.MaxBytes, v.End = from, count, maxBytes, min(v.End, end)
	return c.reader.Read(context.Background(), v, c.Query, &c.Result)
}

// parseRead decodes a result as a client does.
func parseRead(c *consumer) ([]recordtest.Message, error) {
	all := bytes.Join(c.Records(), nil)
	got, err := recordtest.Decode(all)
	if err == nil && (len(all) != c.Bytes || len(got) != int(c.Count) ||
		len(got) > 0 && (got[0].Offset != c.First || got[len(got)-1].Offset != c.Last || c.Next <= c.Last)) {
		err = fmt.Errorf("%d messages in %d bytes do not match the result's summary %+v", len(got), len(all),
			[]any{c.Count, c.Bytes, c.First, c.Last, c.Next})
	}
	return got, err
}

// eachHolder runs a test with and without encryption, on sources and on the tail.
func eachHolder(t *testing.T, test func(t *testing.T, keys *record.Keys, cached bool)) {
	for _, keys := range []*record.Keys{nil, recordtest.Keys(t, 'a')} {
		for _, cached := range []bool{false, true} {
			t.Run(fmt.Sprintf("encrypted=%v,cached=%v", keys != nil, cached), func(t *testing.T) { test(t, keys, cached) })
		}
	}
}
