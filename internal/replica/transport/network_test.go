package transport

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/internal/testkit/testport"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

const (
	// patience is the deadline of a wait for something that must happen.
	patience      = testwait.Timeout
	simulatedHost = "127.0.0.1"
)

// network connects the nodes of a test: in memory in virtual time, and over loopback on the real clock.
type network struct {
	sim   *simnet.Network // nil = loopback
	ports atomic.Int32    // that were assigned in sim
	// longTimeouts keeps links from breaking when the machine pauses.
	longTimeouts bool
}

// inVirtualTime runs a test whose assertions depend on timing. The race detector cannot use virtual time: under it the test runs on the
// real clock, and is skipped with -short.
func inVirtualTime(t *testing.T, test func(*testing.T, *network)) {
	switch {
	case virtualtime.Available():
		virtualtime.Test(t, func(t *testing.T) { test(t, &network{sim: simnet.New(1)}) })
	case testing.Short():
		t.Skip("depends on timing")
	default:
		test(t, &network{})
	}
}

// onEitherClock is inVirtualTime for a test that also runs with -race -short. It must tolerate pauses.
func onEitherClock(t *testing.T, test func(*testing.T, *network)) {
	if virtualtime.Available() {
		inVirtualTime(t, test)
	} else {
		test(t, &network{longTimeouts: true})
	}
}

// runInVirtualTime is t.Run with inVirtualTime.
func runInVirtualTime(t *testing.T, name string, test func(*testing.T, *network)) {
	t.Run(name, func(t *testing.T) { inVirtualTime(t, test) })
}

func (nw *network) listen(t *testing.T) net.Listener {
	t.Helper()
	if nw.sim == nil {
		return nw.listenAt(t, testport.Reserve(t))
	}
	return nw.listenAt(t, fmt.Sprint(simulatedHost, ":", nw.ports.Add(1)))
}

func (nw *network) listenAt(t *testing.T, address string) net.Listener {
	t.Helper()
	if nw.sim != nil {
		return nw.sim.Listen(address)
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func (nw *network) dial(ctx context.Context, address string) (net.Conn, error) {
	if nw.sim == nil {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	return nw.sim.Dialer(simulatedHost)(ctx, address)
}
