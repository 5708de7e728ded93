package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/controller"
	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/wire"
)

const (
	// SurveyWait is how long a request waits for a survey. A longer one continues in the background.
	SurveyWait = 2 * time.Second
	// maxSurveys bounds the surveys that run or keep their results.
	maxSurveys = 64
	// maxLostRanges bounds a reply. The last range then covers all further ones.
	maxLostRanges = 1000
)

// surveys are the running and recent searches for what is left of a group.
type surveys struct {
	mu   sync.Mutex
	jobs map[surveyKey]*surveyJob
}

type surveyKey struct {
	group   group.ID
	epoch   uint64
	objects bool
}

type surveyJob struct {
	done    chan struct{}
	result  controller.Copy
	expires time.Time // zero while it runs; guarded by surveys.mu
}

// awaitSurvey returns the result of a survey, which it starts if necessary. That of a slow one is kept for the requests that follow.
func (s *Store) awaitSurvey(ctx context.Context, key surveyKey, run func() (controller.Copy, error)) controller.Copy {
	if job := s.startSurvey(key, run); job != nil {
		select {
		case <-job.done:
			return job.result
		case <-ctx.Done():
		}
	}
	return controller.Copy{Scanning: true}
}

func (s *Store) startSurvey(key surveyKey, run func() (controller.Copy, error)) *surveyJob {
	all := &s.surveys
	all.mu.Lock()
	defer all.mu.Unlock()
	live := map[surveyKey]*surveyJob{}
	for k, job := range all.jobs {
		if job.expires.IsZero() || time.Now().Before(job.expires) {
			live[k] = job
		}
	}
	if all.jobs = live; live[key] != nil || len(live) >= maxSurveys {
		return live[key]
	}
	job, began := &surveyJob{done: make(chan struct{})}, time.Now()
	live[key] = job
	s.mu.Lock()
	defer s.mu.Unlock()
	s.spawn(func() {
		defer close(job.done)
		result, err := run()
		if job.result = result; err != nil {
			job.result = controller.Copy{PartitionCopy: wire.PartitionCopy{Problem: err.Error()}}
		}
		all.mu.Lock()
		defer all.mu.Unlock()
		if job.expires = time.Now(); time.Since(began) >= SurveyWait/2 {
			job.expires = job.expires.Add(time.Minute)
		}
	})
	return job
}

// SurveyLog describes the best log of a group on this node, including those of superseded replicas.
func (s *Store) SurveyLog(ctx context.Context, ref metadata.GroupRef) (c controller.Copy, _ error) {
	ctx, cancel := context.WithTimeout(ctx, SurveyWait)
	defer cancel()
	cat := s.Catalog()
	mp, exists := cat.Lookup(ref)
	if !exists || ref == metadata.MetadataRef {
		return c, wire.ErrPartitionNotFound
	}
	s.mu.RLock()
	r := s.replica(ref.Group())
	s.mu.RUnlock()
	if r != nil { // a start changes the files
		select {
		case <-r.started:
		case <-ctx.Done():
			return controller.Copy{Scanning: true}, nil
		}
	}
	c = s.awaitSurvey(ctx, surveyKey{ref.Group(), mp.Epoch(), false}, func() (controller.Copy, error) { return s.findBestLog(cat, ref) })
	runs := r != nil && r.Running() && !r.Fenced()
	c.Leads = runs && r.Leadership().Ready
	c.HasTail = (c.HasTail || c.Leads) && r != nil && r.incarnation.Epoch == c.Epoch // a leader's last write may be incomplete
	c.Votes = runs && c.HasTail && r.Serves() && !r.Suspect()
	if free, known := s.cfg.Host.DiskHeadroom(); known && free < c.MissingBytes {
		c.MissingBytes -= free
	} else {
		c.MissingBytes = 0
	}
	return c, nil
}

