package conformance

import (
	"encoding/base64"
	"fmt"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

// clients012 are the tools of protocol 0.12.
var clients012 = []string{"python012", "rust012"}

// each012 is each for the clients of protocol 0.12.
func each012(t *testing.T, row func(*Session)) {
	t.Helper()
	t.Parallel()
	for _, tool := range clients012 {
		t.Run(tool, func(t *testing.T) {
			needs(t, tool)
			t.Parallel()
			row(connect(t, tool, shared(t), root()))
			if everything {
				row(connect(t, tool, sharedCluster(t)[1], root()))
			}
		})
	}
}

// older connects the same language's client of protocol 0.11 to the same node.
func (s *Session) older(transport string) *Session {
	s.Helper()
	l := root()
	l.Transport = transport
	return connect(s.T, s.tool[:len(s.tool)-len("012")], s.at, l)
}

// Each generation reads what the other wrote, with ids, headers and checksums intact, over TCP, QUIC, WebSocket and HTTP.
func TestT01BothOnOneTopic(t *testing.T) {
	each012(t, func(s *Session) {
		for _, transport := range []string{"tcp", "quic", "websocket", "http"} {
			l := root()
			l.Transport = transport
			writers := []*Session{s.As(l), s.older(transport)}
			stream, topic := s.NewTopic(1)
			var want []Message
			id := "34028236692093846346337460743176821%d%d00"
			if transport == "http" { // where Iggy's clients cannot encode more than 64 bits
				id = "1844674407370955%d%d00"
			}
			for i, w := range writers {
				batch := Texts("a", "bb", string(make([]byte, 70_000)))
				for j := range batch {
					batch[j].ID, batch[j].Offset = fmt.Sprintf(id, i, j), uint64(len(want)+j)
					batch[j].Headers = []Header{{Value{"string", []byte("writer")}, Value{"uint16", []byte{byte(i), byte(j)}}}}
				}
				w.Send(stream, topic, 0, batch...)
				want = append(want, batch...)
			}
			got := writers[0].Read(stream, topic, 0, first, 10).Messages
			s.Is("what 0.11 reads over "+transport, writers[1].Read(stream, topic, 0, first, 10).Messages, got)
			for i, sum := range verifiedChecksums(s, stream, topic) {
				want[i].Checksum, want[i].Timestamp = sum, got[i].Timestamp
			}
			s.Is("what 0.12 reads over "+transport, got, want)
		}
	})
}

// verifiedChecksums recomputes the checksums of the batches and messages of partition 0, and returns those of the messages.
func verifiedChecksums(s *Session, stream, topic string) (sums []string) {
	s.Helper()
	r, err := harness.LoginRaw(s.Context(), s.at.TCP)
	must(s.T, err)
	defer r.Close()
	var polled wire.PolledMessages
	must(s.T, r.Call(s.Context(), &wire.PollMessages{
		Consumer: wire.SingleConsumer(wire.ID(1)), Stream: wire.Name(stream), Topic: wire.Name(topic), Partition: wire.SomePartition(0),
		Strategy: wire.FromFirst(), Count: 1000,
	}, &polled))
	for batch := range polled.Batches() {
		must(s.T, batch.Verify())
	}
	for m := range polled.Messages() {
		sums = append(sums, fmt.Sprint(m.Checksum))
	}
	return sums
}

// A group with members of both generations shares its partitions, and one member continues at the offsets of the other.
func TestT02MixedGroup(t *testing.T) {
	each012(t, func(s *Session) {
		stream, topic := s.NewTopic(2)
		s.CreateGroup(stream, topic, groupName)
		members := []*member{{s.As(root()), workers{stream, topic}}, {s.older("tcp"), workers{stream, topic}}}
		for _, m := range members {
			m.JoinGroup(stream, topic, groupName)
		}
		s.Eventually("a partition for each member", func() bool {
			a, _ := members[0].assigned()
			b, _ := members[1].assigned()
			return len(a) == 1 && len(b) == 1
		})
		s.Send(stream, topic, 0, Texts("a")...)
		s.Send(stream, topic, 1, Texts("b")...)
		var got []string
		collect := func(m *member, messages int) {
			s.Helper()
			s.Eventually(fmt.Sprint(messages, " messages"), func() bool {
				got = append(got, m.work(10)...)
				return len(got) >= messages
			})
		}
		collect(members[0], 1)
		collect(members[1], 2)
		members[1].leave()
		s.Send(stream, topic, 0, Texts("c")...)
		s.Send(stream, topic, 1, Texts("d")...)
		collect(members[0], 4)
		slices.Sort(got)
		s.Is("messages", got, []string{"a", "b", "c", "d"})
	})
}

// A topic option that is reset returns to its default, and other options keep their values.
func TestT03ResetOption(t *testing.T) {
	each012(t, func(s *Session) {
		stream := s.NewStream()
		s.CreateTopic(stream, "t", 1, map[string]string{"message_expiry": "1000000000", "max_topic_size": "2000000000"})
		s.Do("reset_topic_options", Args{Stream: stream, Topic: "t", Reset: []string{"message_expiry"}}, nil)
		for _, reader := range []*Session{s, s.older("tcp")} {
			options := reader.GetTopic(stream, "t").Options
			s.Is("explicit", []bool{options["message_expiry"].Explicit, options["max_topic_size"].Explicit}, []bool{false, true})
		}
	})
}

// The change feed, stream keys and a replication factor above the number of nodes are refused.
func TestT04RefusedFeatures(t *testing.T) {
	each012(t, func(s *Session) {
		s.Refused(wire.ErrFeatureUnavailable).Do("get_metadata_changes", Args{}, nil)
		key := map[string]string{"encryption_key": base64.StdEncoding.EncodeToString(make([]byte, 32))}
		s.Refused(command.ErrStreamEncryptionUnavailable).Do("create_stream", Args{Stream: unique("stream"), Options: key}, nil)
		stream, nodes := s.NewStream(), len(s.older("tcp").GetClusterMetadata().Nodes)
		s.Refused(wire.ErrInvalidReplicationFactor).CreateTopic(stream, "t", 1, map[string]string{"replication_factor": fmt.Sprint(nodes + 1)})
		s.CreateTopic(stream, "t", 1, map[string]string{"replication_factor": fmt.Sprint(nodes)})
	})
}

// After another client has recreated a topic, a producer's next send goes to the new topic. After it is deleted, the send fails.
func TestT05RecreatedTopic(t *testing.T) {
	each012(t, func(s *Session) {
		stream, topic := s.NewTopic(1)
		other := s.older("tcp")
		s.Send(stream, topic, 0, Texts("a")...)
		other.DeleteTopic(stream, topic)
		other.CreateTopic(stream, topic, 1, nil)
		s.Is("offset", s.Send(stream, topic, 0, Texts("b")...).Offset, uint64(0))
		s.Is("messages", other.Read(stream, topic, 0, first, 10).Payloads(), []string{"b"})
		other.DeleteTopic(stream, topic)
		s.Refused(wire.ErrTopicIdNotFound).Send(stream, topic, 0, Texts("c")...)
	})
}

// A repeated batch of an idempotent producer is stored once, a gap or an old epoch is refused, and 0.11 clients read the batches.
func TestT06ProducerSequences(t *testing.T) {
	each012(t, func(s *Session) {
		stream, topic := s.NewTopic(1)
		send := func(s *Session, epoch uint16, sequence uint32) (r Confirmation) {
			s.Helper()
			batch := Texts(fmt.Sprint(sequence), fmt.Sprint(sequence+1))
			s.Do("send_sequenced", Args{Stream: stream, Topic: topic, Producer: &Producer{7, epoch, sequence}, Messages: batch}, &r)
			return r
		}
		s.Is("offsets", []uint64{send(s, 1, 0).Offset, send(s, 1, 2).Offset, send(s.As(root()), 1, 0).Offset}, []uint64{0, 2, 0})
		send(s.Refused(command.ErrProducerSequence), 1, 6)
		send(s.Refused(command.ErrProducerFenced), 0, 4)
		to := &Partitioning{Kind: "partition"}
		s.Do("produce_idempotently", Args{Stream: stream, Topic: topic, Partitioning: to, Count: 1, Messages: Texts("4", "5")}, nil)
		s.Is("messages", s.older("tcp").Read(stream, topic, 0, first, 10).Payloads(), []string{"0", "1", "2", "3", "4", "5"})
		s.Is("valid checksums", len(verifiedChecksums(s, stream, topic)), 6)
	})
}

// An external group stores an offset without membership, also beyond the end of the log.
func TestT07ExternalGroup(t *testing.T) {
	each012(t, func(s *Session) {
		if s.tool == "python012" {
			s.Skip("the client has no external groups")
		}
		stream, topic := s.NewTopic(1)
		s.CreateGroup(stream, topic, groupName)
		external := Consumer{"external", groupName}
		s.StoreOffset(external, stream, topic, 0, 1000)
		s.Is("offset", s.GetOffset(external, stream, topic, 0).Stored, uint64(1000))
		s.DeleteOffset(external, stream, topic, 0)
		s.Is("deleted offset", s.GetOffset(external, stream, topic, 0), nil)
	})
}

// A waiting poll returns a message that a 0.11 client sends later, and does not hold up other requests of its session.
func TestT08WaitingPoll(t *testing.T) {
	each012(t, func(s *Session) {
		if s.tool == "python012" {
			s.Skip("poll_messages of this client does not wait")
		}
		stream, topic := s.NewTopic(1)
		var got Polled
		polled := make(chan error, 1)
		go func() {
			args := Args{Stream: stream, Topic: topic, Consumer: &Consumer{"consumer", "c"}, Strategy: &next, Count: 1, Wait: 30_000_000}
			polled <- s.client.Do(s.Context(), "poll_messages", args, &got)
		}()
		s.GetStreams()
		s.older("tcp").Send(stream, topic, 0, Texts("late")...)
		must(s.T, <-polled)
		s.Is("messages", got.Payloads(), []string{"late"})
	})
}

// The client's own consumer reads all partitions of a topic that a 0.11 client wrote.
func TestT09Consumer(t *testing.T) {
	each012(t, func(s *Session) {
		stream, topic := s.NewTopic(3)
		writer := s.older("tcp")
		for p := range uint32(3) {
			writer.Send(stream, topic, p, Texts(fmt.Sprint(p))...)
		}
		var got Polled
		s.Do("consume", Args{Stream: stream, Topic: topic, Consumer: &Consumer{"group", groupName}, Strategy: &next, Count: 3}, &got.Messages)
		s.Is("messages", slices.Sorted(slices.Values(got.Payloads())), []string{"0", "1", "2"})
	})
}

// A producer that alternates between three primaries logs in once, is never refused, and ends up sending to each primary directly.
func TestT10RoutedSends(t *testing.T) {
	onCluster(t, clients012, func(n nodes) {
		var before [3]harness.Counts
		direct := func() bool {
			for i, node := range n.Nodes() {
				before[i] = node.Proxy().Counts()
			}
			for p := range uint32(3) {
				n.Send(n.stream, n.topic, p, Texts("a")...)
			}
			for i, node := range n.Nodes() {
				since := node.Proxy().Counts().Since(before[i])
				if since.Requests[wire.CodeSendMessages] != 1 || since.Requests[105] != 0 {
					return false
				}
			}
			return true
		}
		start := n.Counts()
		n.Session = n.on(0, root())
		n.Eventually("direct sends without lookups", direct)
		since := n.Counts().Since(start)
		n.Is("sends", uint64(since.Requests[wire.CodeSendMessages]), n.GetTopic(n.stream, n.topic).Messages)
		n.Is("logins", since.Registered(), 1)
	})
}

// When the node that a client logged in at is killed, its session, its group membership and its sends continue on the other nodes.
func TestT11SessionSurvivesItsNode(t *testing.T) {
	onCluster(t, clients012, func(n nodes) {
		n.CreateGroup(n.stream, n.topic, groupName)
		n.JoinGroup(n.stream, n.topic, groupName)
		member, start := n.sees(), n.Counts()
		want := numbered(6)
		for i, text := range want {
			if i == 2 {
				must(n.T, n.Node(0).Kill())
			}
			n.Send(n.stream, n.topic, 0, Texts(text)...)
		}
		n.Is("logins", n.Counts().Since(start).Registered(), 0)
		n.Is("member", n.sees(), member)
		old := connect(n.T, n.tool[:len(n.tool)-len("012")], server.Bound{TCP: n.Node(1).Addr()}, root())
		n.Is("messages", old.Read(n.stream, n.topic, 0, first, 10).Payloads(), want)
	})
}

// A send whose reply is lost is repeated on a new connection, acknowledged, and stored once.
func TestT12LostReply(t *testing.T) {
	onCluster(t, clients012, func(n nodes) {
		lost := n.Node(0).Proxy().Rule(harness.Rule{
			Match: func(f *harness.Frame) bool { return f.Dir == harness.ToClient && f.Code == wire.CodeSendMessages },
			Times: 1, Do: harness.Cut(0),
		})
		defer lost.Remove()
		n.Is("offset", n.Send(n.stream, n.topic, 0, Texts("once")...).Offset, uint64(0))
		n.Is("lost replies", lost.Hits(), 1)
		n.Is("messages", n.Read(n.stream, n.topic, 0, first, 10).Payloads(), []string{"once"})
	})
}
