package cluster

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

func doIn(s *fleet.LeasedSession, link *fleet.Raw, c command.Context, q wire.Request) fleet.Answer {
	return s.Exchange(link, fleet.WithContext(s.RequestFrame(q), c))
}

func TestNodeIsAProxyUntilTheSessionReachesThePrimary(t *testing.T) {
	fleet.OnEitherClock(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		stream, topic := n.TopicOn(n.Login(0), 1)
		s := fleet.NewLeasedSession(t)
		link := s.Login(n.S[0], fleet.RootCredentials)
		// steady makes an attempt with the primary on node 1, and repeats it if an election interferes.
		steady := func(attempt func() bool) {
			t.Helper()
			fleet.Eventually(t, func() bool {
				n.Move(stream, topic, 0, 1)
				return attempt()
			})
		}
		var proxy command.Route
		steady(func() bool {
			proxy = s.Route(link, stream, topic)
			return proxy.View%2 == 0
		})
		// A client caches only a route that is as new as its watermark.
		if proxy.Replica != 0 || proxy.MetadataPosition >= s.Session || proxy.Partitions != 1 {
			t.Fatalf("route of session %d without a link to the primary: %+v", s.Session, proxy)
		}
		at := command.Context{Incarnation: proxy.Incarnation, MetadataPosition: proxy.MetadataPosition}
		first := fleet.WithContext(s.RequestFrame(fleet.SendTo(t, stream, topic, 0, "forwarded")), at)
		if a := s.Exchange(link, first); a.Code() != 0 || a.Head[220] != 1 || binary.LittleEndian.Uint64(a.Head[224:]) != at.Incarnation {
			t.Fatalf("forwarded send: %v, header %x", a.Code(), a.Head)
		}

		direct := s.Bind(n.S[1])
		steady(func() bool {
			r := s.Route(link, stream, topic)
			return r.Replica == 1 && r.View > proxy.View && r.MetadataPosition >= s.Session && r.Incarnation == proxy.Incarnation
		})
		poll := fleet.PollRequest(stream, topic, 0, 0, 1)
		store := &wire.StoreConsumerOffset{Consumer: poll.Consumer, Stream: stream, Topic: topic, Partition: poll.Partition}
		for _, q := range []wire.Request{poll, store} {
			steady(func() bool { return doIn(s, link, at, q).Code() == command.ErrNotPrimary })
		}
		steady(func() bool { return s.Exchange(link, first).Code() == command.ErrNotPrimary })
		steady(func() bool { // the repetition of a forwarded send is recognized on another link
			a := s.Exchange(direct, first)
			return a.Code() == 0 && a.Head[220] == 1 && a.Header.Op != 0 && a.Header.Op == a.Header.Commit
		})
		if got := n.Login(1).All(stream, topic, 0); !slices.Equal(got, []string{"forwarded"}) {
			t.Errorf("messages: %q", got)
		}

		_ = direct.Conn.Close()
		steady(func() bool { return doIn(s, link, at, store).Code() == 0 }) // forwarded again
		steady(func() bool {                                                // the partition entry ends with its members, and those in sync
			return bytes.HasSuffix(s.Must(link, &wire.GetTopic{Stream: stream, Topic: topic}), []byte{3, 0, 1, 2, 3, 0, 1, 2})
		})
	})
}

// The link to the primary opens between a lookup and the request that follows its route.
func TestProxyRouteIsHonouredAfterTheLinkOpens(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		stream, topic := n.TopicOn(n.Login(0), 1)
		n.Move(stream, topic, 0, 1)
		s := fleet.NewLeasedSession(t)
		link := s.Login(n.S[0], fleet.RootCredentials)
		proxy := s.Route(link, stream, topic)
		if proxy.Replica != 0 {
			t.Fatalf("route without a link to the primary: %+v", proxy)
		}
		s.Bind(n.S[1])
		fleet.Eventually(t, func() bool { return s.Route(link, stream, topic).Replica == 1 })
		at := command.Context{Incarnation: proxy.Incarnation, MetadataPosition: proxy.MetadataPosition}
		poll := fleet.PollRequest(stream, topic, 0, 0, 1)
		store := &wire.StoreConsumerOffset{Consumer: poll.Consumer, Stream: stream, Topic: topic, Partition: poll.Partition}
		for _, q := range []wire.Request{fleet.SendTo(t, stream, topic, 0, "a"), poll, store} {
			if code := doIn(s, link, at, q).Code(); code != 0 {
				t.Errorf("%v on the proxy route: %v", q.Code(), code)
			}
		}
	})
}

