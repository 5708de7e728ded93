package simulation

import (
	"cmp"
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
	version012            = 12290
	codeBindSession       = 15
	codeGetPartitionRoute = 105
	offsetSize            = 48 // in the header of a request
	offsetIncarnation     = 200
	offsetPosition        = 216
	pollContextSize       = 24 // in the reply to a poll

	errNotPrimary wire.ErrorCode = 89
)

var errLinkLost = errors.New("the connection was lost")

// session012 is the identity of a client of protocol 0.12. Its lease lets it outlive connections.
type session012 struct {
	client wire.U128
	secret [32]byte
	sdk    string // "" = rust-sdk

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

// context012 is what a request expects of its partition and of the node's metadata.
type context012 struct{ incarnation, position uint64 }

type reply012 struct {
	header wire.ReplyHeader
	body   []byte
}

func (s *session012) versionBlock() []byte {
	return wire.ClientVersion{Protocol: version012, SDKName: cmp.Or(s.sdk, "rust-sdk"), SDKVersion: "1"}.Append(nil)
}

func dial012(ctx context.Context, n *node) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return n.w.dialer(clientHost)(ctx, address(n.host, clientPort))
}

// login connects to a node. The caller must call receive before it sends requests, and close the connection.
func (s *session012) login(ctx context.Context, n *node) (*link012, error) {
	conn, err := dial012(ctx, n)
	if err != nil {
		return nil, err
	}
	l := &link012{session012: s, conn: conn, node: n, lost: make(chan struct{})}
	credentials := "\x04" + rootUser + "\x04" + rootPassword + "\x00\x00\x00\x00"
	body := slices.Concat(s.versionBlock(), s.secret[:], []byte(credentials))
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

// do is exchange for a client with one link, which it drops if another node is needed.
func (l *link012) do(ctx context.Context, h wire.RequestHeader, incarnation uint64, body []byte) ([]byte, error) {
	reply, err := l.exchange(ctx, h, context012{incarnation: incarnation}, body)
	if err != nil {
		return nil, err
	}
	if status := reply.header.Status; status == errNotPrimary || status == wire.ErrUnauthenticated {
		_ = l.conn.Close()
	}
	return reply.result()
}

// exchange sends a request and waits for the reply. It drops the connection if the node is silent.
func (l *link012) exchange(ctx context.Context, h wire.RequestHeader, at context012, body []byte) (reply012, error) {
	replied := make(chan reply012, 1)
	l.pending.Store(h.Request, replied)
	frame := l.frame(h, at.incarnation, body)
	binary.LittleEndian.PutUint64(frame[offsetPosition:], at.position)
	_, _ = l.conn.Write(frame) // receive notices a failure
	select {
	case reply := <-replied:
		return reply, nil
	case <-time.After(patience - grace):
		_ = l.conn.Close()
	case <-l.lost:
	case <-ctx.Done():
	}
	return reply012{}, errLinkLost
}

func routeQuery(stream, topic string, partition uint32) []byte {
	return binary.LittleEndian.AppendUint32(wire.Name(topic).Append(wire.Name(stream).Append(nil)), partition)
}

// incarnation looks up a partition's route, and returns what its requests must name.
func (l *link012) incarnation(ctx context.Context, stream, topic string, partition uint32) (uint64, error) {
	route, err := l.do(ctx, l.newRequest(codeGetPartitionRoute), 0, routeQuery(stream, topic, partition))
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
