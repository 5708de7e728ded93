package segment

import (
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

func TestBytesFromIsACloseUpperBound(t *testing.T) {
	fs, o := vfs.NewMem(1), Options{SegmentBytes: 1 << 20}
	l, _ := openOn(t, fs, o, 0)
	es := appendDurably(t, l, 300, 3000)
	check := func() {
		var want int64
		for i := len(es) - 1; i >= 0; i-- {
			want += record.StoredLength(es[i].Data)
			slack := int64(2 * record.IndexInterval)
			if es[i].Index <= l.LastSealed() {
				slack += o.SegmentBytes
			}
			if got := l.BytesFrom(es[i].Index); got < want || got > want+slack {
				t.Fatalf("%d bytes from index %d, want %d", got, es[i].Index, want)
			}
		}
		if got := l.BytesFrom(l.LastIndex() + 1); got != 0 {
			t.Errorf("%d bytes after the end", got)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
	check()
	l, _ = openOn(t, fs, o, 0) // without cached entries
	check()
}
