package protocol

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/carrier"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

const (
	protocolWithPages = 12291
	codeGetPartitions = 404
)

// pageBlock encodes a page block without a name filter.
func pageBlock(order, descending byte, limit uint32, cursor []byte) []byte {
	block := binary.LittleEndian.AppendUint32([]byte{order, descending}, limit)
	return slices.Concat(block, []byte{byte(len(cursor))}, cursor, []byte{0})
}

// pageClient is a session of protocol 0.12.3.
type pageClient struct {
	*fleet.LeasedSession
	t    *testing.T
	link *fleet.Raw
}

// loginWithPages logs in on one node, and binds on another.
func loginWithPages(t *testing.T, first, second *fleet.Node) pageClient {
	s := fleet.NewLeasedSession(t)
	s.Protocol = protocolWithPages
	s.Login(first, fleet.RootCredentials)
	return pageClient{s, t, s.Bind(second)}
}

func (c pageClient) ask(code wire.Code, body ...[]byte) fleet.Answer {
	return c.Exchange(c.link, c.Frame(wire.OpNonReplicated, code, slices.Concat(body...)))
}

// walk returns the encoded entries of a list, which it reads in pages of one.
func (c pageClient) walk(code wire.Code, parent []byte, order, descending byte) (entries [][]byte) {
	c.t.Helper()
	var cursor []byte
	for {
		a := c.ask(code, parent, pageBlock(order, descending, 1, cursor))
		if a.Code() != 0 {
			c.t.Fatalf("command %d: %v", code, a.Code())
		}
		cursor = a.Body[1 : 1+a.Body[0]]
		rest := a.Body[1+len(cursor):]
		if count := binary.LittleEndian.Uint32(rest); count != 1 {
			c.t.Fatalf("command %d: a page has %d entries", code, count)
		}
		entries = append(entries, rest[4:])
		if len(cursor) == 0 {
			return entries
		}
	}
}

// The pages have the bytes that protocol 0.12.2 has in the whole list, including the sizes of partitions on other nodes.
func TestPagesHaveTheEntriesOfTheWholeLists(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		raw := n.Login(0)
		single := wire.Option{Key: "replication_factor", Value: wire.StringValue("1")}
		stream, topic := raw.NewTopic(3, single)
		for i := range uint32(3) {
			raw.Send(stream, topic, wire.PartitionID(i), slices.Repeat([]string{"m"}, int(i)+1)...)
		}
		for i := range 2 {
			name := fmt.Sprint("name", i)
			raw.Want(&wire.CreateStream{Name: name}, 0)
			raw.Want(&wire.CreateTopic{Stream: stream, Name: name, PartitionsCount: 1}, 0)
			raw.Want(&wire.CreateConsumerGroup{Stream: stream, Topic: topic, Name: name}, 0)
			raw.Want(&wire.CreateUser{Username: name, Password: "secret", Status: wire.UserActive}, 0)
		}
		c := loginWithPages(t, n.S[0], n.S[1])
		old := fleet.NewLeasedSession(t)
		oldLink := old.Login(n.S[1], fleet.RootCredentials)
		for _, tt := range []struct {
			code    wire.Code
			whole   wire.Request
			entries int
			bare    bool // the whole list has nothing before its entries
		}{
			{wire.CodeGetStreams, &wire.GetStreams{}, 3, true},
			{wire.CodeGetTopics, &wire.GetTopics{Stream: stream}, 3, false},
			{wire.CodeGetConsumerGroups, &wire.GetConsumerGroups{Stream: stream, Topic: topic}, 2, true},
			{wire.CodeGetUsers, &wire.GetUsers{}, 3, true},
			{codeGetPartitions, &wire.GetTopic{Stream: stream, Topic: topic}, 3, false},
		} {
			newestFirst := c.walk(tt.code, tt.whole.Append(nil), 1, 1)
			slices.Reverse(newestFirst)
			byID := c.walk(tt.code, tt.whole.Append(nil), 0, 0)
			whole := old.Must(oldLink, tt.whole)
			for _, entries := range [][][]byte{byID, newestFirst} {
				header, found := bytes.CutSuffix(whole, slices.Concat(entries...))
				if len(entries) != tt.entries || !found || tt.bare && len(header) > 0 {
					t.Errorf("command %d: the pages have\n%x\nand the whole list is\n%x", tt.code, entries, whole)
				}
			}
		}
		if a := old.Exchange(oldLink, old.Frame(wire.OpNonReplicated, codeGetPartitions, nil)); a.Code() != wire.ErrInvalidCommand {
			t.Errorf("GetPartitions in protocol 0.12.2: %v", a.Code())
		}
	})
}

