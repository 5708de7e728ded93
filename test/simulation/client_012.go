package simulation

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// The parts of protocol 0.12.2 that package wire does not have. docs/internals/protocol/protocol-0.12.md specifies them.
const (
	versionBlock012       = "\x02\x30\x00\x00\x08rust-sdk\x011" // version, SDK name, SDK version
	codeGetPartitionRoute = 105
	offsetSize            = 48 // in the header of a request
	offsetIncarnation     = 200
	pollContextSize       = 24 // in the reply to a poll

	errNotPrimary wire.ErrorCode = 89
)

var errLinkLost = errors.New("the connection was lost")

// session012 is the identity of a client of protocol 0.12. Its lease lets it outlive connections.
type session012 struct {
	client wire.U128
	secret [32]byte

	mu       sync.Mutex
	requests uint64
}

// link012 is a connection of such a client. Many requests may be in flight on it.
type link012 struct {
	*session012
	conn    net.Conn
	node    *node
	session uint64
	lost    chan struct{}
	pending sync.Map // request number → chan reply012
}

type reply012 struct {
	header wire.ReplyHeader
	body   []byte
}

// login connects to a node. The caller must call receive before it sends requests, and close the connection.
func (s *session012) login(ctx context.Context, n *node) (*link012, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := n.w.dialer(clientHost)(ctx, address(n.host, clientPort))
	if err != nil {
		return nil, err
	}
	l := &link012{session012: s, conn: conn, node: n, lost: make(chan struct{})}
	credentials := "\x04" + rootUser + "\x04" + rootPassword + "\x00\x00\x00\x00"
	body := slices.Concat([]byte(versionBlock012), s.secret[:], []byte(credentials))
	_, _ = conn.Write(l.frame(wire.RequestHeader{Operation: wire.OpRegister}, 0, body)) // the read fails too
	_ = conn.SetReadDeadline(time.Now().Add(time.Second))
	reply, err := l.read()
	if err == nil {
		body, err = reply.result()
	}
	var login wire.LoginReply
	if err == nil {
		err = login.Decode(body)
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	l.session = login.Session
	return l, conn.SetReadDeadline(time.Time{})
}

// newRequest returns the header of the next request. A retry uses the same one.
func (s *session012) newRequest(code wire.Code) wire.RequestHeader {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests++
	h := wire.RequestHeader{Request: s.requests, Operation: wire.OperationFor(code)}
	if h.Operation == wire.OpNonReplicated {
		h.Code = code
	} else {
		h.RequestChecksum = wire.NewID()
	}
	return h
}

func (l *link012) frame(h wire.RequestHeader, incarnation uint64, body []byte) []byte {
	h.Client, h.Session, h.Size = l.client, l.session, uint32(wire.HeaderSize+len(body))
	if h.Operation == wire.OpRegister {
		h.RequestChecksum = wire.NewID()
	}
	frame := make([]byte, wire.HeaderSize, h.Size)
	h.Put(frame)
	binary.LittleEndian.PutUint64(frame[offsetIncarnation:], incarnation)
	return append(frame, body...)
}

func (l *link012) read() (r reply012, err error) {
	head := make([]byte, wire.HeaderSize)
	if _, err = io.ReadFull(l.conn, head); err != nil {
		return r, err
	}
	if err = r.header.Decode(head); err != nil { // an eviction
		return r, err
	}
	r.body = make([]byte, r.header.Size-wire.HeaderSize)
	_, err = io.ReadFull(l.conn, r.body)
	return r, err
}

func (r reply012) result() ([]byte, error) {
	switch {
	case r.header.Status != 0:
		return nil, r.header.Status
	case r.header.Operation.Framed() && len(r.body) > 0:
		return wire.SplitResult(r.body)
	}
	return r.body, nil
}

// receive hands replies to their requests until the connection ends.
func (l *link012) receive() {
	defer close(l.lost)
	defer l.conn.Close()
	for {
		reply, err := l.read()
		if err != nil {
			return
		}
		if waiting, ok := l.pending.LoadAndDelete(reply.header.Request); ok {
			waiting.(chan reply012) <- reply
		}
	}
}

// do sends a request and waits for the reply. It drops the connection if the node is silent, or if another node is needed.
func (l *link012) do(ctx context.Context, h wire.RequestHeader, incarnation uint64, body []byte) ([]byte, error) {
	replied := make(chan reply012, 1)
	l.pending.Store(h.Request, replied)
	_, _ = l.conn.Write(l.frame(h, incarnation, body)) // receive notices a failure
	select {
	case reply := <-replied:
		if status := reply.header.Status; status == errNotPrimary || status == wire.ErrUnauthenticated {
			_ = l.conn.Close()
		}
		return reply.result()
	case <-time.After(patience - grace):
		_ = l.conn.Close()
	case <-l.lost:
	case <-ctx.Done():
	}
	return nil, errLinkLost
}

// incarnation looks up a partition's route, and returns what its requests must name.
func (l *link012) incarnation(ctx context.Context, stream, topic string, partition uint32) (uint64, error) {
	body := binary.LittleEndian.AppendUint32(wire.Name(topic).Append(wire.Name(stream).Append(nil)), partition)
	route, err := l.do(ctx, l.newRequest(codeGetPartitionRoute), 0, body)
	if err != nil {
		return 0, err
	}
	return binary.LittleEndian.Uint64(route), nil
}

func pollBody(topic string, partition uint32, from uint64, count uint32) []byte {
	return (&wire.PollMessages{
		Consumer: wire.SingleConsumer(wire.ID(0)), Stream: wire.Name(stream), Topic: wire.Name(topic),
		Partition: wire.SomePartition(partition), Strategy: wire.FromOffset(from), Count: count,
	}).Append(nil)
}
