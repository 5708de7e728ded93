package controller

import (
	"time"

	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// UnreportedStall is the age from which a move that no leader reports counts as stalled.
const UnreportedStall = time.Minute

// StalledUnreported reports whether a move that no leader reports is stalled, from two times in µs since 1970. A start far in the future
// was stamped by a wrong clock. Its age is unknown, and waiting for that time could hide the stall for as long as the clock was ahead.
func StalledUnreported(started, now uint64) bool {
	return max(started, now)-min(started, now) >= uint64(UnreportedStall.Microseconds())
}

// Progress is the state of a move. The catalog cannot tell it: a group's Members change only when its move ends.
type Progress struct {
	// Leaderless means that no node reports leading the group.
	Leaderless bool
	Stalled    bool
}

// ProgressOf returns the progress of all moves at a time in µs since 1970. reported has the moves that leaders report, and says of each
// whether it is stalled.
func ProgressOf(cat *metadata.Catalog, reported map[replica.GroupID]bool, now uint64) map[replica.GroupID]Progress {
	all := map[replica.GroupID]Progress{}
	add := func(p metadata.Partition) {
		if !p.Moving() {
			return
		}
		stalled, led := reported[p.Group()]
		if !led {
			stalled = StalledUnreported(p.MoveStarted(), now)
		}
		all[p.Group()] = Progress{Leaderless: !led, Stalled: stalled}
	}
	add(cat.NodeTable().Metadata)
	for p := range cat.Replicated() {
		add(p)
	}
	return all
}

// keepsQuorum reports whether the selected nodes are a quorum of a group. During a move the voters can be any set between its Members and
// its target. A leader proves that they have a quorum; without one, the least favourable set is assumed.
func (v *View) keepsQuorum(p metadata.Partition, selected func(uint8) bool) bool {
	if !health.Majority(p.Members, selected) {
		return false
	}
	if !p.Moving() || !v.Moves[p.Group()].Leaderless {
		return true
	}
	holders := p.Holders()
	missing := len(holders) - countNodes(holders, selected)
	return 2*missing < min(len(p.Members), len(p.Target()))
}
