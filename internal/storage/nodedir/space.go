package nodedir

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/loglimit"
	"github.com/whippetmq/whippet/internal/base/vfs"
)

const (
	ballastName = "ballast"
	// spaceEvery is how often the free space is checked while the host is awake.
	spaceEvery = 100 * time.Millisecond
	// spaceStep is how many bytes are admitted between two looks.
	spaceStep = 16 << 20
	// Startup writes a few small files. With less than startRoom free, the ballast shrinks by startStep for them.
	startRoom = 256 << 10
	startStep = 1 << 20
	// refusalMemory is how long a write that did not fit counts with its whole size.
	refusalMemory = 10 * time.Second
)

// Space keeps requests out of the logs when the disk is nearly full. A single node cannot take back a replicated entry: it must retry the
// write until it succeeds, while the request waits. Requests are therefore rejected early, when free space falls to a reserve, and the
// ballast file is deleted if a write fails anyway.
//
//	free ≥ reserve:    requests are admitted
//	free < reserve:    the disk is full, and admits writes by their [Class]
//	nothing is free:   the ballast is deleted; the disk counts as full until it is recreated
//
// Some file systems cannot preallocate. The part of the ballast that has no blocks is deducted from the free space, so all limits hold
// there too, although other programs can take that space.
type Space struct {
	fs      vfs.FS
	dir     string
	log     *slog.Logger
	reserve int64
	ballast int64

	// A cause that the free space does not show, such as a quota, makes all of these recur with each check.
	levelLog, ballastLog, fullLog, freedLog *loglimit.Limit

	budget atomic.Int64 // bytes that may be admitted before the next look
	full   atomic.Bool
	level  atomic.Uint32 // a Class; counts while full
	next   atomic.Int64  // monotonic time of the next look
	hole   atomic.Int64  // the part of have that takes no disk space; written under mu

	outOfInodes atomic.Bool // written under mu

	mu        sync.Mutex
	have      int64 // bytes of the ballast that are there
	inherited bool  // an earlier run created the ballast; a copy of the directory may have made it sparse, compressed or shared
	hasSpares bool  // see createSpares
	refused   int64 // see NoteRefused
	refusedAt time.Duration
}

func openSpace(cfg *Config) *Space {
	limit := func() *loglimit.Limit { return loglimit.New(5, time.Minute) }
	s := &Space{fs: cfg.FS, dir: cfg.Path, log: cfg.Logger, levelLog: limit(), ballastLog: limit(), fullLog: limit(), freedLog: limit()}
	// The sizes depend on the disk's total size, not on its free space, so that a restart on a full disk does not shrink them.
	_, total, err := cfg.FS.Free(cfg.Path)
	if err != nil {
		cfg.Logger.Warn("cannot determine the free space of the data directory", "error", err)
		s.reserve, s.ballast = -1, -1
		return s
	}
	s.reserve = sizeOr(cfg.ReserveBytes, min(16<<20, int64(total)/32))
	s.ballast = sizeOr(cfg.BallastBytes, min(64<<20, int64(total)/8))
	s.measureBallast()
	s.inherited = s.have > 0 && s.ballast > 0
	s.checkFreeSpace()
	return s
}

// measureBallast requires s.mu once s is shared. A ballast that cannot be examined counts as missing.
func (s *Space) measureBallast() {
	st, _ := s.fs.Stat(filepath.Join(s.dir, ballastName))
	s.have = st.Size
	s.hole.Store(st.Unallocated)
}

// free returns the free space that the disk would have if all of the ballast were allocated. It may be negative.
func (s *Space) free() (int64, error) {
	free, _, err := s.fs.Free(s.dir)
	return int64(free) - s.hole.Load(), err
}

// ballastSize is how much ballast an earlier run has left.
func ballastSize(cfg *Config) int64 {
	st, err := cfg.FS.Stat(filepath.Join(cfg.Path, ballastName))
	if err != nil {
		return 0
	}
	return st.Size
}

// shrinkBallastForStart shrinks the ballast if the disk lacks the space for the files that startup writes.
func shrinkBallastForStart(cfg *Config) error {
	free, _, err := cfg.FS.Free(cfg.Path)
	have := ballastSize(cfg)
	if err != nil || free >= startRoom || have == 0 {
		return nil // unknown, so it is attempted
	}
	path := filepath.Join(cfg.Path, ballastName)
	f, err := cfg.FS.OpenFile(path, os.O_RDWR)
	if err != nil {
		return fmt.Errorf("nodedir: open ballast file: %w", err)
	}
	err = f.Truncate(max(0, have-startStep))
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return fmt.Errorf("nodedir: release ballast file: %w", err)
	}
	return nil
}

// sizeOr is the configured size: 0 = the default, negative = none.
func sizeOr(configured, byDefault int64) int64 {
	if configured == 0 {
		return byDefault
	}
	return max(configured, 0)
}

// Admit reports whether n more bytes may go into the log.
func (s *Space) Admit(n int64) bool { return s.AdmitAfter(0, n) }

