package presence

import (
	"slices"
	"time"
)

// Who asks for votes, and when, beside raft's own election timeout: the preferred leader when its group starts here, and
// the designated survivor when the leader's node is gone. Which survivor is designated follows from a hash of group and
// node (group.ID.Rank), so that the groups of a dead node spread over the others, and so that only one asks. The next in that
// order asks campaignStep later, in case that the first cannot.
//
// A new rule that has a replica ask is a call of campaignSoon; the newest call counts. One that has it ask later, or leave it to others,
// belongs into Campaign. Candidate decides how the other replicas react to a campaign. To test it, write a scene into testdata, see
// TestScripts, and have `go test ./internal/replica/presence -rewrite` write down what the nodes do.
//
// Campaign decides who asks first, and cannot forbid it: four things ask without it, all in package replica. They are raft's election
// timeout (mayTick), suspect replicas that choose the longest log among them (winnerMayCampaign), the receiver of a transfer, and a sole
// voter when it starts. A rule that must hold against all of them drops the requests for votes in outgoing (guard.go there), as that for
// suspects does.

const (
	// A preferred leader of a new group asks this often before it leaves it to raft's clock: the others may not have the new
	// group yet, and drop the first request.
	eagerTries = 20
	// A survivor asks this often: the others may notice the silence a tick later.
	survivorTries = 4
	survivorEvery = 100 * time.Millisecond
	eagerEvery    = 25 * time.Millisecond
	campaignStep  = 300 * time.Millisecond
)

// Prefer is called when the group starts on its preferred leader, which then campaigns soon. This does not disrupt an existing leader,
// because replicas that have made it a promise reject the pre-vote. fresh means that the group is new.
func (g *Group) Prefer(now time.Duration, fresh bool) {
	if fresh {
		g.campaignSoon(now, eagerTries, eagerEvery)
	} else {
		g.campaignSoon(now, survivorTries, survivorEvery)
	}
}

// campaignSoon lets this replica ask for votes at a time, and a number of times, until there is a leader.
func (g *Group) campaignSoon(at time.Duration, tries int, every time.Duration) {
	g.tryAt, g.tryEvery = at, every
	if !g.queued {
		g.queued = true
		g.table.candidates = append(g.table.candidates, g)
	}
	g.tries = tries
}

// Elected says that the group has a leader: this replica need not ask for votes.
func (g *Group) Elected() {
	g.tries = 0
	g.lostLeader = 0
	g.opened = false
	g.deferred = false
	g.claimsSlot = false
	if !g.slot.held || g.slot.elected {
		return
	}
	g.slot.elected = true
	if t := g.table; t.Backlogged() {
		t.refillDue = true
		t.pace.elected()
	}
}

// CampaignEvery is how often Campaign is to be called, 0 = not at all.
func (t *Table) CampaignEvery() time.Duration {
	if len(t.candidates) == 0 {
		return 0
	}
	return eagerEvery
}

// Campaign lets those ask for votes whose time it is and for which nothing has just arrived; it reports whether any did.
func (t *Table) Campaign(now time.Duration) bool {
	did := false
	t.candidates = slices.DeleteFunc(t.candidates, func(g *Group) bool {
		st := g.replica.State()
		switch {
		case st.Pending:
			return false // what has just arrived is looked at first: its leader is gone, or there is one
		case !st.Active || st.Leader != 0 || g.tries == 0:
			g.tries, g.queued = 0, false
			return true
		case now < g.tryAt || !st.Eligible || g.Bound(now):
			return false
		case g.AwaitSlot(now):
			g.queued = false
			return true
		}
		g.tryAt = now + g.tryEvery
		g.tries--
		did = g.replica.Campaign() || did
		return false
	})
	return did
}

// leaderLost acts on the end of the group's leader, or of its node's silence: this replica is free to follow another.
func (g *Group) leaderLost(now time.Duration, leader *node) {
	if !g.replica.State().Active {
		return
	}
	g.lostLeader = leader.id
	if g.asleep {
		g.endSleep()
		g.deferred = true
		g.wakeInTurn(now, g.electionBacklog(now))
	} else if !g.deferred {
		g.campaignInOrder(now)
	}
	g.replica.Unfollow()
}

// campaignInOrder lets this replica ask for votes after the survivors of higher rank.
func (g *Group) campaignInOrder(now time.Duration) {
	if turn := g.turn(g.lostLeader); turn >= 0 {
		g.campaignSoon(now+time.Duration(turn)*campaignStep, survivorTries, survivorEvery)
	}
}

// turn returns this node's position in the order in which the live voters, except the failed one, campaign, or -1 if it is not a voter.
func (g *Group) turn(gone uint64) int {
	self := g.table.cfg.Node
	if !slices.Contains(g.voters, self) {
		return -1
	}
	own, turn := g.id.Rank(self), 0
	for _, v := range g.voters {
		if v != self && v != gone && g.Up(v) && g.id.Rank(v) > own {
			turn++
		}
	}
	return turn
}

// SplitVote is called when this replica and a rival are candidates in the same term. The one of higher rank soon campaigns again, unless
// there is a leader by then; the result is whether that is this one. The other keeps raft's long random timeout, because two fixed delays
// could split every further vote on a slow link.
func (g *Group) SplitVote(now time.Duration, rival uint64) bool {
	retries := g.id.Rank(g.table.cfg.Node) > g.id.Rank(rival)
	if retries {
		g.campaignSoon(now+campaignStep, survivorTries, survivorEvery)
	}
	return retries
}

// LeaderSilent reports whether the leader's node has been silent lately, but not for an election timeout yet. Raft's election
// clock stands meanwhile, since it would ask for votes by itself: if the silence goes on, all groups of the node are dealt with at
// once, one survivor each.
func (g *Group) LeaderSilent() bool {
	in := g.fromLeader()
	return in != nil && in.ever && !in.down && in.silent >= 2
}

// fromLeader is what comes from the leader's shard, nil when there is no other leader or its node was never heard of.
func (g *Group) fromLeader() *incoming {
	leader := g.replica.State().Leader
	if leader == 0 || leader == g.table.cfg.Node {
		return nil
	}
	n := g.table.node(leader)
	if n.shards == 0 {
		return nil
	}
	return n.fromShardOf(g.id)
}

// Candidate is called when another replica requests a vote, or with pre a pre-vote. The candidate considers the leader failed. If this
// replica has not heard from the leader either for the duration of its promise, it need not wait for its own next tick. A candidate that
// can win is given time. One that lacks entries which this replica has cannot win, so this replica campaigns instead.
func (g *Group) Candidate(now time.Duration, pre, canWin bool) {
	st := g.replica.State()
	if st.Leader != 0 && g.table.cfg.Links != nil {
		if in := g.fromLeader(); in == nil || in.silent < g.table.cfg.ElectionTicks/2 {
			return
		}
		g.replica.Unfollow()
	}
	if pre && !canWin {
		g.NoteRequest(now) // the candidate's slot, whatever its priority, waits for this replica
	}
	switch {
	case canWin:
		g.tryAt = max(g.tryAt, now+campaignStep)
	case pre && g.tries == 0 && st.Eligible && !g.Bound(now):
		g.campaignSoon(now, 2, survivorEvery)
	}
}
