package server

import (
	"encoding/binary"
	"io"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// leasedSession is a client of protocol 0.12.2 that builds its frames by hand.
type leasedSession struct {
	sdk     string
	t       testing.TB
	client  wire.U128
	secret  [32]byte
	session uint64
	request uint64
}

const (
	rootCredentials = "\x04iggy\x04iggy\x00\x00\x00\x00"
)

func newLeasedSession(t testing.TB) *leasedSession {
	return &leasedSession{t: t, sdk: "rust-sdk", client: wire.NewID(), secret: [32]byte{1, 2, 3}}
}

// versionBlock has the protocol version 12290, and the SDK's name and version.
func (s *leasedSession) versionBlock() []byte {
	return wire.ClientVersion{Protocol: 12290, SDKName: s.sdk, SDKVersion: "1"}.Append(nil)
}

// frame builds the next request.
func (s *leasedSession) frame(op wire.Operation, code wire.Code, body []byte) []byte {
	le := binary.LittleEndian
	h := make([]byte, wire.HeaderSize)
	le.PutUint32(h[48:], uint32(len(h)+len(body)))
	h[60], h[176] = 5, byte(op)
	copy(h[128:], wire.AppendU128(nil, s.client))
	if op == wire.OpNonReplicated {
		le.PutUint32(h[196:], uint32(code))
	} else {
		copy(h[144:], wire.AppendU128(nil, wire.NewID()))
	}
	if op != wire.OpRegister {
		s.request++
		le.PutUint64(h[168:], s.request)
		le.PutUint64(h[184:], s.session)
	}
	return append(h, body...)
}

// exchange sends a frame until its outcome is certain.
func (s *leasedSession) exchange(link *raw, frame []byte) (a answer) {
	s.t.Helper()
	eventually(s.t, func() bool {
		link.write(frame)
		a = s.read(link)
		return a.code() != wire.ErrTransientNotAccepted && a.code() != wire.ErrTransientNotCommitted
	})
	return a
}

// read also takes the reply to an update by option, whose operation package wire does not know.
func (s *leasedSession) read(link *raw) answer {
	s.t.Helper()
	a, err := link.tryRead(patience)
	if err != nil && a.head[208] == 150 {
		a.head[208] = byte(wire.OpUpdateStream)
		if err = a.h.Decode(a.head); err == nil {
			a.body = make([]byte, a.h.Size-wire.HeaderSize)
			_, err = io.ReadFull(link.nc, a.body)
		}
	}
	if err != nil {
		s.t.Fatalf("read: %v", err)
	}
	return a
}

func (s *leasedSession) requestFrame(q wire.Request) []byte {
	return s.frame(wire.OperationFor(q.Code()), q.Code(), q.Append(nil))
}

func (s *leasedSession) do(link *raw, q wire.Request) answer {
	return s.exchange(link, s.requestFrame(q))
}

func (s *leasedSession) must(link *raw, q wire.Request) []byte {
	s.t.Helper()
	payload, err := s.do(link, q).payload()
	if err != nil {
		s.t.Fatalf("%v: %v", q.Code(), err)
	}
	return payload
}

func (s *leasedSession) tryLogin(link *raw, credentials string) answer {
	return s.exchange(link, s.frame(wire.OpRegister, 0, slices.Concat(s.versionBlock(), s.secret[:], []byte(credentials))))
}

func (s *leasedSession) login(node *fleetNode, credentials string) *raw {
	s.t.Helper()
	link := dial(s.t, node)
	payload, err := s.tryLogin(link, credentials).payload()
	var reply wire.LoginReply
	if err != nil || reply.Decode(payload) != nil || s.session != 0 && reply.Session != s.session {
		s.t.Fatalf("login of session %d: %+v, %v", s.session, reply, err)
	}
	s.session = reply.Session
	return link
}

func (s *leasedSession) tryBind(link *raw, session, position uint64) answer {
	body := binary.LittleEndian.AppendUint64(wire.AppendU128(s.versionBlock(), s.client), session)
	return s.exchange(link, s.frame(wire.OpNonReplicated, 15, append(binary.LittleEndian.AppendUint64(body, position), s.secret[:]...)))
}

func (s *leasedSession) bind(node *fleetNode) *raw {
	s.t.Helper()
	link := dial(s.t, node)
	a := s.tryBind(link, s.session, s.session)
	var reply wire.LoginReply
	if a.code() != 0 || reply.Decode(a.body) != nil || reply.Session != s.session {
		s.t.Fatalf("bind of session %d: %v, %+v", s.session, a.code(), reply)
	}
	return link
}

func (s *leasedSession) isMember(node *fleetNode) bool {
	return len(node.Machine.Memberships(s.client)) > 0
}

// createGroup returns the request that joins a new group.
func (s *leasedSession) createGroup(link *raw) *wire.JoinConsumerGroup {
	s.must(link, &wire.CreateStream{Name: "s"})
	s.must(link, &wire.CreateTopic{Stream: wire.ID(0), Name: "t", PartitionsCount: 2})
	s.must(link, &wire.CreateConsumerGroup{Stream: wire.ID(0), Topic: wire.ID(0), Name: "g"})
	return &wire.JoinConsumerGroup{Stream: wire.ID(0), Topic: wire.ID(0), Group: wire.ID(0)}
}

// route looks up partition 0 of a topic, as a client whose watermark is its session number.
func (s *leasedSession) route(link *raw, stream, topic wire.Identifier) command.Route {
	s.t.Helper()
	le := binary.LittleEndian
	frame := s.frame(wire.OpNonReplicated, 105, le.AppendUint32(topic.Append(stream.Append(nil)), 0))
	a := s.exchange(link, withContext(frame, command.Context{MetadataPosition: s.session}))
	if a.code() != 0 || len(a.body) != 25 {
		s.t.Fatalf("route: %v, %x", a.code(), a.body)
	}
	b := a.body
	return command.Route{
		Incarnation: le.Uint64(b), MetadataPosition: le.Uint64(b[8:]), View: le.Uint32(b[16:]), Partitions: le.Uint32(b[20:]), Replica: b[24],
	}
}

// withContext writes the partition context into a request's header.
func withContext(frame []byte, c command.Context) []byte {
	binary.LittleEndian.PutUint64(frame[200:], c.Incarnation)
	binary.LittleEndian.PutUint64(frame[208:], c.OwnerGeneration)
	binary.LittleEndian.PutUint64(frame[216:], c.MetadataPosition)
	return frame
}
