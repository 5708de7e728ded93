package partition

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

// tieredBatch is the size of each segment of tieredShelf.
const tieredBatch = 256 + 48 + 100

// tieredShelf returns a partition with a sealed segment for each message. They are an hour apart, and the oldest are uploaded.
func tieredShelf(t *testing.T, messages, uploaded int) *shelf {
	s := newShelf(t, 1)
	for range messages {
		s.send(1, 100)
		s.clock.Advance(time.Hour)
	}
	for _, seg := range s.tiers().Pending()[:uploaded] {
		o := tier.Object{Base: seg.BaseOffset, Next: seg.NextOffset, LastTime: seg.LastTimestamp, DataBytes: uint32(seg.DataBytes)}
		s.applyEntry(s.place(tierEntry(TierChange{Op: TierUpload, Object: o}), nil), nil)
	}
	return s
}

func (s *shelf) tiers() Tiers {
	s.t.Helper()
	tiers, err := s.p.Tiers()
	if err != nil {
		s.t.Fatal(err)
	}
	return tiers
}

func (s *shelf) offloadBelow(offset uint64) {
	s.applyEntry(s.place(tierEntry(TierChange{Op: TierOffload, LocalStart: offset}), nil), nil)
}

func TestTieredFilesOutliveEveryOlderCheckpoint(t *testing.T) {
	t.Parallel()
	for name, drop := range map[string]func(*shelf){
		"offload": func(s *shelf) { s.offloadBelow(3) },
		"trim":    func(s *shelf) { s.run(&Cut{Kind: TrimBelow, Value: 3}) },
	} {
		s := tieredShelf(t, 5, 4)
		firstCopied := func(index uint64) uint64 {
			files, err := s.log.SnapshotFiles(index)
			if err != nil {
				t.Fatal(err)
			}
			return files[0].BaseOffset
		}
		older := s.index
		s.log.Checkpointed(older)
		if drop(s); s.log.Reap() != nil || firstCopied(older) != 0 || !s.log.AwaitsCheckpoint() || s.log.FirstOffset() != 3 {
			t.Fatalf("%s: before a checkpoint, a snapshot begins at %d and reads at %d", name, firstCopied(older), s.log.FirstOffset())
		}
		s.log.Checkpointed(s.index)
		if first, removal := firstCopied(s.index), s.log.Reap(); first != 3 || removal.Segments() != 3 || removal.Do() != nil {
			t.Fatalf("%s: after a checkpoint, a snapshot begins at %d", name, first)
		}
		stats := s.p.Stats()
		if s.open(s.p.Checkpoint(nil), s.index); s.p.Stats() != stats || s.p.LacksStart() || s.log.CheckStart() != nil {
			t.Errorf("%s: after a restart %+v, want %+v: %v", name, s.p.Stats(), stats, s.log.CheckStart())
		}
		if s.log.TrimBefore(0, 4); !s.p.LacksStart() {
			t.Errorf("%s: the replica does not notice that it has dropped a segment for a snapshot", name)
		}
	}
}

// More objects are offloaded than a check lists singly.
func TestRetentionIsTheSameAcrossBothTiers(t *testing.T) {
	t.Parallel()
	const messages = listedObjects + 40
	plain, tiered := tieredShelf(t, messages, 0), tieredShelf(t, messages, messages-10)
	tiered.offloadBelow(messages - 20)
	for n := range messages + 2 {
		if got, want := tiered.tiers().SealedEnd(n), plain.log.SealedEnd(n); got != want {
			t.Fatalf("%d segments end at %d, want %d", n, got, want)
		}
	}
	hours := func(n uint64) Retention { return Retention{Expiry: n * day / 24, Abandoned: 7 * day} }
	for i, step := range []struct {
		run  func(*shelf)
		left uint64
	}{
		{func(*shelf) {}, messages},
		{func(s *shelf) { s.due(hours(messages - 1)) }, messages - 2},
		{func(s *shelf) { s.due(Retention{Expiry: never, Below: 4}) }, messages - 4},
		{func(s *shelf) { // a consumer holds offloaded messages
			s.run(&OffsetWrite{Op: StoreOffset, Kind: wire.ConsumerSingle, Offset: 5})
			s.due(hours(1))
			s.run(&OffsetWrite{Op: DeleteOffset, Kind: wire.ConsumerSingle})
		}, messages - 6},
		{func(s *shelf) { // the limit is among the merged objects, and each cut is planned from new sizes
			for range 3 {
				if cut, _ := s.p.Due(s.limited(keepAll(), 12*tieredBatch)); cut != nil {
					s.run(cut)
				}
			}
		}, 12},
		{func(s *shelf) { s.due(hours(4)) }, 3}, // including segments that were never uploaded
	} {
		step.run(plain)
		step.run(tiered)
		if got, want := tiered.p.Stats(), plain.p.Stats(); got != want || got.Messages != step.left {
			t.Fatalf("step %d: got %+v, want %+v with %d messages", i, got, want, step.left)
		}
	}
	if next, err := tiered.tiers().NextUpload(tiered.index); next == nil || next.BaseOffset != messages-3 {
		t.Errorf("uploads continue with %+v: %v", next, err)
	}
}

