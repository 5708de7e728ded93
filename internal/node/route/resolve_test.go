package route

import (
	"context"
	"testing"

	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
)

// fakeGroup is a group as node 1 sees it.
type fakeGroup struct {
	leadership store.Leadership
	sole       bool
}

func (g *fakeGroup) Sole() bool                   { return g.sole }
func (g *fakeGroup) Leadership() store.Leadership { return g.leadership }

func hint(leader, term uint64) cluster.Hint { return cluster.Hint{Leader: leader, Term: term} }

func ledBy(node, term uint64) fakeGroup {
	return fakeGroup{leadership: store.Leadership{Hint: hint(node, term), Elected: node == 1, Ready: node == 1}}
}

// fakePeers is node 1, whose link to node 4 is down and to which node 5 is silent.
// Calls get the scripted results in order; after the last they get no reply.
type fakePeers struct {
	cluster.Peers
	health.Signals

	script []result
	called []uint64
	run    uint64 // of every node
}

type result struct {
	reply *cluster.Reply
	err   error
}

func (*fakePeers) Self() uint64        { return 1 }
func (*fakePeers) Up(node uint64) bool { return node != 4 }

func (*fakePeers) Standing(r cluster.MetadataReplica) cluster.Standing {
	return cluster.Standalone("n").Standing(r)
}

func (p *fakePeers) Node(id uint64) health.Node      { return health.NodeOf(p, id) }
func (*fakePeers) Condition(uint64) health.Condition { return 0 }

func (*fakePeers) Alive(node uint64) bool { return node != 5 }
func (p *fakePeers) Run(uint64) uint64    { return p.run }

func (p *fakePeers) Call(to uint64, _ *cluster.Request, done func(*cluster.Reply, error)) {
	if p.called = append(p.called, to); len(p.called) <= len(p.script) {
		done(p.script[len(p.called)-1].reply, p.script[len(p.called)-1].err)
	}
}

func (p *fakePeers) Ask(_ context.Context, to uint64, req *cluster.Request) (reply *cluster.Reply, err error) {
	p.Call(to, req, func(r *cluster.Reply, e error) { reply, err = r, e })
	return reply, err
}

func TestResolve(t *testing.T) {
	r := New(Config{Peers: new(fakePeers)})
	defer r.Close()
	elected := ledBy(1, 5)
	elected.leadership.Ready = false
	local, wait := Destination{Local, 1}, Destination{Kind: Wait}
	for name, tt := range map[string]struct {
		group fakeGroup
		need  Need
		hint  cluster.Hint
		want  Destination
	}{
		"leads":                   {ledBy(1, 5), ReadyLeader, hint(0, 0), local},
		"just elected, write":     {elected, Leader, hint(0, 0), local},
		"just elected, read":      {elected, ReadyLeader, hint(0, 0), wait},
		"follows":                 {ledBy(2, 5), Leader, hint(0, 0), Destination{Remote, 2}},
		"any voter":               {ledBy(2, 5), AnyVoter, hint(0, 0), local},
		"no leader":               {ledBy(0, 5), Leader, hint(0, 0), wait},
		"link down":               {ledBy(4, 5), Leader, hint(0, 0), wait},
		"newer hint":              {ledBy(2, 5), Leader, hint(3, 6), Destination{Remote, 3}},
		"older hint":              {ledBy(2, 5), Leader, hint(3, 4), Destination{Remote, 2}},
		"hint during an election": {ledBy(0, 5), Leader, hint(3, 5), Destination{Remote, 3}},
		"hint names this node":    {ledBy(2, 5), Leader, hint(1, 6), wait},
		"sole replica":            {fakeGroup{sole: true}, ReadyLeader, hint(0, 0), local},
	} {
		if got := r.Resolve(&tt.group, tt.need, &Cursor{Hint: tt.hint}); got != tt.want {
			t.Errorf("%s: %+v, want %+v", name, got, tt.want)
		}
	}
}
