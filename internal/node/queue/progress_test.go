package queue

import (
	"testing"

	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/wire"
)

// A node of release 0.3.0 takes everything after a flag and nine numbers for the problem.
func TestQueueProgressKeepsItsEarlierFormat(t *testing.T) {
	p := wire.QueuePartition{Start: 1, QueueCounts: wire.QueueCounts{DeadLettered: 2, Skipped: 4, Trimmed: 3}, Problem: "stuck"}
	if got, _ := route.Decode(progressCodec(true), route.Encode(progressCodec(true), p)); got != p {
		t.Errorf("got %+v", got)
	}
	earlier := route.Encode(progressCodec(false), p)
	p.Skipped, p.Trimmed = 0, 0
	got, _ := route.Decode(progressCodec(false), earlier)
	if got != p || earlier[65] != 2 || string(earlier[73:]) != "stuck" {
		t.Errorf("got %+v from %x", got, earlier)
	}
}
