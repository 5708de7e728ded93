package replica

import (
	"testing"

	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

func TestEntriesThatLimitLostOffsets(t *testing.T) {
	twoMessagesAt := func(offset uint64) []byte { return recordtest.Batch(offset, 5, nil, nil) }
	for name, tt := range map[string]struct {
		entry []byte
		want  bool
	}{
		"first entry of a term": {nil, false},
		"first batch":           {twoMessagesAt(0), false},
		"before a multiple":     {twoMessagesAt(99_999_997), false},
		"up to a multiple":      {twoMessagesAt(99_999_998), true},
		"across a multiple":     {twoMessagesAt(299_999_999), true},
		"after a multiple":      {twoMessagesAt(300_000_000), false},
		"gap":                   {record.AppendGap(nil, record.Position{}, MaxUnflushedOffsets), true},
		"purge":                 {record.AppendControl(nil, record.KindPurge, nil), true},
		"end of a mirror":       {record.AppendControl(nil, record.KindEndMirror, nil), true},
		"trim":                  {record.AppendControl(nil, record.KindTrim, nil), false},
	} {
		got := limitsLostOffsets(tt.entry)
		if got != tt.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
