package server

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

func doIn(s *leasedSession, link *raw, c command.Context, q wire.Request) answer {
	return s.exchange(link, withContext(s.requestFrame(q), c))
}

func TestNodeIsAProxyUntilTheSessionReachesThePrimary(t *testing.T) {
	onEitherClock(t, func(t *testing.T, f *fleet) {
		n := startNodes(f, nil)
		stream, topic := n.topicOn(n.login(0), 1)
		s := newLeasedSession(t)
		link := s.login(n.s[0], rootCredentials)
		// steady makes an attempt with the primary on node 1, and repeats it if an election interferes.
		steady := func(attempt func() bool) {
			t.Helper()
			eventually(t, func() bool {
				n.move(stream, topic, 0, 1)
				return attempt()
			})
		}
		var proxy command.Route
		steady(func() bool {
			proxy = s.route(link, stream, topic)
			return proxy.View%2 == 0
		})
		// A client caches only a route that is as new as its watermark.
		if proxy.Replica != 0 || proxy.MetadataPosition >= s.session || proxy.Partitions != 1 {
			t.Fatalf("route of session %d without a link to the primary: %+v", s.session, proxy)
		}
		at := command.Context{Incarnation: proxy.Incarnation, MetadataPosition: proxy.MetadataPosition}
		first := withContext(s.requestFrame(sendTo(t, stream, topic, 0, "forwarded")), at)
		if a := s.exchange(link, first); a.code() != 0 || a.head[220] != 1 || binary.LittleEndian.Uint64(a.head[224:]) != at.Incarnation {
			t.Fatalf("forwarded send: %v, header %x", a.code(), a.head)
		}

		direct := s.bind(n.s[1])
		steady(func() bool {
			r := s.route(link, stream, topic)
			return r.Replica == 1 && r.View > proxy.View && r.MetadataPosition >= s.session && r.Incarnation == proxy.Incarnation
		})
		poll := pollRequest(stream, topic, 0, 0, 1)
		store := &wire.StoreConsumerOffset{Consumer: poll.Consumer, Stream: stream, Topic: topic, Partition: poll.Partition}
		for _, q := range []wire.Request{poll, store} {
			steady(func() bool { return doIn(s, link, at, q).code() == command.ErrNotPrimary })
		}
		steady(func() bool { return s.exchange(link, first).code() == command.ErrNotPrimary })
		steady(func() bool { // the repetition of a forwarded send is recognized on another link
			a := s.exchange(direct, first)
			return a.code() == 0 && a.head[220] == 1 && a.h.Op != 0 && a.h.Op == a.h.Commit
		})
		if got := n.login(1).all(stream, topic, 0); !slices.Equal(got, []string{"forwarded"}) {
			t.Errorf("messages: %q", got)
		}

		_ = direct.nc.Close()
		steady(func() bool { return doIn(s, link, at, store).code() == 0 }) // forwarded again
		steady(func() bool {                                                // the partition entry ends with its members, and those in sync
			return bytes.HasSuffix(s.must(link, &wire.GetTopic{Stream: stream, Topic: topic}), []byte{3, 0, 1, 2, 3, 0, 1, 2})
		})
	})
}

// The link to the primary opens between a lookup and the request that follows its route.
func TestProxyRouteIsHonouredAfterTheLinkOpens(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n := startNodes(f, nil)
		stream, topic := n.topicOn(n.login(0), 1)
		n.move(stream, topic, 0, 1)
		s := newLeasedSession(t)
		link := s.login(n.s[0], rootCredentials)
		proxy := s.route(link, stream, topic)
		if proxy.Replica != 0 {
			t.Fatalf("route without a link to the primary: %+v", proxy)
		}
		s.bind(n.s[1])
		eventually(t, func() bool { return s.route(link, stream, topic).Replica == 1 })
		at := command.Context{Incarnation: proxy.Incarnation, MetadataPosition: proxy.MetadataPosition}
		poll := pollRequest(stream, topic, 0, 0, 1)
		store := &wire.StoreConsumerOffset{Consumer: poll.Consumer, Stream: stream, Topic: topic, Partition: poll.Partition}
		for _, q := range []wire.Request{sendTo(t, stream, topic, 0, "a"), poll, store} {
			if code := doIn(s, link, at, q).code(); code != 0 {
				t.Errorf("%v on the proxy route: %v", q.Code(), code)
			}
		}
	})
}

