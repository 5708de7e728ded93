package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// Corruption is repaired in place: the corrupt byte ranges are fetched from other replicas, whose files are identical, or from the object
// store. If a reader (Group.Repair) or a scrub finds it, the group keeps running. If the group finds it, the group is suspended
// (suspend.go). A sole voter instead skips the entries that it cannot repair, and logs which messages are lost.

// repairInterval is the minimum time between two repairs of a segment, each of which reads all of it.
const repairInterval = 5 * time.Second

// repairer repairs the segments of one group, one at a time. It is safe for concurrent use.
type repairer struct {
	files       *groupFiles
	log         *atomic.Pointer[segment.Log]
	members     *atomic.Pointer[membership.Config]
	onDiskError func(file string) // called when the local disk rejects a repair

	mu       sync.Mutex
	attempts map[string]*repairAttempt // by file

	// running is held by one repair at a time, because they share a temporary file. It is no mutex: its holder waits for other nodes, and
	// virtual time would stop while a second repair waits for it.
	running chan struct{}
	changed *segment.Log // guarded by running: the log in which a range was last repaired
}

type repairAttempt struct {
	log   *segment.Log // the outcome does not apply to a log that replaces it
	done  chan struct{}
	ended time.Duration // Clock.Mono; like err, valid once done is closed
	err   error
}

// Repair fixes the corruption that a reader of the log reported, a *record.CorruptionError, with data from the other replicas. After nil
// the read can be repeated. Errors wrap ErrRepair, and also ErrNoCopy if a retry cannot help. Any goroutine.
func (g *Group) Repair(ctx context.Context, cause error) error {
	var damage *record.CorruptionError
	if !errors.As(cause, &damage) {
		return cause
	}
	a, err := g.repairer.start(damage.File)
	if err != nil {
		return err
	}
	select {
	case <-a.done:
		err = a.err
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		return fmt.Errorf("%w: group %s: %w", ErrRepair, g.cfg.ID, err)
	}
	return nil
}

// RepairFile is Repair for a reader of a segment's file. A repair inspects only the records that have left the tail cache.
func (g *Group) RepairFile(ctx context.Context, cause error) error {
	if err := await(ctx, g, "empty the tail cache", func(done chan<- error) {
		if g.phase.active() {
			g.log.Evict()
		}
		done <- nil
	}); err != nil {
		return fmt.Errorf("%w: %w", ErrRepair, err)
	}
	return g.Repair(ctx, cause)
}

// start returns the running or recent repair of a segment, or starts a new one.
func (r *repairer) start(file string) (*repairAttempt, error) {
	h := r.files.host
	r.mu.Lock()
	defer r.mu.Unlock()
	log := r.log.Load()
	if a := r.attempts[file]; a != nil && a.log == log {
		select {
		case <-a.done:
			final := r.members.Load().Sole() && r.files.cfg.Archive == nil && errors.Is(a.err, ErrNoCopy)
			if final || h.cfg.Clock.Mono()-a.ended < repairInterval {
				return a, nil
			}
		default:
			return a, nil
		}
	}
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.closed {
		return nil, fmt.Errorf("%w: %w", ErrRepair, ErrStopped)
	}
	a := &repairAttempt{log: log, done: make(chan struct{})}
	h.background(func() {
		defer close(a.done)
		r.running <- struct{}{}
		defer func() { <-r.running }()
		if _, a.err = r.repairFile(h.life, log, file); errors.Is(log.Err(), segment.ErrClosed) {
			a.err = segment.ErrClosed // the inspection was incomplete
		} else if a.err == nil {
			a.err = r.checkExists(log, file)
		}
		a.ended = h.cfg.Clock.Mono()
		if snapshot.IsLocal(a.err) && !interrupted(h.life, a.err) {
			r.onDiskError(file)
		}
	})
	if r.attempts == nil {
		r.attempts = map[string]*repairAttempt{}
	}
	r.attempts[file] = a
	return a, nil
}