func TestStaleContextsAreRefused(t *testing.T) {
	t.Parallel()
	node := fleet.Start(t, nil)
	s := fleet.NewLeasedSession(t)
	link := s.Login(node, fleet.RootCredentials)
	join, id := s.CreateGroup(link), wire.ID(0)
	old := s.Route(link, id, id).Incarnation
	s.Must(link, &wire.DeletePartitions{Stream: id, Topic: id, PartitionsCount: 2})
	if a := doIn(s, link, command.Context{Incarnation: old}, fleet.SendTo(t, id, id, 0, "x")); a.Code() != command.ErrStaleIncarnation {
		t.Errorf("send to a deleted partition: %v", a.Code())
	}
	s.Must(link, &wire.CreatePartitions{Stream: id, Topic: id, PartitionsCount: 1})
	s.Must(link, join)
	now := command.Context{Incarnation: s.Route(link, id, id).Incarnation}

	send := fleet.SendTo(t, id, id, 0, "x")
	poll := fleet.PollRequest(id, id, 0, 0, 1)
	poll.Consumer = wire.GroupConsumer(id)
	store := &wire.StoreConsumerOffset{Consumer: poll.Consumer, Stream: id, Topic: id, Partition: poll.Partition}
	for _, q := range []wire.Request{send, poll, store, new(store.Target())} {
		for _, incarnation := range []uint64{0, old, now.Incarnation + 1, 1 << 62} {
			if a := doIn(s, link, command.Context{Incarnation: incarnation}, q); a.Code() != command.ErrStaleIncarnation || a.Head[220] != 0 {
				t.Errorf("%v for incarnation %d of %d: %v", q.Code(), incarnation, now.Incarnation, a.Code())
			}
		}
		if a := doIn(s, link, now, q); a.Code() != 0 {
			t.Errorf("%v: %v", q.Code(), a.Code())
		}
	}

	body := doIn(s, link, now, poll).Body
	polled := command.Context{Incarnation: binary.LittleEndian.Uint64(body[16:]), OwnerGeneration: binary.LittleEndian.Uint64(body[24:])}
	if polled.Incarnation != now.Incarnation || polled.OwnerGeneration == 0 || doIn(s, link, polled, store).Code() != 0 {
		t.Fatalf("context of a poll: %+v", polled)
	}
	s.Must(link, &wire.LeaveConsumerGroup{Stream: id, Topic: id, Group: id})
	s.Must(link, join)
	for _, q := range []wire.Request{poll, store, fleet.PollRequest(id, id, 0, 0, 1)} {
		if a := doIn(s, link, polled, q); a.Code() != wire.ErrConsumerGroupPartitionNotOwned {
			t.Errorf("%v for an earlier ownership: %v", q.Code(), a.Code())
		}
	}
}

func TestProtocol012RefusesCommandsOf011(t *testing.T) {
	t.Parallel()
	node := fleet.Start(t, nil)
	s := fleet.NewLeasedSession(t)
	link := s.Login(node, fleet.RootCredentials)
	s.CreateGroup(link)
	id := wire.ID(0)
	for _, q := range []wire.Request{
		&wire.AttachConsumerSession{}, &wire.UpdateUser{}, &wire.FlushUnsavedBuffer{}, &wire.UpdateStream{Name: "x"}, &wire.PurgeStream{},
		&wire.UpdateTopic{Name: "x"}, &wire.PurgeTopic{}, routeRequest(id, id, 0), &wire.Capabilities{},
		&wire.PollMessagesOnPrimary{PollMessages: *fleet.PollRequest(id, id, 0, 0, 1)},
	} {
		if a := s.Do(link, q); a.Header.Status != wire.ErrInvalidCommand {
			t.Errorf("%v: %+v", q.Code(), a)
		}
	}
	body := fleet.LoginBody("iggy", "iggy").Append(nil)
	login := wire.AppendRequest(nil, wire.RequestHeader{Client: s.Client, Operation: wire.OpRegister}, body)
	if a := s.Exchange(link, login); a.Eviction != wire.EvictIncompatibleProtocol {
		t.Errorf("login of protocol 0.11 in a session of 0.12: %+v", a)
	}
	s.Must(link, &wire.GetStreams{})
}

func TestProxyRoutesDependOnTheSDK(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		stream, topic := n.TopicOn(n.Login(0), 1)
		n.Move(stream, topic, 0, 1)
		for sdk, want := range map[string][2]uint8{"rust-sdk": {0, 2}, "go-sdk": {0, 2}, "unknown": {1, 1}} {
			s := fleet.NewLeasedSession(t)
			s.Sdk = sdk
			for i, link := range []*fleet.Raw{s.Login(n.S[0], fleet.RootCredentials), s.Bind(n.S[2])} {
				if r := s.Route(link, stream, topic); r.Replica != want[i] || (r.MetadataPosition < s.Session) != (sdk == "rust-sdk") {
					t.Errorf("%s, link %d of session %d: %+v", sdk, i, s.Session, r)
				}
			}
		}
	})
}
