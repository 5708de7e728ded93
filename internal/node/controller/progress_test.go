package controller

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// Two moves take all the slots of both nodes. The leader of one reports it as stalled, and the other has no leader.
func TestStalledMovesGiveUpTheirSlots(t *testing.T) {
	r := newRig(t, 1).seed()
	refs := []metadata.GroupRef{r.topic("a", 1, 0), r.topic("b", 1, 0), r.topic("c", 1, 0), r.topic("d", 1, 0)}
	r.join(1)
	start := time.Unix(1e9, 0)
	now, reported := start, map[replica.GroupID]bool{refs[0].Group(): false}
	l := NewLoop(Config{
		Policy: r.policy, Catalog: r.cat, Leads: func() bool { return true }, Status: r.status, Logger: slog.New(slog.DiscardHandler),
		FreeBytes: func(context.Context) map[uint8]uint64 { return nil },
		Sizes:     func(context.Context) map[replica.GroupID]uint64 { return nil },
		Propose:   func(_ context.Context, c Command) error { r.must(c, nil); return nil },
		Moves: func(context.Context) map[replica.GroupID]Progress {
			return ProgressOf(r.cat(), reported, r.group(refs[1]).MoveStarted()+uint64(now.Sub(start).Microseconds()))
		},
	})
	expect := func(after time.Duration, want int) {
		t.Helper()
		for end := now.Add(after); now.Before(end); now = now.Add(time.Second) {
			l.reconcile(t.Context(), now)
		}
		for i, ref := range refs {
			if r.group(ref).Moving() != (i < want) {
				t.Fatalf("after %v: group %d is moving: %t; want %d moves", now.Sub(start), i, r.group(ref).Moving(), want)
			}
		}
	}
	expect(20*time.Second, 2)
	reported[refs[0].Group()] = true
	expect(2*progressAge, 3)
	reported[refs[2].Group()] = false
	expect(UnreportedStall, 4)
}
