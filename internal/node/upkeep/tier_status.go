package upkeep

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

// TierStatus describes where a partition's messages are, as its primary sees it.
type TierStatus struct {
	// The store has the offsets from Start up to UploadedEnd, and the disks those from LocalStart up to Next.
	Start, LocalStart, UploadedEnd, Next uint64
	Objects, RemoteBytes, LocalBytes     uint64
	PendingBytes                         uint64        // of the sealed segments that await their upload
	PendingAge                           time.Duration // since this primary last uploaded one, or first had one to upload
	Error                                string        // why tiering makes no progress
}

// TierInventory lists the objects that a partition needs. Their names have the generation and the epoch of the floor.
type TierInventory struct {
	Floor   tier.Floor
	Objects []tier.Object // shared
}

// tierState is what a primary remembers of a partition's tiering. None of it is replicated.
type tierState struct {
	running    atomic.Bool // a tierJob exists
	backlogged atomic.Bool // see UploadsBehind
	durable    atomic.Pointer[tier.Floor]

	mu           sync.Mutex
	err          error     // of the job's last step
	term, end    uint64    // and the manifest's end, at the last progress
	pendingSince time.Time // zero while nothing is pending
	lost         []uint64  // see ReplaceObjects; sorted
}

func (p Partition) tierState() *tierState { return p.s.tiering.ensure(p) }

func (s *tierState) setError(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
}

// observe records the progress that a plan shows, and returns the status.
func (s *tierState) observe(plan tierPlan) TierStatus {
	m := plan.Manifest
	status := TierStatus{
		Start: plan.Start, LocalStart: plan.LocalStart(), UploadedEnd: plan.UploadedEnd(), Next: plan.Next,
		Objects: uint64(len(m.Objects)), RemoteBytes: m.Bytes,
	}
	var blocked error
	if plan.policy.Uploads() {
		for _, seg := range plan.Pending() {
			status.PendingBytes += uint64(seg.FileBytes)
		}
		_, blocked = plan.NextUpload(plan.applied)
	}
	s.backlogged.Store(blocked == nil && plan.policy.Offloads() && status.PendingBytes > cmp.Or(plan.maxBacklog, metadata.MaxUploadBacklog))
	s.mu.Lock()
	defer s.mu.Unlock()
	// Retention may empty the manifest during an outage, which is no progress.
	if s.pendingSince.IsZero() || s.term != plan.term || s.end < m.End() {
		s.pendingSince = time.Now()
	}
	if s.term, s.end = plan.term, m.End(); status.PendingBytes == 0 {
		s.pendingSince = time.Time{}
	} else {
		status.PendingAge = time.Since(s.pendingSince)
	}
	if errors.Is(blocked, partition.ErrOpenTransaction) && status.PendingAge < time.Minute {
		blocked = nil // transactions often span the end of a segment
	}
	if err := cmp.Or(s.err, blocked); err != nil {
		status.Error = err.Error()
	}
	return status
}

// TierStatus does no I/O. It returns false unless this node is the partition's primary.
func (p Partition) TierStatus() (TierStatus, bool) {
	plan, ok := p.planTiering()
	if !ok {
		return TierStatus{}, false
	}
	status := p.tierState().observe(plan)
	status.LocalBytes = p.LocalRecordBytes()
	if plan.policy.Enabled && p.s.cfg.Store.Bucket() == nil {
		status.Error = errNoStore.Error()
	}
	return status, true
}

// UploadsBehind reports whether a bulk copy should pause, because the primary has more than metadata.MaxUploadBacklog to upload.
func (p Partition) UploadsBehind() bool {
	state := p.s.tiering.get(p)
	return state != nil && state.backlogged.Load()
}

// TierInventory returns the primary's manifest with a floor that no power failure can lower.
func (p Partition) TierInventory(ctx context.Context) (TierInventory, error) {
	if !p.ReadBarrier(ctx) {
		return TierInventory{}, wire.ErrTransientNotAccepted
	}
	tiers, err := p.Machine().Tiers()
	if err != nil {
		return TierInventory{}, wire.ErrTransientNotAccepted
	}
	state, floor := p.tierState(), tiers.Floor()
	if durable := state.durable.Load(); floor != (tier.Floor{}) && (durable == nil || *durable != floor) {
		if p.flushQuorum(ctx) != nil {
			return TierInventory{}, wire.ErrTransientNotAccepted
		}
		state.durable.Store(&floor)
	}
	return TierInventory{floor, tiers.Manifest.Objects}, nil
}
