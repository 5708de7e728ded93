package server

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/wire"
)

func TestBindRefusalsAffectNobody(t *testing.T) {
	t.Parallel()
	node := start(t, nil)
	owner := newLeasedSession(t)
	first := owner.login(node, rootCredentials)
	owner.must(first, owner.createGroup(first))
	owner.must(first, &wire.CreateUser{Username: "bob", Password: "bob", Status: wire.UserActive})
	_ = first.nc.Close()
	eventually(t, func() bool { return !node.Broker.HasLink(owner.client) })

	guesser, unknown, link := *owner, newLeasedSession(t), dial(t, node)
	guesser.secret[31] = 1
	for name, a := range map[string]answer{
		"a wrong secret":                  guesser.tryBind(link, owner.session, 1<<63),
		"another number":                  owner.tryBind(link, owner.session+1, 0),
		"a session of the distant future": unknown.tryBind(link, 1<<63, 1<<63),
		"a request after these":           guesser.do(link, &wire.GetStreams{}),
	} {
		if a.code() != wire.ErrUnauthenticated {
			t.Errorf("%s: %v", name, a.code())
		}
	}
	if a := guesser.tryLogin(link, "\x03bob\x03bob\x00\x00\x00\x00"); a.eviction != wire.EvictSessionError {
		t.Errorf("another user's login with the client id: %+v", a)
	}

	if a := owner.tryBind(link, 0, 0); a.code() != 0 || !node.Broker.HasLink(owner.client) { // as after a lost login reply
		t.Errorf("bind without a number: %v", a.code())
	}
	owner.login(node, rootCredentials)
	if !owner.isMember(node) {
		t.Error("the session has left its group")
	}
}

func TestLeasedSessionEndsWithItsCredential(t *testing.T) {
	t.Parallel()
	node := start(t, nil)
	root := login(t, node)
	var token wire.RawToken
	root.must(&wire.CreatePersonalAccessToken{Name: "token"}, &token)
	root.must(&wire.CreateUser{Username: "bob", Password: "bob", Status: wire.UserActive}, nil)
	withToken := string(rune(len(token.Token))) + token.Token + "\x00\x00\x00\x00"
	for credentials, end := range map[string]wire.Request{
		withToken:                        &wire.DeletePersonalAccessToken{Name: "token"},
		"\x03bob\x03bob\x00\x00\x00\x00": &wire.UpdateUser{User: wire.Name("bob"), Status: new(wire.UserInactive)},
	} {
		s := newLeasedSession(t)
		links := []*raw{s.login(node, credentials), s.bind(node)}
		root.must(end, nil)
		for _, link := range links {
			if a := s.do(link, &wire.GetMe{}); a.h.Status != wire.ErrUnauthenticated {
				t.Errorf("request after %v: %+v", end.Code(), a)
			}
		}
		if a := s.tryBind(links[0], s.session, 0); a.code() != wire.ErrUnauthenticated {
			t.Errorf("bind after %v: %v", end.Code(), a.code())
		}
	}
}

func TestRepeatedChangesOfALeasedSession(t *testing.T) {
	t.Parallel()
	node := start(t, nil)
	s := newLeasedSession(t)
	link, other := s.login(node, rootCredentials), s.bind(node)
	committed := func(a answer) bool { return a.head[220] == 1 && a.h.Op != 0 && a.h.Op == a.h.Commit && a.h.Status == 0 }
	const rename = "\x02\x01\x04\x00\x00\x00\x00\x00\x02\x04\x00\x00\x00name\x02\x01\x00\x00\x00r" // stream 0, no resets, name = "r"
	frames := [][]byte{
		s.requestFrame(&wire.CreateStream{Name: "s"}),
		s.requestFrame(&wire.CreateStream{Name: "s"}), // a committed refusal
		s.requestFrame(&wire.CreateTopic{Stream: wire.ID(0), Name: "t", PartitionsCount: 3}),
		s.requestFrame(&wire.CreateUser{Username: "bob", Password: "bob", Status: wire.UserActive}),
		s.frame(150, 0, []byte(rename)),
	}
	for i, frame := range frames {
		first, again := s.exchange(link, frame), s.exchange(other, frame)
		if !committed(first) || !committed(again) || again.h.Op != first.h.Op || !bytes.Equal(again.body, first.body) ||
			bytes.HasPrefix(first.body, []byte{0, 0, 0, 0}) == (i == 1) {
			t.Errorf("request %d: first %+v %x, again %+v %x", i, first.h, first.body, again.h, again.body)
		}
	}
	if node.Machine.Catalog().Stream(wire.Name("r")) == nil {
		t.Error("the stream was not renamed")
	}
	token := s.requestFrame(&wire.CreatePersonalAccessToken{Name: "token"})
	s.exchange(link, token)
	if a := s.exchange(other, token); !committed(a) || a.code() != wire.ErrPersonalAccessTokenAlreadyExists {
		t.Errorf("repeated creation of a token: %v, %+v", a.code(), a.h)
	}
	if a := s.exchange(other, frames[0]); committed(a) || a.code() != 85 {
		t.Errorf("a request without a receipt: %v, %+v", a.code(), a.h)
	}
}

