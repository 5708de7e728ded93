package tier

import (
	"bytes"
	"context"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// blockSource presents a verified block as a segment of its own, so that package reader serves it like a local one. It is immutable, and
// is its own reader.File.
type blockSource struct {
	name       Name
	data       []byte // the whole block
	records    []byte // at the position record.SegmentHeaderSize
	index      record.Index
	start, end record.State
}

// newBlockSource verifies and indexes the bytes of a block, which it keeps.
func newBlockSource(name Name, b Block, data []byte) (*blockSource, error) {
	if err := b.checkSum(xxh3.Hash(data)); err != nil {
		return nil, err
	}
	whole := data
	if b.Pos == 0 {
		data = data[record.SegmentHeaderSize:]
	}
	first, _ := record.ParseHeader(data) // the loop checks it
	s := &blockSource{name: name, data: whole, records: data, start: record.State{
		Index: first.Index - 1, Term: first.Term, Offset: b.Base, Chain: first.ChainBefore, Pos: record.SegmentHeaderSize,
	}}
	var indexer record.Indexer
	for s.end = s.start; len(data) > 0; {
		h, reason := record.ParseHeader(data)
		if reason != "" || h.Length > int64(len(data)) {
			return nil, corrupt("the block at byte %d has an invalid record", b.Pos)
		}
		if e, ok := indexer.Add(s.start, s.end, h.Timestamp); ok {
			s.index = append(s.index, e)
		}
		s.end, data = s.end.After(&h), data[h.Length:]
	}
	if s.end.Offset != b.Next {
		return nil, corrupt("the block at byte %d ends at offset %d instead of %d", b.Pos, s.end.Offset, b.Next)
	}
	return s, nil
}

// appendTo makes the block the last segment of a view.
func (s *blockSource) appendTo(v *reader.View) {
	if v.Active.Source == nil {
		v.Start = s.start.Offset
	} else {
		v.Segments = append(v.Segments, v.Active)
	}
	v.Active, v.TailStart, v.End = reader.Segment{Start: s.start, End: s.end, Source: s}, s.end, s.end.Offset
}

func (s *blockSource) Name() string { return s.name.String() }

func (s *blockSource) Open(context.Context) (reader.File, error) { return s, nil }

func (s *blockSource) Index(context.Context, bool) (record.Index, error) { return s.index, nil }

func (s *blockSource) ReadAt(p []byte, pos int64) (int, error) {
	return bytes.NewReader(s.records).ReadAt(p, pos-record.SegmentHeaderSize)
}

func (*blockSource) Prefetch(_, _ int64) {}

func (*blockSource) Close() error { return nil }
