package transport

import (
	"fmt"
	"net"

	"github.com/whippetmq/whippet/internal/base/clock"
)

// CallLarge is Call over a second connection to the node, so that a request or a reply of many megabytes delays neither heartbeats nor
// other calls. The first one opens that connection, and uses the link meanwhile. Such calls have no order. The node must know [Proxy].
func (t *Transport) CallLarge(to uint64, pieces [][]byte, done func(reply []byte, err error)) {
	p := t.peer(to)
	switch {
	case p == nil || !p.up():
		done(nil, fmt.Errorf("%w: no link to node %d", ErrNotSent, to))
	case p.proxy.up():
		p.proxy.call(pieces, done)
	default:
		select {
		case p.proxyWanted <- struct{}{}:
		default:
		}
		p.call(pieces, done)
	}
}

// runProxy opens the second connection whenever it is wanted, until the node stops being a peer.
func (p *peer) runProxy() {
	for {
		select {
		case <-p.ctx.Done():
			return
		case <-p.proxyWanted:
		}
		conn, _, err := p.dial(p.ctx, Proxy)
		if err == nil {
			err = p.proxy.serve(p.ctx, conn)
		}
		if p.ctx.Err() == nil {
			p.t.cfg.Logger.Debug("peer link: no connection for large calls", "node", p.name(), "error", err)
		}
		clock.Sleep(p.ctx, p.t.cfg.RedialMax)
	}
}

// closeProxy ends the second connection. It has no heartbeats, so only the link shows that the node has gone.
func (p *peer) closeProxy() {
	p.proxy.mu.Lock()
	conn := p.proxy.conn
	p.proxy.mu.Unlock()
	if conn != nil {
		_ = conn.Close() // its calls end with ErrLinkLost
	}
}

// answerFrames serves a connection that a peer has dialed, until it ends.
func (t *Transport) answerFrames(conn net.Conn, p *peer) error {
	answers := newAnswers(conn)
	done := make(chan struct{})
	go func() {
		defer close(done)
		answers.run()
	}()
	err := t.readFrames(conn, p, answers)
	answers.close()
	_ = conn.Close()
	<-done
	return err
}
