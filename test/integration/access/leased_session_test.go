package access

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

func TestBindRefusalsAffectNobody(t *testing.T) {
	t.Parallel()
	node := fleet.Start(t, nil)
	owner := fleet.NewLeasedSession(t)
	first := owner.Login(node, fleet.RootCredentials)
	owner.Must(first, owner.CreateGroup(first))
	owner.Must(first, &wire.CreateUser{Username: "bob", Password: "bob", Status: wire.UserActive})
	_ = first.Conn.Close()
	fleet.Eventually(t, func() bool { return !node.Broker.HasLink(owner.Client) })

	guesser, unknown, link := *owner, fleet.NewLeasedSession(t), fleet.Dial(t, node)
	guesser.Secret[31] = 1
	for name, a := range map[string]fleet.Answer{
		"a wrong secret":                  guesser.TryBind(link, owner.Session, 1<<63),
		"another number":                  owner.TryBind(link, owner.Session+1, 0),
		"a session of the distant future": unknown.TryBind(link, 1<<63, 1<<63),
		"a request after these":           guesser.Do(link, &wire.GetStreams{}),
	} {
		if a.Code() != wire.ErrUnauthenticated {
			t.Errorf("%s: %v", name, a.Code())
		}
	}
	if a := guesser.TryLogin(link, "\x03bob\x03bob\x00\x00\x00\x00"); a.Eviction != wire.EvictSessionError {
		t.Errorf("another user's login with the client id: %+v", a)
	}

	if a := owner.TryBind(link, 0, 0); a.Code() != 0 || !node.Broker.HasLink(owner.Client) { // as after a lost login reply
		t.Errorf("bind without a number: %v", a.Code())
	}
	owner.Login(node, fleet.RootCredentials)
	if !owner.IsMember(node) {
		t.Error("the session has left its group")
	}
}

func TestLeasedSessionEndsWithItsCredential(t *testing.T) {
	t.Parallel()
	node := fleet.Start(t, nil)
	root := fleet.Login(t, node)
	var token wire.RawToken
	root.Must(&wire.CreatePersonalAccessToken{Name: "token"}, &token)
	root.Must(&wire.CreateUser{Username: "bob", Password: "bob", Status: wire.UserActive}, nil)
	withToken := string(rune(len(token.Token))) + token.Token + "\x00\x00\x00\x00"
	for credentials, end := range map[string]wire.Request{
		withToken:                        &wire.DeletePersonalAccessToken{Name: "token"},
		"\x03bob\x03bob\x00\x00\x00\x00": &wire.UpdateUser{User: wire.Name("bob"), Status: new(wire.UserInactive)},
	} {
		s := fleet.NewLeasedSession(t)
		links := []*fleet.Raw{s.Login(node, credentials), s.Bind(node)}
		root.Must(end, nil)
		for _, link := range links {
			if a := s.Do(link, &wire.GetMe{}); a.Header.Status != wire.ErrUnauthenticated {
				t.Errorf("request after %v: %+v", end.Code(), a)
			}
		}
		if a := s.TryBind(links[0], s.Session, 0); a.Code() != wire.ErrUnauthenticated {
			t.Errorf("bind after %v: %v", end.Code(), a.Code())
		}
	}
}