// checkExists returns a local error if a segment's file is still missing. One that may yet be written cannot be replaced.
func (r *repairer) checkExists(log *segment.Log, file string) error {
	if _, err := r.files.host.cfg.FS.Stat(file); vfs.IsNotExist(err) && log.HasSegment(file) {
		return snapshot.Local(err)
	}
	return nil
}

// yieldAfterFailedRepair transfers the leadership, because consumer groups read only from the leader. Any goroutine.
func (g *Group) yieldAfterFailedRepair(file string) {
	g.shard.do(func(*shard) {
		if to := g.bestTransferee(); to != 0 {
			g.logger().Error("cannot repair a segment on this node; transferring leadership: check the disk", "file", file)
			g.planTransfer(to, make(chan error, 1)) // if this fails, the next repair asks again
		}
	})
}

// repairFile repairs all corrupt ranges of a segment, and returns how many it found.
func (r *repairer) repairFile(ctx context.Context, log *segment.Log, file string) (int, error) {
	found, err := log.Inspect(file, ctx.Err)
	if err != nil {
		if !interrupted(ctx, err) {
			r.files.logger().Error("failed to inspect a corrupt segment", "file", file, "error", err)
			r.files.host.damage.record(r.files.cfg.ID, file, nil, err)
			err = snapshot.Local(err)
		}
		return 0, fmt.Errorf("inspect corrupt segment: %w", err)
	}
	if len(found) > 0 { // finding nothing disproves no scrub, which sees more
		_, err = r.repairRanges(ctx, log, found, r.repairRange)
	}
	return len(found), err
}

// rangeRepair repairs one range, and names its source for the log.
type rangeRepair func(context.Context, *segment.CorruptRange) (source string, _ error)

// repairRanges repairs the corrupt ranges of one segment, records the outcome, and returns those that are left. The error is ErrNoCopy
// only if that is true of all of them. It requires r.running.
func (r *repairer) repairRanges(
	ctx context.Context, log *segment.Log, found []segment.CorruptRange, repair rangeRepair,
) (left []segment.CorruptRange, _ error) {
	table := &r.files.host.damage
	var transient []error
	var noCopy error
	for _, d := range found {
		logger := r.files.logger().With("file", d.File, "first_offset", d.Offset, "next_offset", d.NextOffset,
			"first_index", d.Index, "next_index", d.NextIndex)
		source, err := repair(ctx, &d)
		switch {
		case err == nil:
			r.changed = log
			table.repaired.Add(1)
			logger.Warn("repaired a corrupt log range from " + source)
			continue
		case errors.Is(err, ErrNoCopy) && len(r.members.Load().Peers()) == 0:
			logger.Error("log range is corrupt and no other replica exists")
		default:
			logger.Error("log range is corrupt and cannot be repaired yet", "error", err)
		}
		if left = append(left, d); errors.Is(err, ErrNoCopy) {
			noCopy = err
		} else {
			transient = append(transient, err)
		}
	}
	err := cmp.Or(errors.Join(transient...), noCopy)
	if !interrupted(ctx, err) {
		table.record(r.files.cfg.ID, found[0].File, left, err)
	}
	return left, err
}

// repairRange is the rangeRepair that tries every source.
func (r *repairer) repairRange(ctx context.Context, d *segment.CorruptRange) (source string, err error) {
	archive, alone := r.files.cfg.Archive, len(r.members.Load().Peers()) == 0
	if err = ErrNoCopy; !alone {
		err = r.repairFromPeers(ctx, d)
	}
	switch {
	case err == nil || snapshot.IsLocal(err) || ctx.Err() != nil:
		return "another replica", err
	case d.HeaderOnly():
		return "the adjacent records", snapshot.Local(d.RewriteHeader(r.files.host.cfg.FS))
	case archive == nil:
		return "", err
	}
	switch stored := r.repairWith(d, func(to io.Writer) error { return archive(ctx, d, to) }); {
	case errors.Is(stored, ErrNoCopy), snapshot.IsMissing(stored):
		return "", err
	case stored == nil, alone, snapshot.IsLocal(stored):
		return "the object store", stored
	default: // an outage of the store must not keep a suspended replica from being replaced by a snapshot
		return "", errors.Join(err, stored)
	}
}

