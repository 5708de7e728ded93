package backup

import (
	"testing"

	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

func TestSparseRecordWithoutHolesNeedsTheNewFormat(t *testing.T) {
	var builder record.KeptBuilder
	builder.Add(&record.Run{}, make([]byte, wire.MessageHeaderSize))
	content := builder.FinishSparse(0, 1)
	s := Segment{Hidden: hiddenIn(content), Sparse: hasSparse(content)}
	if got := formatOf([]Partition{{Segments: []Segment{s}}}); got != formatHidden || s.Hidden != 0 {
		t.Errorf("format %d, %d hidden offsets", got, s.Hidden)
	}
}
