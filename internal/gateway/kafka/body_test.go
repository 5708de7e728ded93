package kafka

import (
	"bytes"
	"testing"

	"github.com/whippetmq/whippet/internal/node/store"
)

func TestOnlyASoleLargeBatchSharesItsRequest(t *testing.T) {
	for name, c := range map[string]struct {
		before, size, after          int
		several, elsewhere, isShared bool
	}{
		"old version":    {before: 40, size: 16_000, isShared: true},
		"flexible":       {before: 40, size: 16_000, after: 3, isShared: true},
		"small":          {before: 40, size: 100},
		"one of several": {before: 400, size: 16_000, several: true},
		"long header":    {before: 30_000, size: 16_000},
		"unknown tags":   {before: 40, size: 16_000, after: 100},
		"compressed":     {before: 40, size: 16_000, elsewhere: true},
	} {
		body, want := newRequestBody(c.before+c.size+c.after), bytes.Repeat([]byte("abcd"), c.size/4)
		batch := body.request()[c.before:][:c.size]
		if copy(batch, want); c.elsewhere {
			batch = want
		}
		record := body.record(batch, !c.several)
		body.Release()
		next := newRequestBody(c.before + c.size + c.after)
		clear(next.B)
		got := record.Bytes()[store.RecordHeadroom:]
		if shared := &got[0] == &batch[0]; shared != c.isShared || !bytes.Equal(got, want) {
			t.Errorf("%s: shared = %t, intact = %t", name, shared, bytes.Equal(got, want))
		}
		record.Release()
	}
}
