package replica

import (
	"context"
	"sync/atomic"
	"time"
)

// A persisted replica flushes every write before it acknowledges it. Any other caches writes, but only while the caching mark in the node's
// directory says so, because that mark decides whether the replica is suspect after a power failure (package nodedir).
//
//   - To begin caching, the replica stores the mark. It flushes its writes until that is durable.
//   - To end caching, it flushes all new writes at once, then flushes its log, and then removes the mark.
//
// So a power failure at any step finds the mark if an acknowledged write may be missing.

// switchRetry is the pause after a step of a switch has failed.
const switchRetry = 2 * time.Second

// The states of a group's caching mark on the disk.
const (
	markUnknown uint32 = iota
	markAbsent
	markStored
)

// durabilityState is a group's part in a switch.
type durabilityState struct {
	persisted atomic.Bool   // what is wanted
	mark      atomic.Uint32 // written by the shard

	switching bool          // a step runs on another goroutine
	switchAt  time.Duration // Clock.Mono before which no step begins
}

func (g *Group) initDurability() {
	g.persisted.Store(g.cfg.Persisted)
	if !g.host.dir.Suspects.Caching(g.cfg.ID) {
		g.mark.Store(markAbsent)
	}
}

// SetPersisted changes GroupConfig.Persisted. It does not wait; see AwaitPersisted.
func (g *Group) SetPersisted(persisted bool) {
	if g.persisted.Swap(persisted) != persisted {
		g.shard.doFor(g, (*Group).switchDurability)
	}
}

// AwaitPersisted waits until a value of SetPersisted is in effect, also for earlier writes and after a power failure. A suspect
// replica is not persisted, since it may lack writes that it has acknowledged.
func (g *Group) AwaitPersisted(ctx context.Context, persisted bool) error {
	return g.wait(ctx, func() bool {
		return g.persisted.Load() == persisted && g.mark.Load() == markFor(persisted) && !(persisted && g.Suspect())
	})
}

func markFor(persisted bool) uint32 {
	if persisted {
		return markAbsent
	}
	return markStored
}

// flushesWrites reports whether every entry is flushed before it is acknowledged.
func (g *Group) flushesWrites() bool {
	return g.persisted.Load() || g.mark.Load() != markStored || g.host.flushesAll.Load()
}

// mayHaveCached is false if everything that the replica has acknowledged is durable. Any goroutine.
func (g *Group) mayHaveCached() bool { return g.mark.Load() != markAbsent }

// switchDurability takes the next step towards the wanted durability, if there is one.
func (g *Group) switchDurability() {
	persisted := g.persisted.Load()
	switch {
	case g.mark.Load() == markFor(persisted):
		g.changes.notify() // a change may have been undone before it began
	case g.switching, !g.phase.active(), g.closing(), g.shard.lastTick < g.switchAt:
	case !persisted:
		g.beginSwitch()
		g.storeMark(markStored)
	case !g.keeping:
		g.beginSwitch()
		g.startTask(groupTask{g: g, flush: true, endsCaching: true, appended: g.log.Appended()})
	}
}

func (g *Group) beginSwitch() {
	g.switching = true
	g.mark.Store(markUnknown)
}

// endCaching takes the outcome of the flush that precedes the removal of the mark.
func (g *Group) endCaching(err error) {
	if err != nil {
		g.endSwitch(markUnknown, err)
		return
	}
	g.storeMark(markAbsent)
}

func (g *Group) storeMark(mark uint32) {
	g.host.dir.Suspects.SetCaching(g.cfg.ID, mark == markStored)
	g.host.suspicions.put(suspicionNote{saved: func(err error) {
		g.shard.doFor(g, func(g *Group) { g.endSwitch(mark, err) })
	}})
}

func (g *Group) endSwitch(mark uint32, err error) {
	g.switching = false
	if err != nil {
		g.switchAt = g.shard.lastTick + switchRetry
		g.host.checkpointer.failures.Log(g.logger().Warn,
			"failed to change the durability of a replica; it flushes each write meanwhile", "error", err)
		return
	}
	g.mark.Store(mark)
	g.switchDurability()
}
