package route

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// absentGroup is group 7, of which node 1 has no running replica.
type absentGroup struct {
	fakeGroup

	members   []uint8
	starting  bool
	deletedAt time.Time
}

func (*absentGroup) GroupID() group.ID { return 7 }

func (g *absentGroup) replica() *store.Replica {
	if g.starting {
		return new(store.Replica)
	}
	return nil
}

func (g *absentGroup) placement() (metadata.Partition, bool) {
	return metadata.Partition{Members: g.members, Preferred: 2}, g.deletedAt.IsZero() || time.Now().Before(g.deletedAt)
}

func routerWith(t *testing.T, peers *fakePeers) *Router {
	r := New(Config{Peers: peers})
	r.metadata = func() (none cluster.MetadataReplica) { return none }
	t.Cleanup(r.Close)
	return r
}

func TestResolveWithoutReplica(t *testing.T) {
	wait, on := Destination{Kind: Wait}, func(members ...uint8) absentGroup { return absentGroup{members: members} }
	for name, tt := range map[string]struct {
		group  absentGroup
		entry  cluster.Hint
		cursor Cursor
		want   Destination
	}{
		"directory":                 {on(1, 2), hint(2, 5), Cursor{}, Destination{Remote, 2}},
		"newer hint":                {on(1, 2), hint(2, 5), Cursor{Hint: hint(3, 6)}, Destination{Remote, 3}},
		"older hint":                {on(1, 2), hint(2, 5), Cursor{Hint: hint(3, 4)}, Destination{Remote, 2}},
		"preferred node first":      {on(1, 2), hint(0, 0), Cursor{}, Destination{Remote, 3}},
		"next after a refusal":      {on(1, 2), hint(0, 0), Cursor{refusals: 1}, Destination{Remote, 2}},
		"silent leader":             {on(1, 4), hint(5, 5), Cursor{}, Destination{Remote, 2}},
		"nobody reachable":          {on(0, 3, 4), hint(4, 5), Cursor{}, wait},
		"local replica that starts": {absentGroup{starting: true}, hint(2, 5), Cursor{}, wait},
		"deleted":                   {absentGroup{deletedAt: time.Unix(1, 0)}, hint(2, 5), Cursor{}, Destination{Kind: Gone}},
	} {
		r := routerWith(t, new(fakePeers))
		r.directory.learn(7, tt.entry)
		if got := r.Resolve(&tt.group, AnyVoter, &tt.cursor); got != tt.want {
			t.Errorf("%s: %+v, want %+v", name, got, tt.want)
		}
	}
}

func TestRetryWithoutReplica(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		peers := &fakePeers{script: []result{{reply: cluster.Refusal(hint(2, 5))}, {reply: &cluster.Reply{}}, {reply: &cluster.Reply{}}}}
		r := routerWith(t, peers)
		for range 2 {
			if _, code := r.retry(t.Context(), call{group: &absentGroup{members: []uint8{1, 2}}, request: &cluster.Request{}}); code != 0 {
				t.Fatal(code)
			}
		}
		if want := []uint64{3, 2, 2}; !slices.Equal(peers.called, want) {
			t.Errorf("calls to %v, want %v: the directory keeps a hint", peers.called, want)
		}
		deleted := &absentGroup{members: []uint8{3}, deletedAt: time.Now().Add(time.Second)}
		gone := call{group: deleted, request: new(cluster.Request)}
		if _, code := routerWith(t, peers).retry(t.Context(), gone); code != wire.ErrResourceNotFound {
			t.Errorf("deleted during the wait: status %d", code)
		}
	})
}

func TestDirectoryAppliesAnnouncements(t *testing.T) {
	type terms = map[group.ID]uint64
	for name, tt := range map[string]struct {
		old  cluster.Hint
		says announcement // node 2
		want cluster.Hint
	}{
		"new":                         {hint(0, 0), announcement{terms: terms{7: 5}}, hint(2, 5)},
		"higher term":                 {hint(3, 4), announcement{terms: terms{7: 5}}, hint(2, 5)},
		"lower term":                  {hint(3, 6), announcement{terms: terms{7: 5}}, hint(3, 6)},
		"lower term, silent leader":   {hint(5, 6), announcement{terms: terms{7: 5}}, hint(2, 5)},
		"resigns":                     {hint(2, 5), announcement{terms: terms{7: 0}}, hint(0, 5)},
		"resigns after its successor": {hint(3, 6), announcement{terms: terms{7: 0}}, hint(3, 6)},
		"restarted":                   {hint(2, 5), announcement{complete: true, first: true}, hint(0, 5)},
		"another node restarted":      {hint(3, 5), announcement{complete: true}, hint(3, 5)},
	} {
		r := routerWith(t, new(fakePeers))
		r.directory.learn(7, tt.old)
		changed := r.directory.changed
		if reply := r.serveLeaders(2, &cluster.Request{Body: tt.says.encode()}); reply.Status != 0 || r.directory.get(7) != tt.want {
			t.Errorf("%s: %+v (status %d), want %+v", name, r.directory.get(7), reply.Status, tt.want)
		}
		if signaled := changed != r.directory.changed; signaled != (tt.want != tt.old) || r.announcer.asked[2] != tt.says.first {
			t.Errorf("%s: waiters woken: %v; complete announcement asked for: %v", name, signaled, r.announcer.asked[2])
		}
	}
	if reply := routerWith(t, nil).serveLeaders(2, &cluster.Request{Body: make([]byte, 16)}); reply.Status != wire.ErrInvalidCommand {
		t.Errorf("truncated announcement: status %d", reply.Status)
	}
	if got, want := changedTerms(terms{1: 1, 2: 1, 3: 1}, terms{1: 1, 2: 2, 4: 1}), (terms{2: 2, 3: 0, 4: 1}); !maps.Equal(got, want) {
		t.Errorf("changes %v, want %v", got, want)
	}
}

func TestLateHintDoesNotRestoreALeaderThatHasResigned(t *testing.T) {
	r := routerWith(t, new(fakePeers))
	announce := func(node, term uint64) {
		a := announcement{terms: map[group.ID]uint64{7: term}}
		r.serveLeaders(node, &cluster.Request{Body: a.encode()})
	}
	announce(2, 5)
	announce(2, 0)
	r.directory.learn(7, hint(2, 5))
	if r.directory.get(7).Leader != 0 {
		t.Errorf("after the hint: %+v", r.directory.get(7))
	}
	announce(3, 4) // as after a recovery
	if r.directory.get(7) != hint(3, 4) {
		t.Errorf("after an election: %+v", r.directory.get(7))
	}
}

// The node may have lost its disk, and Kafka's metadata lists a leader as in sync.
func TestRestartedNodeLeadsNothingUntilItSaysSo(t *testing.T) {
	peers, g := &fakePeers{run: 1}, new(absentGroup)
	r := routerWith(t, peers)
	announce := func(term uint64) {
		a := announcement{complete: true, terms: map[group.ID]uint64{7: term}}
		r.serveLeaders(2, &cluster.Request{Body: a.encode()})
	}
	if announce(5); r.leaderOf(g) != hint(2, 5) {
		t.Errorf("before the restart: %+v", r.leaderOf(g))
	}
	if peers.run++; r.leaderOf(g) != hint(0, 5) {
		t.Errorf("after the restart: %+v", r.leaderOf(g))
	}
	if announce(6); r.leaderOf(g) != hint(2, 6) {
		t.Errorf("after its announcement: %+v", r.leaderOf(g))
	}
}
