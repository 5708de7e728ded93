package diagnosis

import (
	"fmt"
	"net/netip"
	"time"
)

const (
	// A client cannot reach a node if it has had no link to it at minMissedLinks checks that span unreachableAfter. If its packets are
	// dropped, Iggy 0.9's client causes only one check per request, which times out after 30 s. checkGap exceeds that.
	minMissedLinks   = 3
	unreachableAfter = 5 * time.Second
	checkGap         = 40 * time.Second
	// unreachableFor is how long the finding lasts, since the client may exit after its first error.
	unreachableFor = 5 * time.Minute
)

// MissedLinks is a series of checks that found no link of one client to one node. The zero value has none.
type MissedLinks struct{ checks series }

// Observe records such a check, and reports whether the client evidently cannot connect to the node.
func (m *MissedLinks) Observe(now time.Time) (unreachable bool) {
	m.checks.extend(now, checkGap)
	m.checks.count++
	return m.checks.persists(now, minMissedLinks, unreachableAfter, checkGap)
}

// UnreachableNode is a node to whose advertised host a client cannot connect.
type UnreachableNode struct {
	Client     netip.Addr
	Name, Host string
}

// UnreachableNodes is the history of a node's clients that cannot connect elsewhere. It keeps the latest. The zero value is empty.
type UnreachableNodes struct {
	latest UnreachableNode
	seen   series
}

// Observe records a client, and reports whether it is the first for a while.
func (u *UnreachableNodes) Observe(now time.Time, n UnreachableNode) (first bool) {
	u.latest = n
	return u.seen.extend(now, unreachableFor)
}

// Findings warns of the latest client.
func (u *UnreachableNodes) Findings(now time.Time, node string) []Finding {
	if now.Sub(u.seen.last) > unreachableFor {
		return nil
	}
	client := u.latest.Client.Unmap().WithZone("")
	text := fmt.Sprintf("An Iggy client of %s at %v is blocked, because it cannot connect to %s at the advertised address %s.",
		node, client, u.latest.Name, u.latest.Host)
	next := advise("Add its network, or %v, to cluster.forwarded_networks and restart each node, then the client. "+
		"Or let it connect to that address.",
		netip.PrefixFrom(client, client.BitLen()))
	return []Finding{nodeFinding(UnreachableAddress, node, u.seen.first, text, next)}
}