// AdmitAfter is Admit for a caller that has yet to write pending bytes that were admitted before.
func (s *Space) AdmitAfter(pending, n int64) bool {
	if s.reserve < 0 {
		return true
	}
	if s.full.Load() {
		return false
	}
	if s.budget.Add(-n) >= 0 {
		return true
	}
	left := s.checkFreeSpace() - pending
	s.budget.Store(min(left, spaceStep) - n)
	return n <= left && !s.full.Load()
}

// NoteRefused records that a write of n bytes did not fit. The disk is full while that is so, even above the reserve: otherwise nothing
// would report it, and a follower's leader would go on admitting messages. now is a monotonic time.
func (s *Space) NoteRefused(n int64, now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n >= s.refused {
		s.refused, s.refusedAt = n, now
	}
}

// HasHeadroom reports whether a write of n bytes leaves half of the reserve.
func (s *Space) HasHeadroom(n int64) bool {
	free, err := s.free()
	return err == nil && free-n >= s.reserve/2
}

// Tick checks the free space periodically. now is a monotonic time.
func (s *Space) Tick(now time.Duration) {
	next := s.next.Load()
	if s.reserve < 0 || int64(now) < next || !s.next.CompareAndSwap(next, int64(now+spaceEvery)) {
		return
	}
	s.mu.Lock()
	if now-s.refusedAt > refusalMemory {
		// The disk stays full although producers have given up, until space is freed. The limit keeps one huge write from prolonging that.
		s.refused = min(s.refused, s.reserve)
		if !s.full.Load() {
			s.refused = 0
		}
	}
	s.mu.Unlock()
	s.checkFreeSpace()
}

// Full reports whether requests are refused.
func (s *Space) Full() bool { return s.full.Load() }

// Threshold is the free space, as the file system reports it, below which they are; negative = the free space is not known.
func (s *Space) Threshold() int64 { return s.reserve + s.hole.Load() }

// Reserve is the emergency space without the ballast; negative = the free space is not known.
func (s *Space) Reserve() int64 { return s.reserve }

// checkFreeSpace measures the free space, and returns how many bytes may be admitted.
func (s *Space) checkFreeSpace() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	free, err := s.free()
	if err != nil {
		s.budget.Store(spaceStep) // unknown; a write will report a full disk
		return spaceStep
	}
	if s.needsBallast(free - s.reserve) {
		if err := s.createBallast(); err != nil {
			s.ballastLog.Log(s.log.Warn, "failed to create the ballast file", "error", err)
		}
		s.inherited = false
		s.measureBallast()
		if remaining, err := s.free(); err == nil {
			free = remaining
		}
	}
	left := free - s.reserve
	s.updateLevel(left + s.reserve)
	// Where inodes are allocated on demand, they run out with the bytes, which are then the cause.
	outOfInodes := s.checkInodes() && left > 0
	wasOutOfInodes := s.outOfInodes.Swap(outOfInodes)
	full := left <= s.refused || s.have < s.ballast/2 || outOfInodes
	wasFull := s.full.Swap(full)
	switch {
	case outOfInodes && !wasOutOfInodes:
		s.fullLog.Log(s.log.Warn, "disk is full: the file system is out of inodes; rejecting writes: delete topics or enlarge it", "dir", s.dir)
	case full && !wasFull:
		s.fullLog.Log(s.log.Warn, "disk is full; rejecting writes: add capacity or reduce topic retention",
			"dir", s.dir, "free", free+s.hole.Load(), "reserve", s.Threshold())
	case wasFull && !full:
		s.freedLog.Log(s.log.Info, "disk space is available again", "dir", s.dir, "free", free+s.hole.Load())
	}
	s.budget.Store(min(left, spaceStep))
	return left
}

// needsBallast reports whether to create the ballast now, given the space above the reserve. Deleting an inherited one may free nothing.
func (s *Space) needsBallast(left int64) bool {
	if lacks := s.ballast - s.have; lacks > 0 {
		return left >= lacks+s.ballast
	}
	return s.inherited && left+s.hole.Load() >= s.ballast
}

// createBallast replaces the file, so that its blocks are allocated and belong to no other.
func (s *Space) createBallast() error {
	path := filepath.Join(s.dir, ballastName)
	if s.have > 0 {
		if err := s.fs.Remove(path); err != nil {
			return err
		}
	}
	f, err := s.fs.OpenFile(path, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return err
	}
	// The size tells a later run how much there is.
	if err = f.Preallocate(0, s.ballast); err == nil {
		err = f.Truncate(s.ballast)
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		_ = s.fs.Remove(path)
	}
	return err
}

// ReleaseBallast is called after a write failed on a full disk. It deletes the ballast, and reports whether a retry may succeed.
func (s *Space) ReleaseBallast() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	free, err := s.free()
	if err == nil && free > s.reserve && s.checkInodes() {
		return false // bytes would not help, and the next check reports the cause
	}
	return s.releaseBallast()
}

func (s *Space) releaseBallast() bool {
	s.full.Store(s.reserve >= 0) // only a measurement could reset it
	if s.have <= 0 {
		return false
	}
	s.ballastLog.Log(s.log.Warn, "disk is full; releasing the ballast file", "dir", s.dir, "bytes", s.have)
	s.have = 0
	s.hole.Store(0)
	return s.fs.Remove(filepath.Join(s.dir, ballastName)) == nil
}
