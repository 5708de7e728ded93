package upkeep

import (
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/compaction"
)

// A pass needs free space, and nothing else can shrink a compacted partition. So a primary refuses sends to compacted partitions before
// they take the space of a pending pass. holdLoop publishes byte budgets, and a send only compares and adds to counters:
//
//   - The node's budget protects the largest pending need, and the claims that it has granted, since all partitions share the disk.
//     Each partition may exceed it by a small exemption, so that a quiet topic does not wait for the pass of a busy one.
//   - A partition's budget ends where its own pass would be pending and lack space, in case sends outrun holdLoop. It also stops
//     a burst of protected messages before it takes the space of the pass that will follow.
//
// A pass that cannot run holds back nothing: see compactionJob.stalled.

const (
	// spacePoll is how often the free space is checked while a producer or a pass waits for it.
	spacePoll = 100 * time.Millisecond
	// pausePerBudget limits the CPU time of holdLoop on a node with many partitions.
	pausePerBudget = 100 * time.Microsecond
	// A budget is recomputed once this share of it is used, and at the latest after maxUncheckedBytes.
	checksPerBudget   = 8
	maxUncheckedBytes = 16 << 20
	// A node's partitions divide one part in exemptShare of the headroom among them during a hold. The margin of a pass covers that.
	exemptShare = 32
	// lastingHold is longer than the timeout of a request.
	lastingHold = time.Minute
)

// appendBudget limits a running total of appended bytes. The send that reaches the limit may exceed it, so no batch is too large for good.
// The zero value has no limit, and is due for a check.
type appendBudget struct {
	used    atomic.Uint64
	queued  atomic.Int64           // reserved, and not yet used
	limit   atomic.Pointer[uint64] // nil = none
	checkAt atomic.Uint64
}

// allow sets the limit. from is the total at a time before the allowance was computed.
func (b *appendBudget) allow(from, allowance, checkAfter uint64) {
	b.limit.Store(new(from + min(allowance, math.MaxUint64-from)))
	b.checkAt.Store(from + min(allowance/checksPerBudget, checkAfter))
}

func (b *appendBudget) exhausted() bool {
	limit := b.limit.Load()
	return limit != nil && b.used.Load()+uint64(b.queued.Load()) >= *limit
}

// charge reports whether the budget should be recomputed.
func (b *appendBudget) charge(bytes uint64) bool { return b.used.Add(bytes) > b.checkAt.Load() }

// partitionBudget is the budget of one partition.
type partitionBudget struct {
	appendBudget

	heldSince atomic.Pointer[time.Time] // nil = its last allowance was not 0
	exempted  atomic.Uint64             // what it has used of compactor.exemption
}

func (b *partitionBudget) allow(from, allowance, checkAfter uint64) {
	if b.appendBudget.allow(from, allowance, checkAfter); allowance > 0 {
		b.heldSince.Store(nil)
	} else {
		b.heldSince.CompareAndSwap(nil, new(time.Now()))
	}
}

// LastingHolds lists the partitions that have accepted no send for lastingHold, to keep the space of their own passes. It is ordered.
func (s *Service) LastingHolds() (held []group.ID) {
	for part, own := range s.compactor.budgets.all {
		if since := own.heldSince.Load(); since != nil && time.Since(*since) >= lastingHold {
			held = append(held, part.Group())
		}
	}
	slices.Sort(held)
	return held
}

// admitBytes implements store.Observer.AdmitBytes.
func (s *Service) admitBytes(p *store.Partition, bytes int, reserved bool) bool {
	own := s.compactor.budgets.get(s.Partition(p))
	if own == nil {
		return true
	}
	c := s.compactor
	if !reserved && !c.admits(own, bytes) {
		s.reportHold(p)
		return false
	}
	if ownDue, nodeDue := own.charge(uint64(bytes)), c.budget.charge(uint64(bytes)); ownDue || nodeDue {
		task.Signal(c.wake)
	}
	return true
}

// reserveBytes implements store.Observer.ReserveBytes.
func (s *Service) reserveBytes(p *store.Partition, bytes int, retry bool) (release func(), ok bool) {
	c := s.compactor
	own := c.budgets.get(s.Partition(p))
	if own == nil || !p.Leadership().Ready { // a follower redirects the producer at once
		return nil, true
	}
	if !c.admits(own, bytes) {
		if !retry {
			s.reportHold(p)
		}
		return nil, false
	}
	own.queued.Add(int64(bytes))
	c.budget.queued.Add(int64(bytes))
	return func() {
		own.queued.Add(-int64(bytes))
		c.budget.queued.Add(-int64(bytes))
	}, true
}

