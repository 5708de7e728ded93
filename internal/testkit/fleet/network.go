package server

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/internal/testkit/simprocess"
)

func hostOf(i int) string { return fmt.Sprint("127.0.0.", i) }

// peerDialer returns the dialer of a process, which obeys block.
func (f *fleet) peerDialer(i int, p *simprocess.Process) simnet.Dialer {
	return func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := p.Dial(ctx, address)
		if err != nil {
			return nil, err
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		var to int
		if _, _ = fmt.Sscanf(address, "127.0.0.%d", &to); f.blocked[[2]int{i, to}] {
			return nil, errors.Join(errors.New("blocked"), conn.Close())
		}
		return conn, nil
	}
}

// block closes the connections that one node has opened to another and refuses new ones, or ends that. They carry the first node's
// requests and their replies. Unlike with a cut of the network, both ends notice at once.
func (f *fleet) block(from, to int, on bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.blocked[[2]int{from, to}] = on
	for _, conn := range f.net.Conns(hostOf(from)) {
		if on && conn.RemoteAddr().String() == hostOf(to)+":18090" {
			_ = conn.Close()
		}
	}
}

// dialer returns the dialer of clients.
func (f *fleet) dialer() simnet.Dialer { return f.net.Dialer("127.0.1.1") }

// fleetListener has an address that knows its network, so that dialAddr works with simulated and real nodes alike.
type fleetListener struct {
	net.Listener

	dial simnet.Dialer
}

type fleetAddr struct {
	net.Addr

	dial simnet.Dialer
}

func (l fleetListener) Addr() net.Addr { return fleetAddr{l.Listener.Addr(), l.dial} }

func (f *fleet) listen(i, port int) net.Listener {
	return fleetListener{f.net.Listen(fmt.Sprint(hostOf(i), ":", port)), f.dialer()}
}

func dialAddr(ctx context.Context, addr net.Addr) (net.Conn, error) {
	if simulated, ok := addr.(fleetAddr); ok {
		return simulated.dial(ctx, addr.String())
	}
	return new(net.Dialer).DialContext(ctx, "tcp", addr.String())
}

// cutLinks stops or resumes the traffic between node i and others. Clients still reach them all.
func (f *fleet) cutLinks(on bool, i int, others ...int) {
	for _, other := range others {
		f.net.Cut(hostOf(i), hostOf(other), on)
		f.net.Cut(hostOf(other), hostOf(i), on)
	}
}

func kafkaAddressOf(node int) string { return hostOf(node) + ":9092" }

// nodeAt is the inverse of kafkaAddressOf.
func nodeAt(address string) (node int) {
	_, _ = fmt.Sscanf(address, "127.0.0.%d", &node) // the address is one of the fleet
	return node
}

// clientsHost is the address from which clients connect.
const clientsHost = "127.0.1.1"