func TestStaleContextsAreRefused(t *testing.T) {
	t.Parallel()
	node := start(t, nil)
	s := newLeasedSession(t)
	link := s.login(node, rootCredentials)
	join, id := s.createGroup(link), wire.ID(0)
	old := s.route(link, id, id).Incarnation
	s.must(link, &wire.DeletePartitions{Stream: id, Topic: id, PartitionsCount: 2})
	if a := doIn(s, link, command.Context{Incarnation: old}, sendTo(t, id, id, 0, "x")); a.code() != command.ErrStaleIncarnation {
		t.Errorf("send to a deleted partition: %v", a.code())
	}
	s.must(link, &wire.CreatePartitions{Stream: id, Topic: id, PartitionsCount: 1})
	s.must(link, join)
	now := command.Context{Incarnation: s.route(link, id, id).Incarnation}

	send := sendTo(t, id, id, 0, "x")
	poll := pollRequest(id, id, 0, 0, 1)
	poll.Consumer = wire.GroupConsumer(id)
	store := &wire.StoreConsumerOffset{Consumer: poll.Consumer, Stream: id, Topic: id, Partition: poll.Partition}
	for _, q := range []wire.Request{send, poll, store, new(store.Target())} {
		for _, incarnation := range []uint64{0, old, now.Incarnation + 1, 1 << 62} {
			if a := doIn(s, link, command.Context{Incarnation: incarnation}, q); a.code() != command.ErrStaleIncarnation || a.head[220] != 0 {
				t.Errorf("%v for incarnation %d of %d: %v", q.Code(), incarnation, now.Incarnation, a.code())
			}
		}
		if a := doIn(s, link, now, q); a.code() != 0 {
			t.Errorf("%v: %v", q.Code(), a.code())
		}
	}

	body := doIn(s, link, now, poll).body
	polled := command.Context{Incarnation: binary.LittleEndian.Uint64(body[16:]), OwnerGeneration: binary.LittleEndian.Uint64(body[24:])}
	if polled.Incarnation != now.Incarnation || polled.OwnerGeneration == 0 || doIn(s, link, polled, store).code() != 0 {
		t.Fatalf("context of a poll: %+v", polled)
	}
	s.must(link, &wire.LeaveConsumerGroup{Stream: id, Topic: id, Group: id})
	s.must(link, join)
	for _, q := range []wire.Request{poll, store, pollRequest(id, id, 0, 0, 1)} {
		if a := doIn(s, link, polled, q); a.code() != wire.ErrConsumerGroupPartitionNotOwned {
			t.Errorf("%v for an earlier ownership: %v", q.Code(), a.code())
		}
	}
}

func TestProtocol012RefusesCommandsOf011(t *testing.T) {
	t.Parallel()
	node := start(t, nil)
	s := newLeasedSession(t)
	link := s.login(node, rootCredentials)
	s.createGroup(link)
	id := wire.ID(0)
	for _, q := range []wire.Request{
		&wire.AttachConsumerSession{}, &wire.UpdateUser{}, &wire.FlushUnsavedBuffer{}, &wire.UpdateStream{Name: "x"}, &wire.PurgeStream{},
		&wire.UpdateTopic{Name: "x"}, &wire.PurgeTopic{}, routeRequest(id, id, 0), &wire.Capabilities{},
		&wire.PollMessagesOnPrimary{PollMessages: *pollRequest(id, id, 0, 0, 1)},
	} {
		if a := s.do(link, q); a.h.Status != wire.ErrInvalidCommand {
			t.Errorf("%v: %+v", q.Code(), a)
		}
	}
	body := loginBody("iggy", "iggy").Append(nil)
	login := wire.AppendRequest(nil, wire.RequestHeader{Client: s.client, Operation: wire.OpRegister}, body)
	if a := s.exchange(link, login); a.eviction != wire.EvictIncompatibleProtocol {
		t.Errorf("login of protocol 0.11 in a session of 0.12: %+v", a)
	}
	s.must(link, &wire.GetStreams{})
}

func TestOnlyTheRustSDKGetsProxyRoutes(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n := startNodes(f, nil)
		stream, topic := n.topicOn(n.login(0), 1)
		n.move(stream, topic, 0, 1)
		for sdk, want := range map[string][2]uint8{"rust-sdk": {0, 2}, "go-sdk": {1, 1}, "unknown": {1, 1}} {
			s := newLeasedSession(t)
			s.sdk = sdk
			for i, link := range []*raw{s.login(n.s[0], rootCredentials), s.bind(n.s[2])} {
				if r := s.route(link, stream, topic); r.Replica != want[i] || (r.MetadataPosition >= s.session) != (want[i] == 1) {
					t.Errorf("%s, link %d of session %d: %+v", sdk, i, s.session, r)
				}
			}
		}
	})
}
