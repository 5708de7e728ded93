package scrub

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

const (
	testRate    = 1 << 20
	segmentTime = time.Minute // at testRate
	wholePass   = "1/1 1/2 2/1 2/2"
)

// node is the host and the clock of a scrubber. It has two groups of two segments.
type node struct {
	clock.Clock

	t     *testing.T
	fs    *vfs.Mem
	began time.Time

	mu       sync.Mutex
	verified []string
}

func (n *node) Now() uint64            { return uint64(time.Now().UnixMicro()) }
func (n *node) Mono() time.Duration    { return time.Since(n.began) }
func (*node) GroupIDs() []group.ID     { return []group.ID{1, 2} }
func (*node) Damage() []replica.Damage { return nil }
func (*node) Repaired() uint64         { return 0 }
func (*node) SpaceLow() bool           { return false }

func (*node) Segments(id group.ID) (all []segment.Info) {
	for i := uint64(1); i <= 2; i++ {
		all = append(all, segment.Info{File: fmt.Sprintf("%d/%d", id, i), FirstIndex: i, FileBytes: 60 * testRate})
	}
	return all
}

func (n *node) Scrub(_ context.Context, _ group.ID, file string, pace func(int) error) bool {
	for range 60 {
		if pace(testRate) != nil {
			return false
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.verified = append(n.verified, file)
	return true
}

// start runs a scrubber. kill ends it, and keeps only what it had stored by then.
func (n *node) start(scheduled bool) (s *Scrubber, kill func()) {
	s = New(Config{
		Host: n, Started: func() bool { return true }, FS: n.fs, Dir: "/", Clock: n, Logger: slog.New(slog.DiscardHandler),
		Scheduled: scheduled, Interval: time.Hour, Rate: testRate,
	})
	ctx, cancel := context.WithCancel(n.t.Context())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	n.t.Cleanup(running.Wait)
	return s, func() { n.fs = n.fs.KillClone(); cancel() }
}

// expect lets time pass, in which exactly these segments must be verified.
func (n *node) expect(within time.Duration, want string) {
	n.t.Helper()
	time.Sleep(within)
	n.mu.Lock()
	defer n.mu.Unlock()
	if got := strings.Join(n.verified, " "); got != want {
		n.t.Fatalf("verified %q in %v, want %q", got, within, want)
	}
	n.verified = nil
}

func withNode(t *testing.T, run func(*testing.T, *node)) {
	virtualtime.Test(t, func(t *testing.T) { run(t, &node{t: t, fs: vfs.NewMem(1), began: time.Now()}) })
}

func TestPassesKeepTheirPaceAndScheduleAcrossRestarts(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		s, kill := n.start(true)
		n.expect(startDelay+segmentTime*3/2, "1/1")
		if st := s.Status(); !st.Running || st.Verified/testRate != 91 || st.Total/testRate != 240 {
			t.Fatalf("status %+v", st)
		}
		kill()
		_, kill = n.start(true)
		n.expect(startDelay+4*segmentTime, "1/2 2/1 2/2")
		kill()
		n.start(true)
		n.expect(58*time.Minute, "")
		n.expect(6*segmentTime, wholePass)
	})
}

func TestStartedPassReplacesTheRunningOneAndResumesAtOnce(t *testing.T) {
	withNode(t, func(_ *testing.T, n *node) {
		s, kill := n.start(false)
		n.expect(2*time.Hour, "")
		s.Start(testRate)
		n.expect(segmentTime*3/2, "1/1")
		s.Start(testRate / 2)
		n.expect(3*segmentTime, "1/1")
		kill()
		n.start(false)
		n.expect(5*segmentTime, "1/2 2/1")
	})
}

func TestCorruptStateIsRejected(t *testing.T) {
	b := (&state{Completed: 5, Recheck: []position{{group.Metadata, 1}}}).encode()
	if s, err := decodeState(b); err != nil || s.Recheck[0].Group != group.Metadata {
		t.Fatal(s, err)
	}
	for i := range b {
		flipped := slices.Clone(b)
		flipped[i] ^= 1
		for _, corrupt := range [][]byte{flipped, b[:i]} {
			if s, err := decodeState(corrupt); err == nil || !s.due(6, time.Hour) {
				t.Fatalf("%q is decoded as %+v, %v", corrupt, s, err)
			}
		}
	}
}

func TestWrongClockDoesNotPostponePasses(t *testing.T) {
	if s := (state{Completed: 2e15}); !s.due(1e15, time.Hour) {
		t.Error("no pass is due for decades")
	}
}
