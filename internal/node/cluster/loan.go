package cluster

import (
	"net"
	"sync"
	"sync/atomic"
)

// Lend splits the life of a listener in two, without closing its socket between them. The owner may be used once the loan is closed and
// no longer in Accept.
func Lend(l net.Listener) (loan, owner net.Listener) {
	o := &lender{Listener: l, result: make(chan accepted, 1)}
	return &borrower{lender: o, closed: make(chan struct{})}, o
}

type accepted struct {
	conn net.Conn
	err  error
}

// lender takes over the Accept that the borrower has left pending.
type lender struct {
	net.Listener

	pending atomic.Bool
	result  chan accepted
}

func (l *lender) Accept() (net.Conn, error) {
	if l.pending.Swap(false) {
		r := <-l.result
		return r.conn, r.err
	}
	return l.Listener.Accept()
}

func (l *lender) Close() error {
	err := l.Listener.Close()
	if l.pending.Swap(false) {
		if r := <-l.result; r.err == nil {
			_ = r.conn.Close()
		}
	}
	return err
}

type borrower struct {
	*lender

	closing sync.Once
	closed  chan struct{}
}

func (b *borrower) Accept() (net.Conn, error) {
	if !b.pending.Swap(true) {
		go func() {
			conn, err := b.Listener.Accept()
			b.result <- accepted{conn, err}
		}()
	}
	select {
	case r := <-b.result:
		b.pending.Store(false)
		return r.conn, r.err
	case <-b.closed:
		return nil, net.ErrClosed
	}
}

func (b *borrower) Close() error {
	b.closing.Do(func() { close(b.closed) })
	return nil
}
