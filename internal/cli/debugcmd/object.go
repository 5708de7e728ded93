package debugcmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/storage/tier"
)

// dumpObject prints a file that has been downloaded from tiered storage: its records, then its footer.
func (c *debugDumpCmd) dumpObject(inv *core.Invocation, st os.FileInfo) error {
	notAnObject := fmt.Errorf("dump the log: %s is not a directory or a tiered object", c.Dir)
	if !st.Mode().IsRegular() {
		return notAnObject
	}
	file, err := os.Open(c.Dir)
	if err != nil {
		return fmt.Errorf("dump the log: %w", err)
	}
	defer file.Close()
	footer, err := tier.ReadFooter(file, st.Size())
	if err != nil && !beginsWithSegmentHeader(file) || filepath.Ext(c.Dir) == ".log" && errors.Is(err, tier.ErrCorrupt) {
		return notAnObject
	}
	_, err = c.printItems(inv, func(visit dumpVisitor) error {
		if footer == nil { // its records may still be intact
			return errors.Join(segment.DumpCopy(file, st.Name(), st.Size(), visit), err)
		}
		if err := segment.DumpCopy(file, st.Name(), footer.SegmentSize(), visit); err != nil {
			return err
		}
		return visit(describeFooter(file, footer))
	})
	return err
}

func beginsWithSegmentHeader(file io.ReaderAt) bool {
	header := make([]byte, record.SegmentHeaderSize)
	n, _ := file.ReadAt(header, 0) // a short header is invalid
	_, _, reason := record.ParseSegmentHeader(header[:n])
	return reason == ""
}

// dumpedFooter is the segment.DumpItem of an object's footer.
type dumpedFooter struct {
	Type   string        `json:"type"` // "footer"
	Offset uint64        `json:"offset"`
	Next   uint64        `json:"next_offset"`
	Blocks []dumpedBlock `json:"blocks"`
	Keys   []string      `json:"key_ids,omitempty"`
	Aborts []dumpedAbort `json:"aborts,omitempty"`

	corrupt bool
}

type dumpedBlock struct {
	Position     int64  `json:"position"`
	Bytes        int64  `json:"bytes"`
	Offset       uint64 `json:"offset"`
	Timestamp    uint64 `json:"timestamp"`
	MaxTimestamp int64  `json:"max_record_timestamp"`
	Corruption   string `json:"damage,omitempty"`
}

type dumpedAbort struct {
	ProducerID   int64  `json:"producer_id,string"`
	FirstOffset  uint64 `json:"first_offset"`
	MarkerOffset uint64 `json:"marker_offset"`
}

// describeFooter also verifies the blocks.
func describeFooter(object io.ReaderAt, f *tier.Footer) *dumpedFooter {
	out := &dumpedFooter{Type: "footer", Offset: f.Base(), Next: f.Next()}
	for _, b := range f.Blocks {
		block := dumpedBlock{Position: b.Pos, Bytes: b.Size, Offset: b.Base, Timestamp: b.LastTime, MaxTimestamp: b.MaxTimestamp}
		if err := b.Verify(io.NewSectionReader(object, b.Pos, b.Size)); err != nil {
			block.Corruption, out.corrupt = err.Error(), true
		}
		out.Blocks = append(out.Blocks, block)
	}
	for _, id := range f.Keys {
		out.Keys = append(out.Keys, id.String())
	}
	for _, a := range f.Aborts {
		out.Aborts = append(out.Aborts, dumpedAbort(a))
	}
	return out
}

func (f *dumpedFooter) Corrupt() bool { return f.corrupt }

func (f *dumpedFooter) String() string {
	text := fmt.Appendf(nil, "footer offset=%d next=%d", f.Offset, f.Next)
	for _, id := range f.Keys {
		text = fmt.Appendf(text, " key=%s", id)
	}
	for _, b := range f.Blocks {
		text = fmt.Appendf(text, "\n  %d block bytes=%d offset=%d time=%d max-record-time=%d",
			b.Position, b.Bytes, b.Offset, b.Timestamp, b.MaxTimestamp)
		if b.Corruption != "" {
			text = fmt.Appendf(text, " DAMAGE: %s", b.Corruption)
		}
	}
	for _, a := range f.Aborts {
		text = fmt.Appendf(text, "\n  abort producer=%d first=%d marker=%d", a.ProducerID, a.FirstOffset, a.MarkerOffset)
	}
	return string(text)
}
