package replica

import (
	"fmt"
	"slices"
)

// phase is where a group is in its lifecycle. It determines whether the raft node and the log may be used, and belongs to the shard.
type phase uint8

const (
	phaseStarting    phase = iota // opened, but not yet in its shard
	phaseReplicating              // runs its raft node; in no other phase may that be stepped
	phaseSolo                     // leads as the sole voter, without a raft node (solo.go)
	phaseInstalling               // another goroutine is replacing its files with a snapshot
	phaseSuspended                // waits for its log to be repaired (suspend.go)
	phaseFenced                   // has stopped itself; see interruption.go
	phaseStopped                  // has left its shard
)

// transitions lists the phases that may follow each phase. An installation is never interrupted by a stop.
var transitions = map[phase][]phase{
	phaseStarting:    {phaseReplicating},
	phaseReplicating: {phaseSolo, phaseInstalling, phaseSuspended, phaseFenced, phaseStopped},
	phaseSolo:        {phaseReplicating, phaseFenced, phaseStopped},
	phaseInstalling:  {phaseReplicating, phaseSuspended, phaseFenced},
	phaseSuspended:   {phaseReplicating, phaseFenced, phaseStopped},
	phaseFenced:      {phaseInstalling, phaseStopped},
}

// enter changes the phase. An illegal transition is a broken invariant.
func (p *phase) enter(next phase) {
	if !slices.Contains(transitions[*p], next) {
		panic(fmt.Sprintf("illegal transition from phase %d to %d", *p, next))
	}
	*p = next
}

// active reports whether the group processes requests and messages.
func (p phase) active() bool { return p == phaseReplicating || p == phaseSolo }

// inShard reports whether the group is in shard.groups.
func (p phase) inShard() bool { return p != phaseStarting && p != phaseStopped }
