package coordinator

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/txn"
)

func (r *rig) checkConnection(who Caller, p txn.Producer, c Connection, ends bool) (err error) {
	r.do(func(l *Leader) { err = l.CheckConnection(who, "t", p, c, ends) })
	return err
}

func TestOlderConnectionsAreFenced(t *testing.T) {
	r := newRig(t)
	var connections Connections
	old, retry, newest := connections.Accept(r.now), connections.Accept(r.now), connections.Accept(r.now-time.Second)
	r.want(r.checkConnection(alice, producer(1, 0), newest, true), nil) // an unknown id
	p, _ := r.begin()
	r.want(r.checkConnection(alice, p, old, false), nil)
	r.want(r.checkConnection(alice, p, retry, true), nil)
	r.want(r.checkConnection(alice, p, old, true), ErrStaleConnection)
	r.want(r.checkConnection(alice, p, old, false), ErrStaleConnection)

	r.want(r.checkConnection(bob, p, newest, true), nil)
	r.want(r.checkConnection(alice, producer(1, 9), newest, true), nil)
	r.want(r.checkConnection(alice, p, retry, true), nil) // neither has moved the mark

	init := r.startInit(p)
	r.settle()
	r.deliverMarkers()
	p = must(r, init)
	r.want(r.checkConnection(alice, p, old, false), nil)
	r.want(r.checkConnection(alice, p, newest, false), nil)
	r.want(r.checkConnection(alice, must(r, r.startInit(txn.NoProducer)), old, false), nil)
}

func TestInheritedTransactionIsNotEndedFromBeforeTheTerm(t *testing.T) {
	r := newRig(t)
	var connections Connections
	old := connections.Accept(r.now)
	p, _ := r.begin()
	r.want(r.checkConnection(alice, p, old, false), nil)
	reelect := func() {
		r.now += time.Second
		r.want(r.leader.Lead(1, false), nil)
		r.want(r.leader.Lead(3, true), nil)
	}
	reelect()
	r.want(r.checkConnection(alice, p, old, true), ErrStaleConnection)
	r.want(r.checkConnection(alice, p, old, true), ErrStaleConnection)
	r.want(r.checkConnection(alice, p, connections.Accept(r.now), true), nil)

	reelect()
	r.want(r.checkConnection(alice, p, old, false), nil)
	r.want(r.checkConnection(alice, p, old, true), nil)

	must(r, r.startEnd(p, commitV1))
	reelect()
	r.want(r.checkConnection(alice, p, old, true), nil) // it can only repeat the decision
}