func TestRepeatedChangesOfALeasedSession(t *testing.T) {
	t.Parallel()
	node := fleet.Start(t, nil)
	s := fleet.NewLeasedSession(t)
	link, other := s.Login(node, fleet.RootCredentials), s.Bind(node)
	committed := func(a fleet.Answer) bool {
		return a.Head[220] == 1 && a.Header.Op != 0 && a.Header.Op == a.Header.Commit && a.Header.Status == 0
	}
	const rename = "\x02\x01\x04\x00\x00\x00\x00\x00\x02\x04\x00\x00\x00name\x02\x01\x00\x00\x00r" // stream 0, no resets, name = "r"
	frames := [][]byte{
		s.RequestFrame(&wire.CreateStream{Name: "s"}),
		s.RequestFrame(&wire.CreateStream{Name: "s"}), // a committed refusal
		s.RequestFrame(&wire.CreateTopic{Stream: wire.ID(0), Name: "t", PartitionsCount: 3}),
		s.RequestFrame(&wire.CreateUser{Username: "bob", Password: "bob", Status: wire.UserActive}),
		s.Frame(150, 0, []byte(rename)),
	}
	for i, frame := range frames {
		first, again := s.Exchange(link, frame), s.Exchange(other, frame)
		if !committed(first) || !committed(again) || again.Header.Op != first.Header.Op || !bytes.Equal(again.Body, first.Body) ||
			bytes.HasPrefix(first.Body, []byte{0, 0, 0, 0}) == (i == 1) {
			t.Errorf("request %d: first %+v %x, again %+v %x", i, first.Header, first.Body, again.Header, again.Body)
		}
	}
	if node.Machine.Catalog().Stream(wire.Name("r")) == nil {
		t.Error("the stream was not renamed")
	}
	token := s.RequestFrame(&wire.CreatePersonalAccessToken{Name: "token"})
	s.Exchange(link, token)
	if a := s.Exchange(other, token); !committed(a) || a.Code() != wire.ErrPersonalAccessTokenAlreadyExists {
		t.Errorf("repeated creation of a token: %v, %+v", a.Code(), a.Header)
	}
	if a := s.Exchange(other, frames[0]); committed(a) || a.Code() != 85 {
		t.Errorf("a request without a receipt: %v, %+v", a.Code(), a.Header)
	}
}

// A session lives on a follower after the loss of the node that took its login and led the metadata. A silent one expires.
func TestLeaseOutlivesItsLoginNode(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, func(c *server.Config) { c.Heartbeat.Interval = 2 * time.Second })
		lost := n.Leader()
		active, silent := fleet.NewLeasedSession(t), fleet.NewLeasedSession(t)
		first := active.Login(n.S[lost], fleet.RootCredentials)
		join := active.CreateGroup(first)
		active.Must(first, join)
		silent.Must(silent.Login(n.S[lost], fleet.RootCredentials), join)
		n.Halt(lost)

		follower := n.S[3-lost-n.Leader()]
		link := active.Bind(follower)
		fleet.Eventually(t, func() bool {
			active.Must(link, &wire.Ping{})
			return !silent.IsMember(follower)
		})
		if a := silent.TryBind(fleet.Dial(t, follower), silent.Session, 0); a.Code() != wire.ErrUnauthenticated {
			t.Errorf("bind of an expired session: %v", a.Code())
		}
		var assigned wire.GroupAssignment
		payload := active.Must(link, &wire.SyncConsumerGroup{Stream: join.Stream, Topic: join.Topic, Group: join.Group})
		if err := assigned.Decode(payload); err != nil || !slices.Equal(assigned.Partitions, []uint32{0, 1}) {
			t.Errorf("the remaining member has %v, %v", assigned.Partitions, err)
		}
	})
}