func TestErrorsOfPages(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Grow(1)
		c := loginWithPages(t, f.Running[1], f.Running[1])
		s, topic, missing := wire.Name("s").Append(nil), wire.Name("t").Append(nil), wire.Name("missing").Append(nil)
		first := pageBlock(0, 0, 1000, nil)
		afterID := append([]byte{1}, make([]byte, 8)...)
		afterCreation := append([]byte{2}, make([]byte, 16)...)
		named := slices.Concat(first[:len(first)-1], []byte("\x01S"))
		for name, tt := range map[string]struct {
			code wire.Code
			body [][]byte
			want wire.ErrorCode // 0 = an empty page
		}{
			"no match":                   {wire.CodeGetStreams, [][]byte{named}, 0},
			"no groups":                  {wire.CodeGetConsumerGroups, [][]byte{s, topic, first}, 0},
			"topics of no stream":        {wire.CodeGetTopics, [][]byte{missing, first}, 0},
			"topics of a deleted stream": {wire.CodeGetTopics, [][]byte{missing, pageBlock(0, 0, 1, afterID)}, wire.ErrStreamIdNotFound},
			"partitions of no stream":    {codeGetPartitions, [][]byte{missing, topic, first}, wire.ErrStreamIdNotFound},
			"partitions of no topic":     {codeGetPartitions, [][]byte{s, missing, first}, wire.ErrTopicIdNotFound},
			"partitions by name":         {codeGetPartitions, [][]byte{s, topic, named}, wire.ErrInvalidCommand},
			"partitions after a time":    {codeGetPartitions, [][]byte{s, topic, pageBlock(1, 0, 1, afterCreation)}, wire.ErrInvalidCommand},
			"no page block":              {wire.CodeGetStreams, nil, wire.ErrInvalidCommand},
			"bytes after the block":      {wire.CodeGetUsers, [][]byte{first, {0}}, wire.ErrInvalidCommand},
			"limit 0":                    {wire.CodeGetStreams, [][]byte{pageBlock(0, 0, 0, nil)}, wire.ErrInvalidCommand},
			"limit 1001":                 {wire.CodeGetStreams, [][]byte{pageBlock(0, 0, 1001, nil)}, wire.ErrInvalidCommand},
			"order 2":                    {wire.CodeGetStreams, [][]byte{pageBlock(2, 0, 1, nil)}, wire.ErrInvalidCommand},
			"direction 2":                {wire.CodeGetStreams, [][]byte{pageBlock(0, 2, 1, nil)}, wire.ErrInvalidCommand},
			"cursor of another order":    {wire.CodeGetStreams, [][]byte{pageBlock(1, 0, 1, afterID)}, wire.ErrInvalidCommand},
			"short cursor":               {wire.CodeGetStreams, [][]byte{pageBlock(0, 0, 1, afterID[:8])}, wire.ErrInvalidCommand},
		} {
			if a := c.ask(tt.code, tt.body...); a.Code() != tt.want || tt.want == 0 && !bytes.Equal(a.Body, make([]byte, 5)) {
				t.Errorf("%s: %v and %x, want %v", name, a.Code(), a.Body, tt.want)
			}
		}
		// The SDKs take this error to mean that a feature is absent, such as shared memory (23) or racks (24).
		for _, code := range []wire.Code{19, 23, 24, 110, 111, 125, 405, 406, 700, 701, 703} {
			if a := c.ask(code); a.Code() != wire.ErrInvalidCommand {
				t.Errorf("command %d: %v", code, a.Code())
			}
		}
	})
}

func TestPagesOverQUICAndWebSocket(t *testing.T) {
	t.Parallel()
	node := fleet.Start(t, fleet.AllTransports)
	ctx := withPatience(t)
	overQUIC, err := carrier.DialQUIC(ctx, node.Bound().QUIC, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", node.Bound().WebSocket)
	if err != nil {
		t.Fatal(err)
	}
	overWebSocket, err := carrier.DialWebSocket(ctx, socket, node.Bound().WebSocket)
	if err != nil {
		t.Fatal(err)
	}
	for name, conn := range map[string]net.Conn{"QUIC": overQUIC, "WebSocket": overWebSocket} {
		context.AfterFunc(ctx, func() { _ = conn.Close() }) // QUIC has no read deadline
		c := pageClient{fleet.NewLeasedSession(t), t, &fleet.Raw{T: t, Conn: conn}}
		c.Protocol = protocolWithPages
		var login wire.LoginReply
		payload, err := c.TryLogin(c.link, fleet.RootCredentials).Payload()
		if err != nil || login.Decode(payload) != nil || login.ProtocolVersion != protocolWithPages {
			t.Fatalf("%s: login %+v, %v", name, login, err)
		}
		c.Session = login.Session
		if users := c.walk(wire.CodeGetUsers, nil, 0, 0); len(users) != 1 || !bytes.Contains(users[0], []byte("\x04iggy")) {
			t.Errorf("%s: users %q", name, users)
		}
	}
}
