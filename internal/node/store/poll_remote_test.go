package store

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestPolledRecyclesRemoteMemoryOnce(t *testing.T) {
	calls := 0
	p := Polled{Recycle: func() { calls++ }}
	p.Release()
	p.Release()
	if calls != 1 {
		t.Errorf("recycled %d times", calls)
	}
}

// A poll that is parked on a follower reuses its result when that node has become the primary.
func TestLocalAttemptAfterAForwardedOne(t *testing.T) {
	p := newRig(t).connect()
	p.login()
	stream, topic := p.topicOf(1)
	recycled := false
	out := Polled{Recycle: func() { recycled = true }}
	defer out.Release()
	if err := out.DecodeRemote(wire.AppendPollPrefix(nil, 0, 0, 0)); err != nil {
		t.Fatal(err)
	}
	q := Poll{
		Consumer: p.consumer(wire.SingleConsumer(wire.ID(1)), stream, topic, 0), MaxBytes: 1 << 20, Budget: p.budget,
		Request: wire.PollMessages{Strategy: wire.FromFirst(), Count: 1},
	}
	ok, err := q.Prepare(t.Context(), &out)
	if ok {
		_, err = q.Execute(t.Context(), &out)
	}
	if got := len(slices.Concat(out.AppendRecords(nil)...)); err != nil || out.Count != 1 || got != out.Bytes || !recycled {
		t.Errorf("%d messages, %d of %d bytes, recycled %t: %v", out.Count, got, out.Bytes, recycled, err)
	}
}
