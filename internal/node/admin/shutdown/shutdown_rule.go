package shutdown

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"
)

// shutdownIntent says how far a node's shutdown has come. The values are sent between nodes.
type shutdownIntent uint32

const (
	running  shutdownIntent = iota
	waiting                 // it was told to stop, and serves until the cluster can spare it
	stopping                // it may stop at any moment
)

// shutdownState is what a node reports of itself, as JSON.
type shutdownState struct {
	Intent shutdownIntent
	Uptime time.Duration
	// Relayed has the nodes that it reaches only through another.
	Relayed []uint64 `json:",omitzero"`
}

// surveyedNode is another node. It may be neither down nor have answered: its state is unknown then.
type surveyedNode struct {
	shutdownState // valid if it has answered

	id             uint64
	name           string
	answered, down bool
}

func (n surveyedNode) hasDirectLink(other surveyedNode) bool {
	return n.id != other.id && !slices.Contains(n.Relayed, other.id) && !slices.Contains(other.Relayed, n.id)
}

// survey has all other nodes.
type survey []surveyedNode

// otherVoter is another node's replica of a group.
type otherVoter struct {
	node   uint64
	inSync bool
}

// obstacle returns why this node should not stop now, or "". groups has the other voters of each group in which it votes.
func (s survey) obstacle(groups iter.Seq[[]otherVoter], addressCache time.Duration) string {
	stays := func(n surveyedNode) bool { return !n.down && (!n.answered || n.Intent == running) }
	if !slices.ContainsFunc(s, stays) {
		return "" // the whole cluster is being stopped
	}
	from, to := s.linkWithoutOtherRelay()
	if from != "" {
		return fmt.Sprintf("%s reaches %s only through this node: waiting until the network between them works", from, to)
	}
	forAddress := ""
	for others := range groups {
		missing := s.missingVoters(others)
		if len(missing) > 0 {
			return fmt.Sprintf("a group would lose its majority: waiting until %s is running and in sync", strings.Join(missing, " or "))
		}
		recent := s.recentSuccessor(others, addressCache)
		if recent != "" {
			forAddress = fmt.Sprintf("%s has just started, and clients may still have its former address", recent)
		}
	}
	return forAddress
}

// linkWithoutOtherRelay names the ends of a relayed link that only this node can relay.
func (s survey) linkWithoutOtherRelay() (from, to string) {
	remaining := slices.DeleteFunc(slices.Clone(s), func(n surveyedNode) bool { return n.down || n.Intent == stopping })
	for _, a := range remaining {
		for _, b := range remaining {
			relays := func(n surveyedNode) bool { return n.hasDirectLink(a) && n.hasDirectLink(b) }
			if slices.Contains(a.Relayed, b.id) && !slices.ContainsFunc(remaining, relays) {
				return a.name, b.name
			}
		}
	}
	return "", ""
}

// recentSuccessor names the longest running of the voters that would keep leading a group, if even that one has only just started.
func (s survey) recentSuccessor(others []otherVoter, addressCache time.Duration) string {
	var oldest surveyedNode
	for _, n := range s {
		if n.answered && n.Intent == running && slices.Contains(others, otherVoter{node: n.id, inSync: true}) && n.Uptime >= oldest.Uptime {
			oldest = n
		}
	}
	if oldest.Uptime < addressCache {
		return oldest.name
	}
	return ""
}

// missingVoters names the voters that a group lacks for a majority without this node. It returns none if waiting cannot help: the group
// needs all its voters, or has no majority even with this node.
func (s survey) missingVoters(others []otherVoter) (names []string) {
	majority := (len(others)+1)/2 + 1
	var usable, down int
	for _, voter := range others {
		i := slices.IndexFunc(s, func(n surveyedNode) bool { return n.id == voter.node })
		if i < 0 { // it has been removed from the cluster
			down++
			continue
		}
		n := s[i]
		if n.answered && n.Intent != stopping && voter.inSync {
			usable++
			continue
		}
		if n.down {
			down++
		}
		names = append(names, n.name)
	}
	if usable >= majority || len(others) < majority || len(others)+1-down < majority {
		return nil
	}
	return names
}
