package cli

import (
	"bytes"
	"context"
	"net"
	"sync/atomic"

	"github.com/whippetmq/whippet/client"
)

// observedDialer passes each request to a function before it is sent.
type observedDialer struct {
	client.Dialer

	before func(request []byte)
}

func (d observedDialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := d.Dialer.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return observedConn{conn, d.before}, nil
}

type observedConn struct {
	net.Conn

	before func(request []byte)
}

func (c observedConn) Write(p []byte) (int, error) {
	c.before(p)
	return c.Conn.Write(p)
}

// beforeRequest returns a rig that calls an action before it sends the nth request with a text.
func (r applyRig) beforeRequest(n int32, text string, action func()) applyRig {
	var seen atomic.Int32
	r.dialer = observedDialer{r.dialer, func(request []byte) {
		if bytes.Contains(request, []byte(text)) && seen.Add(1) == n {
			action()
		}
	}}
	return r
}
