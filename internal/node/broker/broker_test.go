package broker

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestOnlyMembersAreEvictedForSilence(t *testing.T) {
	r := newRig(t)
	p := r.connect()
	defer p.conn.Close()
	p.login()
	if len(r.machine.Memberships(p.client)) > 0 {
		t.Fatal("a member of no group would be evicted")
	}
}

// A client evicted for silence is told so, and its session is over.
func TestEvictSilent(t *testing.T) {
	r := newRig(t)
	p := r.connect()
	defer p.conn.Close()
	p.login()
	var told wire.EvictionReason
	p.conn.peer.Evicted = func(client wire.U128, reason wire.EvictionReason) {
		if client == p.client {
			told = reason
		}
	}
	p.conn.evictMember(p.conn.bound.Load())
	if told != wire.EvictStaleClient || p.conn.Bound() {
		t.Fatalf("told %v, bound %v", told, p.conn.Bound())
	}
	if _, err := p.do(&wire.GetStreams{}); err != wire.ErrUnauthenticated {
		t.Fatal(err)
	}
}
