package simnet

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"time"
)

const (
	// bridgeWindow bounds the unread bytes in each direction of a bridged connection, so that the real end feels backpressure.
	bridgeWindow = 8 << 20
	// acceptPause follows a failed accept, for example for lack of file descriptors.
	acceptPause = 10 * time.Millisecond
)

// Bridge lets programs on the real network connect to listeners of a Network, whose faults then apply to them. It needs real time.
type Bridge struct {
	n      *Network
	host   string
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// NewBridge returns a bridge whose connections come from a host.
func (n *Network) NewBridge(host string) *Bridge {
	ctx, cancel := context.WithCancel(context.Background())
	return &Bridge{n: n, host: host, ctx: ctx, cancel: cancel}
}

// Listen is [Network.Listen], but also takes the connections of a real listener. Both close together, so that the real address refuses
// connections whenever the simulated one does.
func (b *Bridge) Listen(at string, outside net.Listener) net.Listener {
	l := b.n.listen(at, outside)
	b.wg.Go(func() {
		defer context.AfterFunc(b.ctx, func() { _ = l.Close() })()
		for {
			c, err := outside.Accept()
			switch {
			case err == nil:
				b.wg.Go(func() { b.relay(c, l) })
			case errors.Is(err, net.ErrClosed):
				return
			default:
				time.Sleep(acceptPause)
			}
		}
	})
	return l
}

// relay copies in both directions until the simulated end closes or the real one breaks. A client that only stops writing can still read.
func (b *Bridge) relay(outside net.Conn, l *listener) {
	inside := b.n.connect(b.host, l)
	if inside == nil {
		if tcp, ok := outside.(*net.TCPConn); ok {
			_ = tcp.SetLinger(0) // a reset, as for a connection in the backlog of a listener that closes
		}
		_ = outside.Close()
		return
	}
	inside.LimitWindow(bridgeWindow)
	inside.peer.LimitWindow(bridgeWindow)
	closeBoth := func() { _, _ = outside.Close(), inside.Close() }
	defer context.AfterFunc(b.ctx, closeBoth)()
	b.wg.Go(func() {
		if _, err := io.Copy(inside, outside); err != nil {
			closeBoth()
		} else {
			inside.CloseWrite()
		}
	})
	// A write also fails once the client has closed. What it has sent before that must still arrive.
	if _, err := io.Copy(outside, inside); errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET) {
		_, _ = io.Copy(io.Discard, inside)
	}
	closeBoth()
}

// Close closes the bridge's listeners and connections, and waits for its goroutines. Listen must not be called any more.
func (b *Bridge) Close() {
	b.cancel()
	b.wg.Wait()
}
