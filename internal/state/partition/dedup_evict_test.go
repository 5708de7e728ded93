package partition

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// newEvictRig has a table of 8 rows. Clients up to loggedIn have a session.
func newEvictRig(t *testing.T, loggedIn uint64) *rig {
	return newRig(t, Config{Clients: 8, HasSession: func(c wire.U128) bool { return c.Lo <= loggedIn }})
}

func TestShortLivedProducersDoNotFillDedupTable(t *testing.T) {
	t.Parallel()
	r := newEvictRig(t, 1)
	r.send(client(1), 1, 1)
	for n := uint64(2); n <= 100; n++ {
		if s := r.send(client(n), 1, 1); s.Err != nil {
			t.Fatalf("producer %d: %v", n, s.Err)
		}
		r.clock.Advance(500 * time.Millisecond)
		r.tick()
		if s := r.send(client(max(5, n)-3), 1, 1); !s.Duplicate {
			t.Fatalf("after producer %d: the retry of a recent one was appended again", n)
		}
	}
	if s := r.send(client(1), 1, 1); !s.Duplicate {
		t.Error("the client that is still logged in was forgotten")
	}
}

// A client whose connection broke is not evicted by long-lived ones while it may still retry.
func TestDisconnectedProducerHasTimeToRetry(t *testing.T) {
	t.Parallel()
	r := newEvictRig(t, 7)
	for n := uint64(1); n <= 8; n++ {
		r.send(client(n), 1, 1)
	}
	r.clock.Advance(59 * time.Second)
	if n := r.tick(); n != 0 || !r.send(client(8), 1, 1).Duplicate {
		t.Fatalf("forgotten within a minute, by %d records", n)
	}
	r.clock.Advance(time.Second)
	r.tick()
	if s := r.send(client(9), 1, 1); s.Err != nil || r.p.dedup.kept != 8 {
		t.Errorf("a new client after a minute: %v, %d rows", s.Err, r.p.dedup.kept)
	}
}

func TestUncrowdedDedupTableKeepsLoggedOutClients(t *testing.T) {
	t.Parallel()
	r := newEvictRig(t, 0)
	for n := uint64(1); n <= 5; n++ {
		r.send(client(n), 1, 1)
	}
	r.clock.Advance(DefaultForgetAfter - time.Second)
	if r.tick(); r.p.dedup.kept != 5 {
		t.Errorf("%d of 5 rows are left", r.p.dedup.kept)
	}
}

// A network failure ends all sessions at once. As long as no new client needs a row, every one of them may still retry.
func TestMassDisconnectDoesNotDuplicateRetries(t *testing.T) {
	t.Parallel()
	connected := true
	r := newRig(t, Config{Clients: 100, HasSession: func(wire.U128) bool { return connected }})
	for n := uint64(1); n <= 80; n++ {
		r.send(client(n), 1, 1)
	}
	r.tick()
	connected = false
	for n := uint64(81); n <= 85; n++ { // a few newcomers, which fit
		r.send(client(n), 1, 1)
		r.clock.Advance(time.Second)
		r.tick()
	}
	for n := uint64(1); n <= 80; n++ {
		if !r.send(client(n), 1, 1).Duplicate {
			t.Fatalf("the retry of producer %d was appended again", n)
		}
	}
}

// idleFor ticks once a minute.
func (r *rig) idleFor(d time.Duration) {
	for range d / time.Minute {
		r.clock.Advance(time.Minute)
		r.tick()
	}
}

func TestClientIsRememberedUntilItsSessionEnds(t *testing.T) {
	t.Parallel()
	for name, clients := range map[string]uint64{"uncrowded": 2, "full": 8} {
		connected := true
		r := newRig(t, Config{Clients: 8, HasSession: func(wire.U128) bool { return connected }})
		for n := range clients {
			r.send(client(1+n), 1, 1)
		}
		r.idleFor(time.Hour)
		for n := range clients {
			if !r.send(client(1+n), 1, 1).Duplicate {
				t.Errorf("%s: the late retry of client %d was appended again", name, 1+n)
			}
		}
		connected = false
		if r.idleFor(time.Minute); len(r.p.dedup.rows) != 0 || r.p.dedup.retained != 0 {
			t.Errorf("%s: %d rows are left, %d retained", name, len(r.p.dedup.rows), r.p.dedup.retained)
		}
	}
}

// Idle sessions neither lock out new clients nor shorten the time in which a disconnected client can retry.
func TestIdleSessionsDoNotCrowdDedupTable(t *testing.T) {
	t.Parallel()
	const idle = 24
	r := newEvictRig(t, idle)
	for n := uint64(1); n <= idle; n++ {
		if s := r.send(client(n), 1, 1); s.Err != nil {
			t.Fatalf("client %d: %v", n, s.Err)
		}
		if n%8 == 0 {
			r.idleFor(DefaultForgetAfter + time.Minute)
		}
	}
	disconnected := client(idle + 1)
	r.send(disconnected, 1, 1)
	if r.idleFor(DefaultForgetAfter - time.Minute); !r.send(disconnected, 1, 1).Duplicate {
		t.Error("a disconnected client was evicted early")
	}
	for n := uint64(1); n <= idle; n++ {
		if !r.send(client(n), 1, 1).Duplicate || r.send(client(n), 2, 1).Err != nil {
			t.Fatalf("client %d was forgotten or refused", n)
		}
	}
	if got := StatusOf(r.send(client(idle+2), 1, 1).Err); got != wire.ErrTransientNotAccepted {
		t.Errorf("a table full of active clients answers a new one with %d, want 58", got)
	}
}