// findBestLog knows only the files, so HasTail and MissingBytes of its result are upper bounds.
func (s *Store) findBestLog(cat *metadata.Catalog, ref metadata.GroupRef) (controller.Copy, error) {
	// Until an interrupted recovery has moved all segments, each of its two directories has only a part of the log.
	if mp, _ := cat.Lookup(ref); mp.Recovery() != nil && mp.Recovery().Pending {
		if _, err := segment.FinishSalvage(s.cfg.FS, s.dirOf(Incarnation{ref, mp.Recovery().Index})); err != nil {
			return controller.Copy{}, fmt.Errorf("finish the previous recovery: %w", err)
		}
	}
	parent := path.Dir(relativeDir(Incarnation{GroupRef: ref}))
	listed := segment.List(s.cfg.FS, path.Join(s.cfg.Dir, parent))
	var copies []controller.Copy
	problem := listed.Err
	for _, e := range listed.Entries {
		if i, ok := parseDir(path.Join(parent, e.Name)); ok && i.GroupRef == ref {
			log, err := s.readRemains(i)
			if err != nil {
				return controller.Copy{}, err
			}
			if log.End.Index == 0 && log.TailLost {
				problem = errors.New("none of its records is readable")
			}
			c := log.describe(floorOf(cat, ref).Generation)
			c.Epoch = i.Epoch
			copies = append(copies, c)
		}
	}
	if best := controller.BestCopy(copies); best.Entries > 0 {
		return best, nil
	}
	return controller.Copy{}, problem
}

// floorOf returns what the catalog knows to be deleted of a group.
func floorOf(cat *metadata.Catalog, ref metadata.GroupRef) tier.Floor {
	t, mp, isPartition := Key{ref.Stream, ref.Topic, ref.Partition, ref.Created}.find(cat)
	if !isPartition {
		return tier.Floor{}
	}
	return tier.Floor{Generation: t.Generation(mp)}
}

// logRemains are the intact parts of a replica's directory.
type logRemains struct {
	*segment.Remains

	covered record.State            // by state
	state   partition.SalvagedState // a coordinator has only its Checkpoint; that is nil if there is none
	// unverified is why the objects that replace skipped segments could not be checked. A survey trusts them, but a salvage must wait.
	unverified error
}

func (s *Store) listLog(i Incarnation) segment.Dir { return segment.List(s.cfg.FS, s.dirOf(i)) }

func (s *Store) listQuarantine(i Incarnation) segment.Dir {
	return segment.List(s.cfg.FS, path.Join(s.dirOf(i), snapshot.QuarantineName))
}

// readRemains reads a replica's log, or the one that it has quarantined if its resynchronization has not got as far.
func (s *Store) readRemains(i Incarnation) (logRemains, error) {
	current, quarantine := s.listLog(i), s.listQuarantine(i)
	if !quarantine.HasSegments() {
		return s.readRemainsIn(current, i)
	}
	old, oldErr := s.readRemainsIn(quarantine, i)
	if !current.HasSegments() {
		return old, oldErr
	}
	log, err := s.readRemainsIn(current, i)
	if err == nil && oldErr == nil && cmp.Or(cmp.Compare(old.End.Term, log.End.Term), cmp.Compare(old.End.Index, log.End.Index)) > 0 {
		old.TailLost = true // the group went on without it
		return old, nil
	}
	return log, err
}

func (s *Store) readRemainsIn(dir segment.Dir, i Incarnation) (log logRemains, err error) {
	index, body, err := dir.LoadCheckpoint(uint64(i.Group()))
	if err == nil {
		log.covered.Term, _, log.state.Checkpoint, err = snapshot.DecodeCheckpoint(body, 0)
	}
	if err == nil && i.IsPartition() {
		log.state, err = partition.SalvageState(log.state.Checkpoint, 0)
	}
	if err != nil && !errors.Is(err, segment.ErrNoCheckpoint) {
		return log, err
	}
	log.covered.Index, log.covered.Generation, log.covered.Offset = index, log.state.Generation, log.state.Next
	if log.Remains, err = dir.Survey(s.ctx, uint64(i.Group()), log.covered); err == nil && (body == nil || log.Start.Index > index) {
		log.covered, log.state = log.Start, partition.SalvagedState{}
	}
	if err == nil && !i.IsPartition() { // it has no messages
		log.TailLost = !log.EndsIntact || dir.HasCheckpointAfter(log.End.Index)
	}
	if err == nil && log.state.Uploaded > 0 { // readers would take a local gap for the truth, and never ask the object
		var end uint64
		end, log.unverified = s.replaceableEnd(i, log)
		log.SkipHoles(log.state.Generation, end)
		if log.Start.Generation == log.state.Generation {
			log.state, err = partition.SalvageState(log.state.Checkpoint, log.Start.Offset)
		}
	}
	return log, err
}

