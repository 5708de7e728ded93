package partition

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func TestObjectAtTimeAfterTheClockSteppedBack(t *testing.T) {
	const horizon, none = 100, -1
	var objects []tier.Object
	for i, times := range [][2]uint64{{10, 20}, {30, 900}, {910, 920}, {50, 60}, {70, 80}} {
		objects = append(objects, tier.Object{Base: uint64(i), FirstTime: times[0], LastTime: times[1]})
	}
	for at, want := range map[uint64]int{0: 0, 20: 0, 21: 1, 40: 1, 50: 1, 51: 3, 61: 4, 81: none, 101: 1, 901: 2, 921: none} {
		if o, found := objectAtTime(objects, at, horizon); found != (want != none) || found && o.Base != uint64(want) {
			t.Errorf("time %d: object %d, %v; want %d", at, o.Base, found, want)
		}
	}
}

// offloadSealed moves the sealed segments to a store, behind a cache that holds one block at a time.
func (s *shelf) offloadSealed() {
	store, account := simstore.New(), &memory.New(memory.Unlimited, 1, 0)[memory.Remote]
	account.Size = 128 << 10
	s.p.cfg.Remote = tier.NewCache(tier.CacheConfig{
		Store: store, Memory: account, Requests: 1, Timeout: time.Minute, Logger: slog.New(slog.DiscardHandler),
		Loaded: func(group.ID) {}, Lost: func(tier.Name) {},
	})
	s.t.Cleanup(s.p.cfg.Remote.Close)
	for _, seg := range s.tiers().Pending() {
		file, _ := s.log.SealedFile(seg.LastIndex)
		u, err := tier.Prepare(s.t.Context(), file, file.Path, file.Start, file.End, nil, nil)
		if err != nil {
			s.t.Fatal(err)
		}
		content := make([]byte, u.Size)
		if _, err := u.Body.ReadAt(content, 0); err != nil {
			s.t.Fatal(err)
		}
		store.Restore(tier.Name{Group: s.p.cfg.Group, Base: u.Base, Next: u.Next, Sum: u.Sum}.String(), content)
		s.applyEntry(s.place(tierEntry(TierChange{Op: TierUpload, Object: u.Object}), nil), nil)
		s.offloadBelow(u.Next)
	}
}

// pollsOrLoads makes one attempt to poll a message, and reports whether it has succeeded. Otherwise it waits for the load.
func (s *shelf) pollsOrLoads(from wire.PollingStrategy, want uint64) bool {
	s.t.Helper()
	var out PollResult
	defer out.Release()
	err := s.p.Poll(PollQuery{Strategy: from, Count: 1}, &out)
	if pending, ok := errors.AsType[*tier.Pending](err); ok {
		<-pending.Done()
		return false
	}
	if err != nil || out.Count != 1 || out.First != want {
		s.t.Fatalf("%+v: %d messages from %d, %v; want offset %d", from, out.Count, out.First, err, want)
	}
	return true
}

// wantAfterLoads fails unless a poll succeeds after at most so many loads.
func (s *shelf) wantAfterLoads(loads int, from wire.PollingStrategy, want uint64) {
	s.t.Helper()
	for range loads + 1 {
		if s.pollsOrLoads(from, want) {
			return
		}
	}
	s.t.Fatalf("offset %d needs more than %d loads", want, loads)
}

func TestPollByTimeLoadsOnePieceOfASplitBlock(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		s := newShelf(t, 400<<10)
		var times []uint64
		for range 14 {
			s.clock.Advance(time.Second)
			times = append(times, s.clock.Now())
			s.send(1, 70<<10)
		}
		s.offloadSealed()
		s.wantAfterLoads(2, wire.FromOffset(0), 0)
		s.wantAfterLoads(2, wire.FromOffset(8), 8) // evicts and splits the first block
		for _, offset := range []uint64{4, 0, 3, 1, 2} {
			s.wantAfterLoads(1, wire.FromTimestamp(times[offset]), offset)
		}
	})
}

func TestPollKeepsItsProgressWhileOthersSkipOffloadedMarkers(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const readers = 2 * maxHiddenRanges
		l := newTransactionalLog(newShelf(t, 1))
		for range readers + 2 {
			l.write(1, 1, 120<<10)
			l.end(1, true)
		}
		l.offloadSealed()
		// Each poll begins at a marker, which is in another object than the next message. The second round needs only the latter.
		for _, loads := range []int{4, 2} {
			for i := range uint64(readers) {
				l.wantAfterLoads(loads, wire.FromOffset(2*i+1), 2*i+2)
			}
		}
	})
}
