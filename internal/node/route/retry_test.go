package route

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/replica/transport"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func TestRetry(t *testing.T) {
	const limit, pause = 3 * time.Second, store.RetryInterval
	ok, lost := result{reply: &cluster.Reply{}}, result{err: transport.ErrLinkLost}
	refer := func(leader, term uint64) result { return result{reply: cluster.Refusal(hint(leader, term))} }
	for name, tt := range map[string]struct {
		group      fakeGroup
		script     []result
		effect     command.Effect
		patient    bool
		rejections int        // of local attempts
		later      *fakeGroup // the group after 15 ms
		want       wire.ErrorCode
		called     []uint64
		took       time.Duration // in virtual time
	}{
		"local":              {group: ledBy(1, 5)},
		"local retry":        {group: ledBy(1, 5), rejections: 2, took: 2 * pause},
		"sole replica":       {group: fakeGroup{sole: true}, rejections: 1, want: 58},
		"patient":            {group: fakeGroup{sole: true}, patient: true, rejections: 2, took: 2 * pause},
		"remote":             {group: ledBy(2, 5), script: []result{ok}, called: []uint64{2}},
		"hint needs no wait": {group: ledBy(2, 5), script: []result{refer(3, 6), ok}, called: []uint64{2, 3}},
		"repeated hint":      {group: ledBy(2, 5), script: []result{refer(3, 4), refer(3, 4), ok}, called: []uint64{2, 2, 2}, took: pause},
		"not sent":           {group: ledBy(2, 5), script: []result{{err: transport.ErrNotSent}, ok}, called: []uint64{2, 2}, took: pause},
		"unknown outcome":    {group: ledBy(2, 5), script: []result{lost}, want: 57, called: []uint64{2}},
		"idempotent":         {group: ledBy(2, 5), script: []result{lost, ok}, effect: command.Idempotent, called: []uint64{2, 2}, took: pause},
		"deduplicated":       {group: ledBy(2, 5), script: []result{lost}, effect: command.Deduplicated, want: 57, called: []uint64{2}},
		"idempotent, late":   {group: ledBy(2, 5), effect: command.Idempotent, want: 57, called: []uint64{2}, took: limit + CallGrace},
		"read, late":         {group: ledBy(2, 5), effect: command.Read, want: 58, called: []uint64{2}, took: limit + CallGrace},
		"fatal status":       {group: ledBy(2, 5), script: []result{{reply: &cluster.Reply{Status: 4010}}}, want: 4010, called: []uint64{2}},
		"no leader":          {group: ledBy(0, 5), want: 58, took: limit},
		"leader elected":     {group: ledBy(0, 5), later: new(ledBy(3, 6)), script: []result{ok}, called: []uint64{3}, took: 2 * pause},
		"no reply":           {group: ledBy(2, 5), want: 57, called: []uint64{2}, took: limit + CallGrace},
		"leader replaced":    {group: ledBy(2, 5), later: new(ledBy(3, 6)), want: 57, called: []uint64{2}, took: movedGrace},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				peers := &fakePeers{script: tt.script}
				r := New(Config{Peers: peers})
				r.metadata = func() (none cluster.MetadataReplica) { return none }
				defer r.Close()
				ctx, cancel := context.WithTimeout(t.Context(), limit+time.Millisecond)
				defer cancel()
				began := time.Now()
				c := call{group: &changingGroup{tt.group, tt.later, began.Add(15 * time.Millisecond)}, need: Leader, request: &cluster.Request{}}
				c.patient, c.effect = tt.patient, tt.effect
				c.serve = func() wire.ErrorCode {
					if tt.rejections--; tt.rejections >= 0 {
						return wire.ErrTransientNotAccepted
					}
					return 0
				}
				_, code := r.retry(ctx, c)
				if took := time.Since(began).Truncate(pause); code != tt.want || !slices.Equal(peers.called, tt.called) || took != tt.took {
					t.Errorf("status %d after %v and calls to %v; want %d, %v, %v", code, took, peers.called, tt.want, tt.took, tt.called)
				}
			})
		})
	}
}

// changingGroup turns into later, if that is set, at a given time.
type changingGroup struct {
	fakeGroup

	later *fakeGroup
	at    time.Time
}

func (g *changingGroup) now() *fakeGroup {
	if g.later != nil && time.Now().After(g.at) {
		return g.later
	}
	return &g.fakeGroup
}

func (g *changingGroup) Leadership() store.Leadership { return g.now().leadership }

func TestServeIsBounded(t *testing.T) {
	r := New(Config{Memory: memory.New(memory.Unlimited, 1, 0)})
	defer r.Close()
	r.serving.Store(maxServed)
	replies := make(chan *cluster.Reply, 1)
	r.Serve(2, &cluster.Request{Operation: wire.OpSendMessages}, func(reply *cluster.Reply) { replies <- reply })
	if reply := <-replies; reply != nil || r.Counters.Overloaded.Load() != 1 {
		t.Errorf("reply %+v, %d rejections counted", reply, r.Counters.Overloaded.Load())
	}
}
