package fleet

import (
	"encoding/binary"
	"io"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// LeasedSession is a client of protocol 0.12 that builds its frames by hand.
type LeasedSession struct {
	Sdk      string
	Protocol wire.Version // 0.12.2, unless the test changes it
	t        testing.TB
	Client   wire.U128
	Secret   [32]byte
	Session  uint64
	request  uint64
}

const (
	RootCredentials = "\x04iggy\x04iggy\x00\x00\x00\x00"
)

func NewLeasedSession(t testing.TB) *LeasedSession {
	return &LeasedSession{t: t, Sdk: "rust-sdk", Protocol: 12290, Client: wire.NewID(), Secret: [32]byte{1, 2, 3}}
}

// VersionBlock has the protocol version, and the SDK's name and version.
func (s *LeasedSession) VersionBlock() []byte {
	return wire.ClientVersion{Protocol: s.Protocol, SDKName: s.Sdk, SDKVersion: "1"}.Append(nil)
}

// Frame builds the next request.
func (s *LeasedSession) Frame(op wire.Operation, code wire.Code, body []byte) []byte {
	le := binary.LittleEndian
	h := make([]byte, wire.HeaderSize)
	le.PutUint32(h[48:], uint32(len(h)+len(body)))
	h[60], h[176] = 5, byte(op)
	copy(h[128:], wire.AppendU128(nil, s.Client))
	if op == wire.OpNonReplicated {
		le.PutUint32(h[196:], uint32(code))
	} else {
		copy(h[144:], wire.AppendU128(nil, wire.NewID()))
	}
	if op != wire.OpRegister {
		s.request++
		le.PutUint64(h[168:], s.request)
		le.PutUint64(h[184:], s.Session)
	}
	return append(h, body...)
}

// Exchange sends a frame until its outcome is certain.
func (s *LeasedSession) Exchange(link *Raw, frame []byte) (a Answer) {
	s.t.Helper()
	Eventually(s.t, func() bool {
		link.Write(frame)
		a = s.Read(link)
		return a.Code() != wire.ErrTransientNotAccepted && a.Code() != wire.ErrTransientNotCommitted
	})
	return a
}

// Read also takes the reply to an update by option, whose operation package wire does not know.
func (s *LeasedSession) Read(link *Raw) Answer {
	s.t.Helper()
	a, err := link.TryRead(Patience)
	if err != nil && a.Head[208] == 150 {
		a.Head[208] = byte(wire.OpUpdateStream)
		err = a.Header.Decode(a.Head)
		if err == nil {
			a.Body = make([]byte, a.Header.Size-wire.HeaderSize)
			_, err = io.ReadFull(link.Conn, a.Body)
		}
	}
	if err != nil {
		s.t.Fatalf("read: %v", err)
	}
	return a
}

func (s *LeasedSession) RequestFrame(q wire.Request) []byte {
	return s.Frame(wire.OperationFor(q.Code()), q.Code(), q.Append(nil))
}

func (s *LeasedSession) Do(link *Raw, q wire.Request) Answer {
	return s.Exchange(link, s.RequestFrame(q))
}

func (s *LeasedSession) Must(link *Raw, q wire.Request) []byte {
	s.t.Helper()
	payload, err := s.Do(link, q).Payload()
	if err != nil {
		s.t.Fatalf("%v: %v", q.Code(), err)
	}
	return payload
}

func (s *LeasedSession) TryLogin(link *Raw, credentials string) Answer {
	return s.Exchange(link, s.Frame(wire.OpRegister, 0, slices.Concat(s.VersionBlock(), s.Secret[:], []byte(credentials))))
}

func (s *LeasedSession) Login(node *Node, credentials string) *Raw {
	s.t.Helper()
	link := Dial(s.t, node)
	payload, err := s.TryLogin(link, credentials).Payload()
	var reply wire.LoginReply
	if err != nil || reply.Decode(payload) != nil || s.Session != 0 && reply.Session != s.Session {
		s.t.Fatalf("login of session %d: %+v, %v", s.Session, reply, err)
	}
	s.Session = reply.Session
	return link
}

func (s *LeasedSession) TryBind(link *Raw, session, position uint64) Answer {
	body := binary.LittleEndian.AppendUint64(wire.AppendU128(s.VersionBlock(), s.Client), session)
	return s.Exchange(link, s.Frame(wire.OpNonReplicated, 15, append(binary.LittleEndian.AppendUint64(body, position), s.Secret[:]...)))
}

func (s *LeasedSession) Bind(node *Node) *Raw {
	s.t.Helper()
	link := Dial(s.t, node)
	a := s.TryBind(link, s.Session, s.Session)
	var reply wire.LoginReply
	if a.Code() != 0 || reply.Decode(a.Body) != nil || reply.Session != s.Session || reply.ProtocolVersion != s.Protocol {
		s.t.Fatalf("bind of session %d: %v, %+v", s.Session, a.Code(), reply)
	}
	return link
}

func (s *LeasedSession) IsMember(node *Node) bool {
	return len(node.Machine.Memberships(s.Client)) > 0
}

// CreateGroup returns the request that joins a new group.
func (s *LeasedSession) CreateGroup(link *Raw) *wire.JoinConsumerGroup {
	s.Must(link, &wire.CreateStream{Name: "s"})
	s.Must(link, &wire.CreateTopic{Stream: wire.ID(0), Name: "t", PartitionsCount: 2})
	s.Must(link, &wire.CreateConsumerGroup{Stream: wire.ID(0), Topic: wire.ID(0), Name: "g"})
	return &wire.JoinConsumerGroup{Stream: wire.ID(0), Topic: wire.ID(0), Group: wire.ID(0)}
}

// Route looks up partition 0 of a topic, as a client whose watermark is its session number.
func (s *LeasedSession) Route(link *Raw, stream, topic wire.Identifier) command.Route {
	s.t.Helper()
	le := binary.LittleEndian
	frame := s.Frame(wire.OpNonReplicated, 105, le.AppendUint32(topic.Append(stream.Append(nil)), 0))
	a := s.Exchange(link, WithContext(frame, command.Context{MetadataPosition: s.Session}))
	if a.Code() != 0 || len(a.Body) != 25 {
		s.t.Fatalf("route: %v, %x", a.Code(), a.Body)
	}
	b := a.Body
	return command.Route{
		Incarnation: le.Uint64(b), MetadataPosition: le.Uint64(b[8:]), View: le.Uint32(b[16:]), Partitions: le.Uint32(b[20:]), Replica: b[24],
	}
}

// WithContext writes the partition context into a request's header.
func WithContext(frame []byte, c command.Context) []byte {
	binary.LittleEndian.PutUint64(frame[200:], c.Incarnation)
	binary.LittleEndian.PutUint64(frame[208:], c.OwnerGeneration)
	binary.LittleEndian.PutUint64(frame[216:], c.MetadataPosition)
	return frame
}
