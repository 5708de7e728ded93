package broker

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// BenchmarkFetchOfOneMessage measures the fixed cost of a fetch, of which starting its goroutine is a large part.
func BenchmarkFetchOfOneMessage(b *testing.B) {
	reader := newRig(b).root()
	reader.topicOf(1)
	q := fetchOf(wire.FromOffset(0), 0)
	b.ReportAllocs()
	for b.Loop() {
		f := reader.fetch(q)
		if err := <-f.done; err != nil || f.out.Bytes == 0 {
			b.Fatalf("%d bytes, %v", f.out.Bytes, err)
		}
		f.out.Release()
	}
}