// A partition goes to a member of protocol 0.11 and comes back. The primary then rejects requests of the first ownership, also when
// another node forwards them.
func TestStaleOwnerGeneration(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		old := n.Login(0)
		stream, topic := n.TopicOn(old, 1)
		old.Send(stream, topic, wire.PartitionID(0), "a")
		old.Must(&wire.CreateConsumerGroup{Stream: stream, Topic: topic, Name: "g"}, nil)
		join := &wire.JoinConsumerGroup{Stream: stream, Topic: topic, Group: wire.ID(0)}
		leave := (*wire.LeaveConsumerGroup)(join)
		node := n.S[(n.Settled(stream, topic)[0]+1)%3]
		_, created := node.Machine.Catalog().Topic(stream, topic)

		s := fleet.NewLeasedSession(t)
		link := s.Login(node, fleet.RootCredentials)
		as := func(owner uint64, q wire.Request) fleet.Answer {
			frame := s.RequestFrame(q)
			binary.LittleEndian.PutUint64(frame[200:], created.Partitions[0].Created)
			binary.LittleEndian.PutUint64(frame[208:], owner)
			return s.Exchange(link, frame)
		}
		poll := fleet.PollRequest(stream, topic, 0, 0, 1)
		poll.Consumer = wire.Consumer{Kind: wire.ConsumerGroup, ID: wire.ID(0)}
		commit := &wire.StoreConsumerOffset{Consumer: poll.Consumer, Stream: stream, Topic: topic, Partition: wire.SomePartition(0)}
		currentOwner := func() uint64 {
			a := as(0, poll)
			if a.Code() != 0 || len(a.Body) < 40 {
				t.Fatalf("poll: %v, %x", a.Code(), a.Body)
			}
			return binary.LittleEndian.Uint64(a.Body[24:])
		}

		joined := s.Do(link, join).Header.Op
		old.Must(join, nil)
		if first := currentOwner(); first != joined {
			t.Errorf("owner generation %d after a join at %d", first, joined)
		}
		s.Must(link, leave)
		s.Must(link, join)
		returned := old.Must(leave, nil).Header.Op
		if second := currentOwner(); second != returned {
			t.Errorf("owner generation %d after a return at %d", second, returned)
		}
		for _, q := range []wire.Request{poll, commit} {
			if stale, current := as(joined, q).Code(), as(returned, q).Code(); stale != wire.ErrConsumerGroupPartitionNotOwned || current != 0 {
				t.Errorf("%v: stale %v, current %v", q.Code(), stale, current)
			}
		}
	})
}

func TestExpiryWithoutAUnitIsInMicroseconds(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		node, s := fleet.StartNodes(f, nil).S[0], fleet.NewLeasedSession(t)
		link := s.Login(node, fleet.RootCredentials)
		expiry := func(text string) wire.Options {
			return wire.Options{{Key: wire.OptMessageExpiry, Value: wire.StringValue(text)}}
		}
		stored := func() uint64 { return node.Catalog().KafkaTopic("s.t").Config.MessageExpiry }
		s.Must(link, &wire.CreateStream{Name: "s"})
		s.Must(link, &wire.CreateTopic{Stream: wire.Name("s"), Name: "t", PartitionsCount: 1, Options: expiry("3600000000")})
		if stored() != 3600e6 {
			t.Errorf("created with %d", stored())
		}
		update := expiry("60000000").Append([]byte("\x01\x02\x01s\x02\x01t\x00")) // the scope, both names, and no resets
		if code := s.Exchange(link, s.Frame(150, 0, update)).Code(); code != 0 || stored() != 60e6 {
			t.Errorf("updated to %d: %v", stored(), code)
		}
	})
}

func TestJavaClientIsToldToBindAgain(t *testing.T) {
	t.Parallel()
	node, s := fleet.Start(t, nil), fleet.NewLeasedSession(t)
	s.Sdk = "java-sdk"
	own, other := s.Login(node, fleet.RootCredentials), s.Bind(node)
	s.Must(own, &wire.LogoutUser{})
	for _, q := range []wire.Request{&wire.GetMe{}, &wire.CreateStream{Name: "s"}} {
		if a := s.Do(other, q); a.Header.Status != wire.ErrStaleClient {
			t.Errorf("%v after the session has ended: %+v", q.Code(), a)
		}
		if a := s.Do(own, q); a.Header.Status != wire.ErrUnauthenticated {
			t.Errorf("%v after the link's own logout: %+v", q.Code(), a)
		}
	}
	if a := s.TryBind(other, s.Session, 0); a.Code() != wire.ErrUnauthenticated {
		t.Errorf("bind: %v", a.Code())
	}
}