func TestLocalLimits(t *testing.T) {
	t.Parallel()
	s := tieredShelf(t, 6, 4)
	s.run(&OffsetWrite{Op: StoreOffset, Kind: wire.ConsumerSingle}) // delays no offload
	for _, tt := range []struct {
		expired, limit uint64
		want           int
	}{
		{0, never, 0}, {rigStart - 1, never, 0}, {rigStart, never, 1}, {never, never, 4},
		{0, 5*tieredBatch + 1, 0}, {0, 5 * tieredBatch, 1}, {0, 0, 4}, {rigStart, 3 * tieredBatch, 3},
	} {
		if got := s.tiers().Offloadable(tt.expired, tt.limit); len(got) != tt.want {
			t.Errorf("%+v: got %d segments", tt, len(got))
		}
	}
}

func TestNextUpload(t *testing.T) {
	t.Parallel()
	s := tieredShelf(t, 4, 2)
	last := s.tiers().Pending()[0].LastIndex
	next := func(applied uint64, change func(*Tiers)) (*segment.Info, error) {
		tiers := s.tiers()
		change(&tiers)
		return tiers.NextUpload(applied)
	}
	if seg, err := next(last, func(t *Tiers) { t.Stable = 3 }); seg == nil || seg.BaseOffset != 2 {
		t.Errorf("got %+v, %v", seg, err)
	}
	if seg, err := next(last-1, func(*Tiers) {}); seg != nil || err != nil {
		t.Errorf("before its last entry is applied: %+v, %v", seg, err)
	}
	full := &Manifest{Objects: slices.Repeat([]tier.Object{{Next: 2}}, MaxObjects)}
	for want, change := range map[error]func(*Tiers){
		ErrOpenTransaction: func(t *Tiers) { t.Stable = 2 },
		ErrHasImage:        func(t *Tiers) { t.compacted = true },
		ErrManifestFull:    func(t *Tiers) { t.Manifest = full },
	} {
		if seg, err := next(last, change); seg != nil || !errors.Is(err, want) {
			t.Errorf("got %+v, %v, want %v", seg, err, want)
		}
	}
	if full.with(tier.Object{Base: 2, Next: 3}, nil, 0) != nil {
		t.Error("a full manifest grows")
	}
	if _, err := next(last, func(t *Tiers) { t.Local = t.Local[3:] }); err == nil || !strings.Contains(err.Error(), "offsets 2 to 2") {
		t.Errorf("with missing files: %v", err)
	}
}

func TestExpiredObjectsCostASiblingNothing(t *testing.T) {
	t.Parallel()
	const messages = listedObjects + 20
	s, sibling := tieredShelf(t, messages, messages), tieredShelf(t, 30, 30).p.Sizes(keepAll())
	for _, r := range []Retention{{Expiry: 6 * day / 24}, {Expiry: never, Below: messages - 5}} { // each leaves 5 messages
		for limit, want := range map[uint64]uint64{35: 0, 34: 1} {
			if got := Excess(limit*tieredBatch, [][]segment.Info{s.p.Sizes(r), sibling}); !slices.Equal(got, []uint64{0, want}) {
				t.Errorf("%+v with a limit of %d messages: deletes below %v", r, limit, got)
			}
		}
	}
}

// A cut can be applied between the measurement of a partition and the choice of its next cut.
func TestStaleSizesDeleteNoObjectWithinTheLimit(t *testing.T) {
	t.Parallel()
	s := tieredShelf(t, listedObjects+20, listedObjects+20)
	for range 2 {
		s.due(s.limited(keepAll(), 10*tieredBatch))
	}
	if got := s.p.Stats().Messages; got != 10 {
		t.Errorf("%d messages are left, want 10", got)
	}
}

// The replica has no store, so a LoadError shows that the read has turned to the objects.
func TestReadThatAnOffloadOvertakesSkipsNothing(t *testing.T) {
	t.Parallel()
	for _, from := range []wire.PollingStrategy{
		wire.FromOffset(1), wire.FromTimestamp(rigStart), wire.FromLast(), {Kind: wire.StrategyFirst}, {Kind: wire.StrategyNext},
	} {
		for _, q := range []PollQuery{{}, {Form: reader.AsStored, Isolation: ReadCommitted}, {Form: reader.AsExport}} {
			s := tieredShelf(t, 3, 2)
			offload := sync.OnceFunc(func() { s.offloadBelow(2) })
			q.Strategy, q.Count, q.MaxBytes = from, 3, MaxPollBytes
			var out PollResult
			err := s.p.readConsistently(func(state readState) error {
				offload()
				return s.p.poll(state, &q, &out)
			})
			if !errors.As(err, new(*tier.LoadError)) {
				t.Errorf("%+v: read from offset %d: %v", q, out.First, err)
			}
			out.Release()
		}
	}
}
