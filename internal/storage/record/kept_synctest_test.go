package record

import (
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestKeptCodecsWorkInSeveralBubbles(t *testing.T) {
	t.Parallel()
	for _, size := range []uint32{1000, 300 << 10, 1000} { // one block, and several
		virtualtime.Test(t, func(t *testing.T) {
			frame := make([]byte, frameHeaderSize+size)
			le.PutUint32(frame[offFramePayload:], size)
			var builder KeptBuilder
			builder.Add(&Run{}, frame)
			record := builder.Finish(nil, 0, Kept{Next: 1, Messages: 1})
			if err := VerifyKept(record); err != nil || len(record) >= len(frame) {
				t.Errorf("%d bytes became %d: %v", len(frame), len(record), err)
			}
		})
	}
}
