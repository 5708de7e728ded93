package lease

import (
	"slices"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

const (
	// Ticks is the length of a lease. Nodes tick once per lease duration divided by Ticks.
	Ticks = 24
	// reportDelay is how many ticks may pass between a request and the report of it: one on its node, and one on the way.
	reportDelay = 2
	// maxExpiry is the number of sessions that one log entry ends.
	maxExpiry = 1024
)

// Table is the metadata leader's record of how long each leased session has been silent. The zero value is ready for use.
type Table struct {
	term     uint64
	sessions map[uint64]silence // by session number
}

type silence struct {
	active uint64 // metadata.LeaseState.Active at the last tick
	ticks  int
}

// Renew restarts the leases of sessions that a node has heard from. It ignores unknown sessions: Tick grants them a full lease.
func (t *Table) Renew(sessions []uint64) {
	for _, number := range sessions {
		if s, known := t.sessions[number]; known {
			t.sessions[number] = silence{active: s.active}
		}
	}
}

// Tick advances the time of the leader of a term, and returns the commands that end the expired ones among all leased sessions. It
// returns a session again at each tick until the session is gone or renewed.
func (t *Table) Tick(term uint64, leases []metadata.LeaseState) []metadata.ExpireSessions {
	previous := t.sessions
	if term != t.term {
		previous = nil
	}
	t.term, t.sessions = term, make(map[uint64]silence, len(leases))
	var expired []metadata.LeaseState
	for _, l := range leases {
		s := previous[l.Session]
		if s.active != l.Active {
			s = silence{active: l.Active}
		}
		s.ticks++
		t.sessions[l.Session] = s
		if s.ticks > Ticks+reportDelay {
			expired = append(expired, l)
		}
	}
	var commands []metadata.ExpireSessions
	for batch := range slices.Chunk(expired, maxExpiry) {
		commands = append(commands, metadata.ExpireSessions{Term: term, Sessions: batch})
	}
	return commands
}
