// Package scrub schedules the verification of a node's segments. A pass visits every segment of every local replica, one at a time and
// at a limited rate, and resumes after a restart. Package replica does the reading and repairing. Segments that stay damaged are
// rechecked with a backoff, and after a restart.
package scrub

import (
	"bytes"
	"cmp"
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/pace"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// The rates of a pass that an operator starts, in bytes per second.
const (
	DefaultRate = 64 << 20
	MinRate     = 64 << 10
	MaxRate     = 1 << 40
)

const (
	// startDelay keeps scheduled passes away from a node that has just started, and is catching up.
	startDelay = 5 * time.Minute
	// checkInterval is how often the schedule is checked, and the progress of a pass is stored.
	checkInterval = 30 * time.Second
	// maxRecheckPause limits the backoff between the attempts to repair damaged segments.
	maxRecheckPause = time.Hour
	// minSegmentCost, in bytes, limits how many small files a pass opens per second.
	minSegmentCost = 256 << 10
	// retryPause is the wait for replicas that are starting, or whose log is being replaced.
	retryPause = 250 * time.Millisecond
	attempts   = 3
)

// Host is the part of [replica.Host] that a Scrubber uses.
type Host interface {
	GroupIDs() []group.ID
	Segments(group.ID) []segment.Info
	Scrub(ctx context.Context, id group.ID, file string, pace func(bytes int) error) (finished bool)
	Damage() []replica.Damage
	Repaired() uint64
	SpaceLow() bool
}

// Config configures a Scrubber. All fields must be set.
type Config struct {
	Host    Host
	Started func() bool // reports whether the node has opened its replicas
	FS      vfs.FS
	Dir     string
	Clock   clock.Clock
	Logger  *slog.Logger

	Scheduled bool          // passes begin by themselves
	Interval  time.Duration // between two of those
	Rate      int64         // their bytes per second
}

// Status is the progress of a Scrubber.
type Status struct {
	Running         bool
	Rate            int64
	Verified, Total int64  // bytes of the running pass, or of the last one
	Completed       uint64 // when the last pass ended, µs; 0 = never
	Read            uint64 // bytes since the node started
	Repaired        uint64
	Damage          []replica.Damage
}

// Scrubber runs the passes of one node. Its methods may be called from any goroutine.
type Scrubber struct {
	cfg Config

	mu        sync.Mutex
	state     state
	total     int64              // bytes of the running pass
	partial   int64              // read of its current segment
	read      uint64             // since the node started
	interrupt context.CancelFunc // ends the current round of Run; it is called with mu held, so a replaced pass changes nothing

	// Owned by Run.
	saved                   []byte
	savedAt                 time.Duration
	recheckAt, recheckPause time.Duration
}

// New loads the stored state.
func New(cfg Config) *Scrubber {
	s := &Scrubber{cfg: cfg, interrupt: func() {}}
	b, err := vfs.ReadFile(cfg.FS, s.file(), maxFileBytes)
	if err == nil {
		s.state, err = decodeState(b)
	}
	if err != nil && !vfs.IsNotExist(err) {
		cfg.Logger.Warn("cannot read the progress of the scrub; it starts over", "file", s.file(), "error", err)
	}
	s.state.Running = s.state.Running && (cfg.Scheduled || s.state.Rate != 0)
	s.saved = s.state.encode()
	return s
}

func (s *Scrubber) file() string { return filepath.Join(s.cfg.Dir, FileName) }

// Start begins a pass at a rate between MinRate and MaxRate. It replaces a running one, whose results may be days old.
func (s *Scrubber) Start(rate int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.interrupt()
	s.state.begin(rate)
	s.total, s.partial = 0, 0
}

// Status does no I/O.
func (s *Scrubber) Status() Status {
	s.mu.Lock()
	st := Status{Running: s.state.Running, Verified: s.state.Verified + s.partial, Completed: s.state.Completed, Read: s.read}
	if st.Total = st.Verified; st.Running {
		st.Rate, st.Total = cmp.Or(s.state.Rate, s.cfg.Rate), max(s.total, st.Verified)
	}
	s.mu.Unlock()
	st.Repaired, st.Damage = s.cfg.Host.Repaired(), s.cfg.Host.Damage() // afterwards, so that a finished pass has all its results
	return st
}

// Run works until ctx ends. The host must be open until then.
func (s *Scrubber) Run(ctx context.Context) {
	defer s.save()
	for !s.cfg.Started() {
		if !clock.Sleep(ctx, retryPause) {
			return
		}
	}
	scheduledFrom := s.cfg.Clock.Mono() + min(startDelay, s.cfg.Interval)
	for ctx.Err() == nil {
		round, cancel := context.WithCancel(ctx)
		scheduled := s.cfg.Scheduled && s.cfg.Clock.Mono() >= scheduledFrom
		s.mu.Lock()
		if s.interrupt = cancel; scheduled && s.state.due(s.cfg.Clock.Now(), s.cfg.Interval) {
			s.state.begin(0)
		}
		st := s.state
		s.mu.Unlock()
		if s.save(); st.Running {
			total := st.Verified + s.bytesFrom(st.Next)
			s.update(round, func() { s.total = total })
		}
		if st.Running && (scheduled || st.Rate != 0) {
			s.runPass(round, st.Next, pace.New(cmp.Or(st.Rate, s.cfg.Rate), pace.Burst))
		} else {
			s.recheck(round, pace.New(s.cfg.Rate, pace.Burst))
			clock.Sleep(round, min(checkInterval, s.cfg.Interval))
		}
		cancel()
	}
}

// update changes the fields under mu, unless the round has ended.
func (s *Scrubber) update(round context.Context, change func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if round.Err() != nil {
		return false
	}
	change()
	return true
}

// visit calls f for each segment from a position on, until it returns false. It lists a group's segments once, so it ends under any load.
func (s *Scrubber) visit(from position, f func(position, segment.Info) bool) {
	for _, id := range s.cfg.Host.GroupIDs() {
		for _, info := range s.cfg.Host.Segments(id) {
			if at := (position{id, info.FirstIndex}); !at.before(from) && !f(at, info) {
				return
			}
		}
	}
}

func (s *Scrubber) bytesFrom(from position) (n int64) {
	s.visit(from, func(_ position, info segment.Info) bool {
		n += info.FileBytes
		return true
	})
	return n
}

func (s *Scrubber) runPass(ctx context.Context, from position, pacer *pace.Pacer) {
	s.visit(from, func(at position, info segment.Info) bool {
		if s.cfg.Clock.Mono()-s.savedAt >= checkInterval {
			s.save()
		}
		s.recheck(ctx, pacer)
		finished := s.scrubSegment(ctx, at.Group, info.File, pacer, func(read int64) { s.partial = min(read, info.FileBytes) })
		return s.update(ctx, func() {
			s.state.Next, s.state.Verified, s.partial = position{at.Group, at.Index + 1}, s.state.Verified+info.FileBytes, 0
			if !finished {
				s.addRecheck(at)
			}
		})
	})
	if s.update(ctx, func() { s.state.Running, s.state.Completed = false, s.cfg.Clock.Now() }) {
		st := s.Status()
		s.cfg.Logger.Info("scrub finished", "bytes", st.Verified, "damaged_segments", len(st.Damage))
	}
}

// scrubSegment reports whether the segment has been verified to its end. progress is called with mu held.
func (s *Scrubber) scrubSegment(ctx context.Context, id group.ID, file string, pacer *pace.Pacer, progress func(read int64)) bool {
	for range attempts {
		var read int64
		finished := s.cfg.Host.Scrub(ctx, id, file, func(n int) error {
			read += int64(n)
			s.update(ctx, func() { s.read += uint64(n); progress(read) })
			return pacer.Wait(ctx, int64(n))
		})
		if pacer.Wait(ctx, max(minSegmentCost-read, 0)) != nil || finished || !clock.Sleep(ctx, retryPause) {
			return finished
		}
	}
	return false
}

// addRecheck requires s.mu.
func (s *Scrubber) addRecheck(at position) {
	if list := s.state.Recheck; len(list) < maxRechecks && !slices.Contains(list, at) {
		s.state.Recheck = append(list, at)
	}
}

// noteDamage adds the segments that are known to be damaged to those to recheck, and returns them all.
func (s *Scrubber) noteDamage() []position {
	var found []position
	for _, d := range s.cfg.Host.Damage() {
		for _, info := range s.cfg.Host.Segments(d.Group) {
			if info.File == d.File {
				found = append(found, position{d.Group, info.FirstIndex})
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, at := range found {
		s.addRecheck(at)
	}
	return slices.Clone(s.state.Recheck)
}

// recheck scrubs the damaged segments again if that is due: a peer or the object store may have returned.
func (s *Scrubber) recheck(ctx context.Context, pacer *pace.Pacer) {
	began := s.cfg.Clock.Mono()
	if began < s.recheckAt {
		return
	}
	for _, at := range s.noteDamage() {
		segments := s.cfg.Host.Segments(at.Group)
		i := slices.IndexFunc(segments, func(info segment.Info) bool { return info.FirstIndex == at.Index })
		if ctx.Err() == nil && (i < 0 || s.scrubSegment(ctx, at.Group, segments[i].File, pacer, func(int64) {})) {
			s.update(ctx, func() { s.state.Recheck = slices.DeleteFunc(s.state.Recheck, func(p position) bool { return p == at }) })
		}
	}
	if s.recheckPause = min(max(2*s.recheckPause, checkInterval), maxRecheckPause); len(s.noteDamage()) == 0 {
		s.recheckPause = checkInterval
	}
	now := s.cfg.Clock.Mono()
	s.recheckAt = now + max(s.recheckPause, now-began) // at least half of the time is left to the pass
}

// save stores the state if it has changed. It takes no reserved disk space.
func (s *Scrubber) save() {
	s.noteDamage()
	s.mu.Lock()
	b := s.state.encode()
	s.mu.Unlock()
	if s.savedAt = s.cfg.Clock.Mono(); bytes.Equal(b, s.saved) || s.cfg.Host.SpaceLow() {
		return
	}
	if err := vfs.ReplaceFile(s.cfg.FS, s.file(), b); err != nil {
		s.cfg.Logger.Warn("cannot store the progress of the scrub", "error", err)
		return
	}
	s.saved = b
}