// admits decides on a batch, and counts it if it needs the partition's exemption.
func (c *compactor) admits(own *partitionBudget, bytes int) bool {
	if own.exhausted() {
		return false
	}
	if c.budget.exhausted() {
		if own.exempted.Load()+uint64(bytes) > c.exemption.Load() {
			return false
		}
		own.exempted.Add(uint64(bytes))
	}
	return true
}

func (s *Service) reportHold(p *store.Partition) {
	c := s.compactor
	c.heldSends.Add(1)
	c.holdLog.Log(s.cfg.Logger.Warn, "disk space is low; holding back sends to compacted topics until compaction catches up", p.Labels()...)
}

// track gives a compacted partition a budget. Followers have one too, so that a new primary counts its first send.
func (c *compactor) track(part Partition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.budgets.ensure(part)
	if !c.urgent.Load() { // otherwise holdLoop polls, and may have scheduled this check
		task.Signal(c.wake)
	}
}

// trackedBudgets returns the budgets, after dropping those of partitions that are deleted or no longer compacted.
func (s *Service) trackedBudgets() map[Partition]*partitionBudget {
	c, tracked := s.compactor, map[Partition]*partitionBudget{}
	c.mu.Lock()
	defer c.mu.Unlock()
	for part, budget := range c.budgets.all {
		if _, compacts := part.CompactedTopic(); !compacts {
			c.budgets.drop(part)
		} else {
			tracked[s.Partition(part)] = budget
		}
	}
	return tracked
}

// holdLoop keeps the budgets current. It sleeps while no send arrives and no pass is short of space.
func (s *Service) holdLoop() {
	c := s.compactor
	var poll <-chan time.Time
	for {
		select {
		case <-s.tasks.Context().Done():
			return
		case <-c.wake:
		case <-poll:
		}
		parts := s.trackedBudgets()
		if poll = nil; s.updateBudgets(parts) {
			poll = time.After(spacePoll)
		}
		clock.Sleep(s.tasks.Context(), min(watchInterval, time.Duration(len(parts))*pausePerBudget))
	}
}

// updateBudgets reports whether space is short.
func (s *Service) updateBudgets(parts map[Partition]*partitionBudget) (short bool) {
	c := s.compactor
	from, local, shared := c.budget.used.Load(), s.localHeadroom(), uint64(compaction.Unlimited)
	if claimed, _ := s.claimedSpace(); claimed > 0 {
		shared = local - min(local, claimed+claimed/8) // a pass ends if sends exceed their budget and reach its claim
	}
	led, least := uint64(0), local
	for part, own := range parts {
		ownFrom := own.used.Load()
		t, compacts := part.CompactedTopic()
		if !compacts || !part.Leadership().Ready {
			own.allow(ownFrom, compaction.Unlimited, 0)
			continue
		}
		led++
		demand, runs := c.demandOf(t, part)
		if !runs {
			own.allow(ownFrom, compaction.Unlimited, maxUncheckedBytes)
			continue
		}
		headroom := min(local, part.followersHeadroom(t))
		least = min(least, headroom)
		allowance := demand.Allowance(headroom)
		own.allow(ownFrom, allowance, checkedGrowth(headroom))
		if demand.Pending {
			shared = min(shared, allowance)
		}
		if demand.Urgent(headroom) || allowance == 0 {
			short = true
			if !c.hasJob(part) {
				s.retention.due.Add(part)
			}
		}
		if allowance > 0 && own.used.Load()-ownFrom >= allowance { // by sends that the previous budget admitted meanwhile
			task.Signal(c.wake)
		}
	}
	c.updateExemption(parts, least/exemptShare/max(1, led), shared == 0)
	c.budget.allow(from, shared, maxUncheckedBytes)
	short = short || c.budget.exhausted()
	c.urgent.Store(short)
	return short
}

// updateExemption renews the exemptions between holds. During a hold they do not shrink with the space that the pass takes.
func (c *compactor) updateExemption(parts map[Partition]*partitionBudget, bytes uint64, holds bool) {
	if holds && c.holds {
		bytes = max(bytes, c.exemption.Load())
	} else {
		for _, own := range parts {
			own.exempted.Store(0)
		}
	}
	c.holds = holds
	c.exemption.Store(bytes)
}
