package partition

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/wire"
)

// steppedForward is a clock that has stepped forward by a year.
type steppedForward struct{ clock.Clock }

func (c steppedForward) Cutoff(age uint64) uint64 {
	return c.Clock.Cutoff(age + uint64(year.Microseconds()))
}

func TestFullDedupTableForgetsIdleClientsWhileExpiryIsHeldBack(t *testing.T) {
	for name, wrap := range map[string]func(clock.Clock) clock.Clock{
		"step forward": func(c clock.Clock) clock.Clock { return steppedForward{c} },
		"outvoted":     func(c clock.Clock) clock.Clock { return distrusted{c} },
	} {
		r := newRig(t, Config{Clients: 4, HasSession: func(wire.U128) bool { return true }})
		r.p.cfg.Clock = wrap(r.clock)
		send := func(client uint64) *Send { return r.send(identity{wire.U128{Lo: client}, 1}, 1, 1) }
		wait := func(d time.Duration) {
			for range d / time.Minute {
				r.clock.Advance(time.Minute)
				r.tick()
			}
		}
		wait(DefaultForgetAfter - 5*time.Minute)
		for client := range uint64(4) {
			send(1 + client)
			wait(time.Minute)
		}
		if wait(5 * time.Minute); send(5).Err == nil || !send(1).Duplicate {
			t.Errorf("%s: a client was forgotten early", name)
		}
		if wait(DefaultForgetAfter); send(5).Err != nil {
			t.Errorf("%s: a new client is refused although the others are idle", name)
		}
	}
}

// Entry time may come from a clock that was ahead, so only the primary's own clock tells how long a client has been idle.
func TestIdleClientsAreMeasuredByTheClockAndNotByEntryTime(t *testing.T) {
	r := newRig(t, Config{Clients: 2, HasSession: func(wire.U128) bool { return true }})
	send := func(client, request uint64) *Send { return r.send(identity{wire.U128{Lo: client}, 1}, request, 1) }
	send(1, 1)
	r.clock.Advance(DefaultForgetAfter)
	send(2, 1)
	r.clock.Jump(-time.Second)
	if got := StatusOf(send(3, 1).Err); got != 58 {
		t.Errorf("a full table answers a new client with %d before a row has expired, want 58", got)
	}
	r.clock.Advance(time.Second)
	if err := send(3, 1).Err; err != nil {
		t.Errorf("a new client is refused although a row has expired: %v", err)
	}
}