// repairFromPeers tries each other replica once. It returns ErrNoCopy only if all of them answered, apart from those that are dead or no
// longer assigned: a suspended replica applies no membership change, so its configuration names them for ever.
func (r *repairer) repairFromPeers(ctx context.Context, d *segment.CorruptRange) error {
	var errs []error
	nowhere, awaited := true, r.files.otherReplicas()
	for _, node := range r.members.Load().Peers() {
		err := r.repairFrom(ctx, node, d)
		if err == nil || snapshot.IsLocal(err) || ctx.Err() != nil {
			return err
		}
		nowhere = nowhere && (snapshot.IsMissing(err) || !slices.Contains(awaited, node))
		errs = append(errs, err)
	}
	if nowhere {
		return fmt.Errorf("%w: %w", ErrNoCopy, errors.Join(errs...))
	}
	return errors.Join(errs...)
}

// repairFrom fetches a corrupt range from a node and writes it into the segment.
func (r *repairer) repairFrom(ctx context.Context, node uint64, d *segment.CorruptRange) error {
	s := r.files.host.snapshots.NewSource(node)
	defer s.Close()
	return r.repairWith(d, func(to io.Writer) error {
		return s.FetchSegment(ctx, r.files.cfg.ID, d.First, d.Generation, d.From, d.To, func(chunk []byte) error {
			_, err := to.Write(chunk)
			return err
		})
	})
}

// stagingWriter writes a fetched range to the temporary file.
type stagingWriter struct {
	host *Host
	file io.Writer
}

func (w stagingWriter) Write(chunk []byte) (int, error) {
	if !w.host.dir.Space.Admit(int64(len(chunk))) {
		return 0, snapshot.Local(ErrDiskFull) // the remaining space is reserved for acknowledged writes
	}
	n, err := w.file.Write(chunk)
	return n, snapshot.Local(err)
}

// repairWith verifies the bytes that fetch supplies for a corrupt range, and writes them into the segment.
func (r *repairer) repairWith(d *segment.CorruptRange, fetch func(to io.Writer) error) error {
	h := r.files.host
	fs, name := h.cfg.FS, filepath.Join(r.files.cfg.Dir, snapshot.RepairName)
	f, err := fs.Create(name)
	if err != nil {
		return snapshot.Local(err)
	}
	defer fs.Remove(name) // the next start removes it too
	err = fetch(stagingWriter{h, io.NewOffsetWriter(f, d.From)})
	if cerr := f.Close(); err == nil && cerr != nil {
		err = snapshot.Local(cerr)
	}
	if err != nil {
		return err
	}
	err = d.Repair(fs, name)
	if _, wrong := errors.AsType[*segment.VerifyError](err); wrong {
		return err
	}
	return snapshot.Local(err)
}

// repairSuspended repairs the log of a suspended group and opens it again. After an error it can be called again.
func (r *repairer) repairSuspended(ctx context.Context, log *segment.Log, s *suspension) (loaded, error) {
	if s.quarantine {
		_ = log.Close() // its content is discarded
		r.files.host.damage.forget(r.files.cfg.ID)
		return r.files.quarantine(s.cause)
	}
	if !s.repaired {
		if err := r.repairAndClose(ctx, log, s); err != nil {
			return loaded{}, err
		}
		s.repaired = true
	}
	l, err := r.files.open()
	if err != nil {
		r.files.logger().Error("failed to reopen the repaired log; will retry", "error", err)
	}
	return l, err
}

func (r *repairer) repairAndClose(ctx context.Context, log *segment.Log, s *suspension) error {
	r.running <- struct{}{}
	defer func() { <-r.running }()
	ranges := 0
	for _, file := range s.files {
		n, err := r.repairFile(ctx, log, file)
		if err != nil {
			return err
		}
		ranges += n
	}
	if ranges == 0 && r.changed != log && !s.needed && s.cause.Err == nil {
		return fmt.Errorf("%w: %w", ErrNoCopy, s.cause) // the bytes are intact and readable, yet the log is unusable
	}
	return errors.Join(log.Sync(), log.Close()) // open cannot tell what was flushed
}
