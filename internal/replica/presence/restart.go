package presence

import (
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
)

// A replica that is stopped and opened again forgets its promises, as in a restart of its node. But the other nodes see no restart, and
// its node keeps answering their pings.

// Retire precedes Remove for a replica that will be opened again. Its leader is still told that it has stopped following. Otherwise:
//
//  1. A group sleeps under leader A. Its follower B is fenced, and the answers that say so are lost.
//  2. B is opened again, and has promised nothing. Its node's answers still renew the lease of A.
//  3. C loses its link to A, and is elected with the vote of B, while A answers reads.
func (t *Table) Retire(g *Group) {
	for _, n := range g.untold {
		at, found := slices.BinarySearch(n.restarted, g.id)
		if !found {
			n.restarted = slices.Insert(n.restarted, at, g.id)
		}
	}
}

// toldOfRestart is Group.told for a retired replica.
func (n *node) toldOfRestart(id group.ID) {
	at, found := slices.BinarySearch(n.restarted, id)
	if found {
		n.restarted = slices.Delete(n.restarted, at, at+1)
	}
}

// Restarted follows Add for the successor of a retired replica. It keeps out of elections until any promise of that one has ended.
func (g *Group) Restarted(now time.Duration) { g.quietUntil = now + g.table.cfg.promiseTime() }