// A session lives on a follower after the loss of the node that took its login and led the metadata. A silent one expires.
func TestLeaseOutlivesItsLoginNode(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n := startNodes(f, func(c *Config) { c.Heartbeat.Interval = 2 * time.Second })
		lost := n.leader()
		active, silent := newLeasedSession(t), newLeasedSession(t)
		first := active.login(n.s[lost], rootCredentials)
		join := active.createGroup(first)
		active.must(first, join)
		silent.must(silent.login(n.s[lost], rootCredentials), join)
		n.halt(lost)

		follower := n.s[3-lost-n.leader()]
		link := active.bind(follower)
		eventually(t, func() bool {
			active.must(link, &wire.Ping{})
			return !silent.isMember(follower)
		})
		if a := silent.tryBind(dial(t, follower), silent.session, 0); a.code() != wire.ErrUnauthenticated {
			t.Errorf("bind of an expired session: %v", a.code())
		}
		var assigned wire.GroupAssignment
		payload := active.must(link, &wire.SyncConsumerGroup{Stream: join.Stream, Topic: join.Topic, Group: join.Group})
		if err := assigned.Decode(payload); err != nil || !slices.Equal(assigned.Partitions, []uint32{0, 1}) {
			t.Errorf("the remaining member has %v, %v", assigned.Partitions, err)
		}
	})
}

// A partition goes to a member of protocol 0.11 and comes back. The primary then rejects requests of the first ownership, also when
// another node forwards them.
func TestStaleOwnerGeneration(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n := startNodes(f, nil)
		old := n.login(0)
		stream, topic := n.topicOn(old, 1)
		old.send(stream, topic, wire.PartitionID(0), "a")
		old.must(&wire.CreateConsumerGroup{Stream: stream, Topic: topic, Name: "g"}, nil)
		join := &wire.JoinConsumerGroup{Stream: stream, Topic: topic, Group: wire.ID(0)}
		leave := (*wire.LeaveConsumerGroup)(join)
		node := n.s[(n.settled(stream, topic)[0]+1)%3]
		_, created := node.Machine.Catalog().Topic(stream, topic)

		s := newLeasedSession(t)
		link := s.login(node, rootCredentials)
		as := func(owner uint64, q wire.Request) answer {
			frame := s.requestFrame(q)
			binary.LittleEndian.PutUint64(frame[200:], created.Partitions[0].Created)
			binary.LittleEndian.PutUint64(frame[208:], owner)
			return s.exchange(link, frame)
		}
		poll := pollRequest(stream, topic, 0, 0, 1)
		poll.Consumer = wire.Consumer{Kind: wire.ConsumerGroup, ID: wire.ID(0)}
		commit := &wire.StoreConsumerOffset{Consumer: poll.Consumer, Stream: stream, Topic: topic, Partition: wire.SomePartition(0)}
		currentOwner := func() uint64 {
			a := as(0, poll)
			if a.code() != 0 || len(a.body) < 40 {
				t.Fatalf("poll: %v, %x", a.code(), a.body)
			}
			return binary.LittleEndian.Uint64(a.body[24:])
		}

		joined := s.do(link, join).h.Op
		old.must(join, nil)
		if first := currentOwner(); first != joined {
			t.Errorf("owner generation %d after a join at %d", first, joined)
		}
		s.must(link, leave)
		s.must(link, join)
		returned := old.must(leave, nil).h.Op
		if second := currentOwner(); second != returned {
			t.Errorf("owner generation %d after a return at %d", second, returned)
		}
		for _, q := range []wire.Request{poll, commit} {
			if stale, current := as(joined, q).code(), as(returned, q).code(); stale != wire.ErrConsumerGroupPartitionNotOwned || current != 0 {
				t.Errorf("%v: stale %v, current %v", q.Code(), stale, current)
			}
		}
	})
}

func TestExpiryWithoutAUnitIsInMicroseconds(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		node, s := startNodes(f, nil).s[0], newLeasedSession(t)
		link := s.login(node, rootCredentials)
		expiry := func(text string) wire.Options {
			return wire.Options{{Key: wire.OptMessageExpiry, Value: wire.StringValue(text)}}
		}
		stored := func() uint64 { return node.Catalog().KafkaTopic("s.t").Config.MessageExpiry }
		s.must(link, &wire.CreateStream{Name: "s"})
		s.must(link, &wire.CreateTopic{Stream: wire.Name("s"), Name: "t", PartitionsCount: 1, Options: expiry("3600000000")})
		if stored() != 3600e6 {
			t.Errorf("created with %d", stored())
		}
		update := expiry("60000000").Append([]byte("\x01\x02\x01s\x02\x01t\x00")) // the scope, both names, and no resets
		if code := s.exchange(link, s.frame(150, 0, update)).code(); code != 0 || stored() != 60e6 {
			t.Errorf("updated to %d: %v", stored(), code)
		}
	})
}

func TestJavaClientIsToldToBindAgain(t *testing.T) {
	t.Parallel()
	node, s := start(t, nil), newLeasedSession(t)
	s.sdk = "java-sdk"
	own, other := s.login(node, rootCredentials), s.bind(node)
	s.must(own, &wire.LogoutUser{})
	for _, q := range []wire.Request{&wire.GetMe{}, &wire.CreateStream{Name: "s"}} {
		if a := s.do(other, q); a.h.Status != wire.ErrStaleClient {
			t.Errorf("%v after the session has ended: %+v", q.Code(), a)
		}
		if a := s.do(own, q); a.h.Status != wire.ErrUnauthenticated {
			t.Errorf("%v after the link's own logout: %+v", q.Code(), a)
		}
	}
	if a := s.tryBind(other, s.session, 0); a.code() != wire.ErrUnauthenticated {
		t.Errorf("bind: %v", a.code())
	}
}
