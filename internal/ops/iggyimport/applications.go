package iggyimport

import (
	"context"
	"fmt"
)

// maxListedClients limits the notes on the source's connections.
const maxListedClients = 20

// checkNoMembers finds applications that are idle, and so change nothing between two inventories.
func (r *run) checkNoMembers(inv *inventory) error {
	for _, t := range inv.topics {
		for _, g := range t.groups {
			if g.MembersCount > 0 && r.IgnoreMembers {
				r.plan.notes.add(Connected, t.groupItem(g.Name), "it has members: if one still runs, stop it and repeat the final pass")
			} else if g.MembersCount > 0 {
				return fmt.Errorf("the source is still in use: %s has members. Stop them, and repeat the final pass. "+
					"If Iggy keeps listing members that have ended, add --ignore-members", t.groupItem(g.Name))
			}
		}
	}
	return nil
}

// noteClients names the source's connections, before the run opens more of its own. They are no reason to fail: they may belong to
// monitoring, or use excluded topics.
func (r *run) noteClients(ctx context.Context) (n notes) {
	clients, err := r.readers[0].OtherClients(ctx)
	if err != nil {
		n.add(NotExportable, "the source's connections", "check that no application is left: %v", err)
	}
	for i, c := range clients {
		if i == maxListedClients {
			n.add(Connected, fmt.Sprintf("%d more clients", len(clients)-i), "")
			break
		}
		n.add(Connected, fmt.Sprintf("client %q", c.Address), "if it can send to the source, stop it and repeat the final pass")
	}
	return n
}
