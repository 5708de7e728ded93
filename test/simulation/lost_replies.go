package simulation

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/wire"
)

// Coverage conditions, and what can happen to a reply.
const (
	replyLost      = "reply: it was lost"
	replyLate      = "reply: it was late"
	peerReplyLost  = "reply: the node heard nothing from its peers after a request"
	replyDelivered = ""
)

// replyProxy delivers all requests of one client, but loses or delays replies.
type replyProxy struct {
	w      *world
	client string
	next   simnet.Dialer
	cuts   sync.WaitGroup

	mu    sync.Mutex
	rng   *rand.Rand
	fates []string // to choose from
	left  int      // how many more replies it may disturb
}

// operatorDialer returns the dialer for one command. Call wait after it, so that no fault outlasts its step.
func (w *world) operatorDialer() (_ simnet.Dialer, wait func()) {
	p := &replyProxy{
		w: w, client: "operator", next: w.dialer(clientHost), rng: w.newRand(uint64(w.now())), left: 2,
		fates: append(slices.Repeat([]string{replyLost}, 5), replyLate, peerReplyLost, replyDelivered),
	}
	if !w.plan.Network.LostReplies {
		return p.next, func() {}
	}
	return p.dial, p.cuts.Wait
}

// inTrouble reports whether a step of the first phase is in progress.
func (w *world) inTrouble() bool {
	select {
	case <-w.troubleOver:
		return false
	default:
		_, idle := w.activity()
		return !idle
	}
}

func (p *replyProxy) dial(ctx context.Context, to string) (net.Conn, error) {
	conn, err := p.next(ctx, to)
	if err != nil {
		return nil, err
	}
	c := &lossyConn{Conn: conn, proxy: p}
	c.open, c.cancel = context.WithCancel(context.Background())
	return c, nil
}

// requestName returns the name of the request that begins a write to an address, or "".
func requestName(to string, b []byte) string {
	var h wire.RequestHeader
	switch {
	case hasPort(to, httpPort):
		if line, _, found := bytes.Cut(b, []byte(" HTTP/1.1\r\n")); found {
			return string(line)
		}
	case hasPort(to, kafkaPort):
		return kmsg.NameForKey(int16(binary.BigEndian.Uint16(b[4:]))) // franz-go writes whole requests
	case h.Decode(b) == nil && h.Operation != wire.OpRegister:
		code, _ := h.Command()
		return code.String()
	}
	return ""
}

// mayChange goes by a request's name, so that it cannot share a mistake with the product's classification.
func mayChange(request string) bool {
	reads := []string{"Get", "List", "Describe", "Identify", "Ping", "Capabilities", "Ticket", "Logout", "ApiVersions", "Metadata"}
	return request != "" && !slices.ContainsFunc(reads, func(prefix string) bool { return strings.HasPrefix(request, prefix) })
}

// mishap happens to a reply once it has been held for a time, in which other clients see the request's effect and build on it.
type mishap struct {
	fate  string
	after time.Duration
}

// choose returns nil if the proxy is to pass the reply on.
func (p *replyProxy) choose(to, request string) *mishap {
	p.mu.Lock()
	defer p.mu.Unlock()
	m := &mishap{pick(p.rng, p.fates...), time.Second/2 + upTo(p.rng, 2500*time.Millisecond)}
	if m.fate == replyDelivered || p.left == 0 || !mayChange(request) || !p.w.inTrouble() {
		return nil
	}
	p.left--
	p.w.rec.saw(m.fate)
	p.w.log(p.client, "%s to %s: %s", request, to, m.fate)
	switch m.fate {
	case replyLate:
		m.after *= 3 // sometimes beyond the deadline
	case peerReplyLost:
		after := upTo(p.rng, 10*simnet.Tick)
		p.cuts.Go(func() { p.w.losePeerReplies(to, after) })
		return nil
	}
	return m
}

// losePeerReplies cuts the paths to a node until its links have broken, so it cannot know the outcome of what it has forwarded.
func (w *world) losePeerReplies(at string, after time.Duration) {
	for _, n := range w.members() {
		if strings.HasPrefix(at, n.host+":") && sleep(w.ctx, after) {
			n.separate(inbound, w.cut, func() { sleep(w.ctx, 1200*time.Millisecond) })
		}
	}
}

// lossyConn takes the next bytes after a request for its reply.
type lossyConn struct {
	net.Conn
	proxy  *replyProxy
	open   context.Context
	cancel context.CancelFunc
	next   atomic.Pointer[mishap]
}

func (c *lossyConn) Write(b []byte) (int, error) {
	to := c.RemoteAddr().String()
	c.next.CompareAndSwap(nil, c.proxy.choose(to, requestName(to, b)))
	return c.Conn.Write(b)
}

func (c *lossyConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if m := c.next.Swap(nil); n > 0 && m != nil && (!sleep(c.open, m.after) || m.fate == replyLost) {
		_ = c.Close() // the client sees the end of the stream
		return 0, io.EOF
	}
	return n, err
}

func (c *lossyConn) Close() error {
	c.cancel()
	return c.Conn.Close()
}
