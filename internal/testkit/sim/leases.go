package sim

import (
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/lease"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

const (
	// leaseEvery is the share of the seeds that have leased sessions: those that are multiples of it.
	leaseEvery = 8
	// leaseLength is the length of a lease, which nodes count in ticks.
	leaseLength = lease.Ticks * tick
)

// leases is the workload of leased sessions: their clients, the nodes' part as the broker plays it, and what the checker knows.
type leases struct {
	c       *cluster
	holders []*holder
	renewed map[renewal]time.Duration // when a report reached a leader
	elected map[uint64]time.Duration  // by term: the leader's first tick
	expired map[uint64]bool           // by session: a leader has proposed its expiry
}

type renewal struct{ term, session uint64 }

// leaseNode is the lease state of one process.
type leaseNode struct {
	run      int
	reporter lease.Reporter
	table    lease.Table
}

func (c *cluster) addLeases() {
	l := &leases{c: c, renewed: map[renewal]time.Duration{}, elected: map[uint64]time.Duration{}, expired: map[uint64]bool{}}
	c.leases = l
	for _, n := range c.nodes {
		c.w.after(c.w.between(0, tick), func() { c.w.every(tick, func() { l.tick(n) }) })
	}
	for i := range 3 {
		h := &holder{session: session{caller: c.caller(wire.U128{Lo: uint64(i), Hi: 1 << 43}), user: metadata.RootUser}}
		l.holders = append(l.holders, h)
		h.login()
	}
}

// leaseState is lost with the process.
func (n *node) leaseState() *leaseNode {
	if n.leases.run != n.run {
		n.leases = leaseNode{run: n.run}
	}
	return &n.leases
}

func (l *leases) tick(n *node) {
	if !n.up() || n.paused {
		return
	}
	for _, report := range n.leaseState().reporter.Take() {
		if !l.deliver(n, report) {
			n.leaseState().reporter.Heard(report...)
		}
	}
	st := n.metaRaft.Status()
	if st.Role != replica.Leader || !st.Ready {
		return
	}
	if _, seen := l.elected[st.Term]; !seen {
		l.elected[st.Term] = n.w.now
	}
	for _, expiry := range n.leaseState().table.Tick(st.Term, n.meta.Leases()) {
		l.checkExpiry(n, &expiry)
		n.proposeOwn(metadata.OpExpireSessions, expiry.Append(nil))
	}
}

// proposeOwn submits a command of the server itself. The next tick repeats one that is lost.
func (n *node) proposeOwn(op wire.Operation, body []byte) {
	_ = n.metaRaft.TrySubmit(&metadata.Command{Operation: op, Body: body, Node: uint8(n.id - 1), Now: n.clock.Now()})
	n.stir()
}

// deliver hands a report to the node that the sender takes for the leader, if that can be reached and agrees.
func (l *leases) deliver(from *node, report lease.Report) bool {
	id := from.metaRaft.Status().Leader
	if id == 0 {
		return false
	}
	to := l.c.nodes[id-1]
	if p := l.c.pipes[[2]uint64{from.id, id}]; !to.up() || to.paused || to != from && (!p.open || p.cut) {
		return false
	}
	st := to.metaRaft.Status()
	if st.Role != replica.Leader {
		return false
	}
	to.leaseState().table.Renew(report)
	for _, session := range report {
		l.renewed[renewal{st.Term, session}] = from.w.now
	}
	return true
}

// checkExpiry verifies that the leader has led, and has not been told of the sessions, for a whole lease.
func (l *leases) checkExpiry(n *node, expiry *metadata.ExpireSessions) {
	for _, s := range expiry.Sessions {
		if !l.expired[s.Session] {
			n.say("expires session %d", s.Session)
		}
		l.expired[s.Session] = true
		if silent := n.w.now - max(l.elected[expiry.Term], l.renewed[renewal{expiry.Term, s.Session}]); silent < leaseLength {
			n.w.fail("%v expires session %d after %v of silence, and a lease is %v", n, s.Session, silent, leaseLength)
		}
	}
}

// unexpired names a leased session, or a membership of one, that is left although its client has stopped.
func (l *leases) unexpired() string {
	if l == nil {
		return ""
	}
	for _, n := range l.c.nodes {
		for _, h := range l.holders {
			if !n.up() {
				continue
			}
			if _, alive := n.meta.Session(h.id); alive || len(n.meta.Memberships(h.id)) > 0 {
				return fmt.Sprintf("%v has session %d or its memberships", n, h.number)
			}
		}
	}
	return ""
}

// holder is a client with a leased session. It pings any node, joins groups, repeats its login, and falls silent now and then.
type holder struct{ session }

func (h *holder) rest() {
	w := h.c.w
	pause := w.between(0, leaseLength/4)
	if w.chance(25) {
		pause = w.between(leaseLength/2, 2*leaseLength)
	}
	w.after(pause, h.work)
}

func (h *holder) work() {
	switch w := h.c.w; {
	case h.c.calm:
	case w.chance(20):
		h.login()
	case w.chance(20) && len(h.c.admins[0].topics) > 0:
		a := h.c.admins[0]
		h.do(&wire.JoinConsumerGroup{Stream: wire.Name(a.stream), Topic: wire.Name(a.topics[0].name), Group: wire.Name(groupName)},
			func(answer) { h.rest() })
	default:
		h.ping()
	}
}

// login must keep the session unless a leader has expired it.
func (h *holder) login() {
	h.commit(func(k *conn) *metadata.Command {
		cat := k.n.meta.Catalog()
		if !cat.InService() {
			return nil
		}
		revision := cat.UserByID(h.user).Revision
		body := metadata.NewLease(metadata.BindSecret{byte(h.id.Lo)}, "", revision)
		return &metadata.Command{Operation: wire.OpRegister, User: h.user, Secret: metadata.Secret{Revision: revision}, Body: body.Append(nil)}
	}, func(a answer) {
		if a.result.Err != nil || h.number != 0 && a.result.Session != h.number && !h.c.leases.expired[h.number] {
			h.c.w.fail("a repeated login turns session %d into %d: %v", h.number, a.result.Session, a.result.Err)
		}
		h.number = a.result.Session
		h.rest()
	})
}

// ping binds a link to any node, which must know the session unless it lags or a leader has expired it.
func (h *holder) ping() {
	k := h.conn(1 + h.c.w.rng.Uint64N(uint64(len(h.c.nodes))))
	if k == nil {
		h.rest()
		return
	}
	number := h.number
	k.call(func(answered func(answer)) {
		switch s, alive := k.n.meta.Session(h.id); {
		case k.n.meta.Applied() < number:
			answered(answer{code: wire.ErrTransientNotAccepted})
		case alive && s.ID == number:
			k.n.leaseState().reporter.Heard(number)
			answered(answer{})
		case h.c.leases.expired[number]:
			answered(answer{code: wire.ErrUnauthenticated})
		default:
			k.w.fail("%v has lost session %d, which no leader has expired", k.n, number)
		}
	}, func(a answer) {
		if a.code == wire.ErrUnauthenticated && !h.c.calm {
			h.login()
			return
		}
		h.rest()
	})
}