// replaceableEnd returns the offset up to which objects can replace the segments of a log with holes. It reads only their footers. If
// the store fails, it returns the manifest's end with the error.
func (s *Store) replaceableEnd(i Incarnation, log logRemains) (uint64, error) {
	skipped := *log.Remains
	skipped.SkipHoles(log.state.Generation, log.state.Uploaded)
	m := log.state.Manifest
	for _, o := range m.Objects {
		if s.Bucket() == nil || o.Next <= log.Start.Offset || o.Base >= skipped.Start.Offset {
			continue
		}
		err := tier.Download(s.ctx, s.Bucket(), func(ctx context.Context, from objstore.Store) error {
			return tier.VerifyObject(ctx, from, m.Name(i.Group(), o).String(), o, false)
		})
		switch {
		case err == nil, errors.Is(err, objstore.ErrArchived): // it can be restored
		case tier.IsLost(err):
			return o.Base, nil
		default:
			return log.state.Uploaded, fmt.Errorf("verify the object with offsets %d to %d: %w", o.Base, o.Next-1, err)
		}
	}
	return log.state.Uploaded, nil
}

// describe counts only the offsets of the current purge generation.
func (l *logRemains) describe(generation uint64) controller.Copy {
	c := controller.Copy{Term: l.End.Term, HasTail: !l.TailLost, MissingBytes: l.SalvageBytes()}
	c.Entries, c.StateLost = l.End.Index, l.state.Checkpoint == nil && l.Start.Index > 0
	if l.End.Generation == generation {
		c.Next = l.End.Offset
	}
	if l.Start.Generation == generation {
		c.First = min(l.Start.Offset, c.Next)
	}
	holes := l.Holes()
	c.LostEntries = l.SkippedEntries
	if s := l.state; s.Checkpoint != nil && s.Generation == generation {
		for _, h := range append(l.Holes(), segment.Hole{Entries: l.Start.Index + 1}) {
			first, next := s.CompactedIn(h.Index, h.Index+h.Entries)
			holes = append(holes, segment.Hole{Generation: generation, Offset: first, NextOffset: next})
		}
		holes = append(holes, segment.Hole{Generation: generation, Offset: s.History, NextOffset: c.First})
		slices.SortFunc(holes, func(a, b segment.Hole) int { return cmp.Compare(a.Offset, b.Offset) })
		c.First = min(s.Start, c.Next)
	}
	for _, h := range holes {
		c.LostEntries += h.Entries
		lost, n := wire.LostOffsets{First: max(h.Offset, c.First), Next: min(h.NextOffset, c.Next)}, len(c.Lost)
		switch {
		case h.Generation != generation || lost.First >= lost.Next:
		case n == maxLostRanges || n > 0 && c.Lost[n-1].Next >= lost.First:
			c.Lost[n-1].Next = max(c.Lost[n-1].Next, lost.Next)
		default:
			c.Lost = append(c.Lost, lost)
		}
	}
	return c
}

// SurveyObjects describes the objects of a partition. Only their last contiguous run can be recovered.
func (s *Store) SurveyObjects(ctx context.Context, ref metadata.GroupRef) controller.Copy {
	ctx, cancel := context.WithTimeout(ctx, SurveyWait)
	defer cancel()
	mp, _ := s.Catalog().Lookup(ref)
	c := s.awaitSurvey(ctx, surveyKey{ref.Group(), mp.Epoch(), true}, func() (c controller.Copy, _ error) {
		found, err := s.findObjects(ref)
		if len(found.Runs) == 0 {
			return c, err
		}
		run := found.Last()
		if c.First, c.Next, c.Term, c.StateLost = found.First().Start, run.End(), run.LastTerm, true; c.First < run.Start {
			c.Lost = []wire.LostOffsets{{First: c.First, Next: run.Start}}
		}
		return c, nil
	})
	c.Source = wire.ObjectsSource
	return c
}

func (s *Store) findObjects(ref metadata.GroupRef) (tier.Remains, error) {
	cat := s.Catalog()
	switch _, t := cat.Topic(wire.ID(ref.Stream), wire.ID(ref.Topic)); {
	case t == nil || !t.Tiered():
		return tier.Remains{}, nil
	case s.Bucket() == nil:
		return tier.Remains{}, errors.New("this node has no object store")
	}
	point, _, err := tier.NewestPoint(s.ctx, s.Bucket(), s.cfg.Tier.PointKeys)
	if err != nil && !errors.As(err, new(*tier.PointKeyError)) { // a retired key must not prevent the recovery
		return tier.Remains{}, err
	}
	if point != nil && point.Index > s.Catalog().Index() { // of a history that the cluster has lost
		point = nil
	}
	at := point.PositionOf(ref.Group(), floorOf(cat, ref).Generation)
	return tier.Survey(s.ctx, point.WithoutAbandoned(s.Bucket()), ref.Group(), at.Floor, at.UploadedEnd)
}
