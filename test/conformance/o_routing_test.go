package conformance

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/speed"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

// partition names one of the row's topic.
func (n nodes) partition(id uint32) harness.Partition {
	return harness.Partition{Stream: wire.Name(n.stream), Topic: wire.Name(n.topic), ID: id}
}

// With leader placement, a topic created after a metadata leader change has its primaries on the new leader and accepts messages
// immediately.
func TestO01TopicOfANewLeader(t *testing.T) {
	eachCluster(t, ours, func(n nodes) {
		to := n.backup()
		must(n.T, n.TransferMetadata(n.Context(), to))
		stream, topic := n.NewTopic(3)
		for p := range uint32(3) {
			n.Send(stream, topic, p, Texts("a")...)
			g, err := n.Primary(n.Context(), harness.Partition{Stream: wire.Name(stream), Topic: wire.Name(topic), ID: p})
			must(n.T, err)
			n.Is("primary", g.Primary, to)
		}
	})
}

// apart has a member of a group whose session is on the leader of the metadata, and a partition with its primary on another node.
func apart(t *testing.T, row func(n nodes, m *member, partition uint32)) {
	t.Helper()
	eachCluster(t, connecting, func(n nodes) {
		must(n.T, n.TransferMetadata(n.Context(), 0))
		n.CreateGroup(n.stream, n.topic, groupName)
		row(n, n.join(workers{n.stream, n.topic}), 1)
	})
}

// sees is how the group shows its only member.
func (n nodes) sees() (id uint32) {
	n.Helper()
	g := n.GetGroup(n.stream, n.topic, groupName)
	if len(g.List) != 1 {
		n.Fatalf("members: %+v", g.List)
	}
	return g.List[0].ID
}

// gets waits until the member has polled a text, and gives how long that took.
func (m *member) gets(text string) time.Duration {
	m.Helper()
	began := time.Now()
	m.Eventually(text, func() bool { return strings.Contains(strings.Join(m.work(10), " "), text) })
	return time.Since(began)
}

// budget is what a message may take from its acknowledgement to a member of a group.
const budget = 5 * time.Second

// A group member that polls with auto-commit receives messages within seconds, even if its session and the primary are on different nodes.
func TestO02SessionAndPrimaryApart(t *testing.T) {
	apart(t, func(n nodes, m *member, partition uint32) {
		for i := range 5 {
			text := fmt.Sprint("message ", i)
			n.Send(n.stream, n.topic, partition, Texts(text)...)
			if took := m.gets(text); took > harness.Slack(budget) {
				speed.Missed(n, "%s took %v", text, took)
			}
		}
	})
}

// Those polls do not move the session, and the member keeps its identity.
func TestO03SessionStays(t *testing.T) {
	apart(t, func(n nodes, m *member, partition uint32) {
		before, me := n.sees(), m.GetMe()
		n.Send(n.stream, n.topic, partition, Texts("a")...)
		m.gets("a")
		n.Is("member", n.sees(), before)
		n.Is("address", m.GetMe().Address, me.Address)
	})
}

// The offset committed by such a poll is replicated to every node.
func TestO04OffsetReachesAll(t *testing.T) {
	apart(t, func(n nodes, m *member, partition uint32) {
		n.Send(n.stream, n.topic, partition, Texts("a", "b")...)
		m.gets("b")
		for _, node := range n.Nodes() {
			harness.Eventually(n.T, patience, "the offset on "+node.Name, func(ctx context.Context) error {
				var got wire.OffsetReply
				err := node.Call(ctx, &wire.GetConsumerOffset{
					Consumer: wire.GroupConsumer(wire.Name(groupName)), Stream: wire.Name(n.stream), Topic: wire.Name(n.topic),
					Partition: wire.SomePartition(partition),
				}, &got)
				if err == nil && got.StoredOffset != 1 {
					return harness.ErrNotYet
				}
				return err
			})
		}
	})
}

// When the primary dies, the member continues from the new primary and keeps its session.
func TestO05PrimaryDiesUnderAMember(t *testing.T) {
	apart(t, func(n nodes, m *member, partition uint32) {
		n.Send(n.stream, n.topic, partition, Texts("a")...)
		m.gets("a")
		before := n.sees()
		must(n.T, n.Node(1).Kill())
		n.Eventually("a message from the next primary", func() bool {
			// Released clients hand it to the caller that the outcome of a request is unknown, also that of a poll which commits.
			to := &Partitioning{Kind: "partition", ID: partition}
			err := n.client.Do(n.Context(), "send_messages", Args{Stream: n.stream, Topic: n.topic, Partitioning: to, Messages: Texts("b")}, nil)
			a := m.args()
			a.Partition, a.Count, a.AutoCommit = partition, 10, true
			var got Polled
			return errors.Join(err, m.client.Do(n.Context(), "poll_messages", a, &got)) == nil && len(got.Messages) > 0
		})
		n.Is("member", n.sees(), before)
	})
}

// A primary lookup returns a transient error while there is no primary, and then returns the new one.
func TestO06RouteInAnElection(t *testing.T) {
	eachCluster(t, ours, func(n nodes) {
		r, err := harness.LoginRaw(n.Context(), n.Node(0).Direct())
		must(n.T, err)
		defer r.Close()
		before, err := harness.Route(n.Context(), r, n.partition(1))
		must(n.T, err)
		n.Is("primary", before, n.Node(1).Name)
		must(n.T, n.Node(1).Kill())
		harness.Eventually(n.T, patience, "another primary", func(ctx context.Context) error {
			now, err := harness.Route(ctx, r, n.partition(1))
			if err != nil && !errors.Is(err, wire.ErrTransientNotAccepted) {
				n.Fatalf("in the election it is told %v", err)
			}
			if now == before {
				return harness.ErrNotYet
			}
			return err
		})
	})
}

// attached has a data connection that works for the session of another one, on the primary of partition 1.
func attached(t *testing.T, row func(n nodes, parent, link *harness.Raw, poll func() (wire.PolledMessages, error))) {
	t.Helper()
	eachCluster(t, ours, func(n nodes) {
		parent, err := harness.LoginRaw(n.Context(), n.Node(0).Direct())
		must(n.T, err)
		defer parent.Close()
		link, err := harness.LoginRaw(n.Context(), n.Node(1).Direct())
		must(n.T, err)
		defer link.Close()
		n.CreateGroup(n.stream, n.topic, groupName)
		must(n.T, parent.Call(n.Context(), &wire.JoinConsumerGroup{
			Stream: wire.Name(n.stream), Topic: wire.Name(n.topic), Group: wire.Name(groupName),
		}, nil))
		request := wire.PollMessages{
			Consumer: wire.GroupConsumer(wire.Name(groupName)), Stream: wire.Name(n.stream), Topic: wire.Name(n.topic),
			Partition: wire.SomePartition(1), Strategy: wire.FromNext(), Count: 10, AutoCommit: true,
		}
		row(n, parent, link, func() (got wire.PolledMessages, err error) {
			var route wire.Route
			if err := parent.Call(n.Context(), &wire.GetPollRouting{PollMessages: request}, &route); err == nil {
				must(n.T, link.Call(n.Context(), &wire.AttachConsumerSession{Attachment: route.Session}, nil))
			}
			err = link.Call(n.Context(), &wire.PollMessagesOnPrimary{PollMessages: request}, &got)
			return got, err
		})
	})
}

// A data connection cannot attach before login, to another user's session, or to a stale session.
func TestO07WrongAttachment(t *testing.T) {
	attached(t, func(n nodes, parent, link *harness.Raw, _ func() (wire.PolledMessages, error)) {
		attach := func(r *harness.Raw, session uint64, want wire.ErrorCode) {
			n.Helper()
			request := &wire.AttachConsumerSession{Attachment: wire.Attachment{ClientID: parent.Client, Session: session}}
			if err := r.Call(n.Context(), request, nil); !errors.Is(err, want) {
				n.Errorf("got %v, want %v", err, want)
			}
		}
		attach(link, parent.Session+1, wire.ErrStaleClient)
		stranger, err := harness.DialRaw(n.Context(), n.Node(1).Direct())
		must(n.T, err)
		defer stranger.Close()
		attach(stranger, parent.Session, wire.ErrUnauthenticated)
		l := n.NewUser(nil)
		must(n.T, stranger.Login(n.Context(), l.Username, l.Password))
		attach(stranger, parent.Session, wire.ErrStaleClient)
	})
}

// A data connection that polls after its member has left gets no messages, and is told to refresh its assignment.
func TestO08PollAfterLeaving(t *testing.T) {
	attached(t, func(n nodes, parent, _ *harness.Raw, poll func() (wire.PolledMessages, error)) {
		n.Send(n.stream, n.topic, 1, Texts("a")...)
		got, err := poll()
		must(n.T, err)
		n.Is("messages of a member", got.Count, uint32(1))
		n.Send(n.stream, n.topic, 1, Texts("b")...)
		must(n.T, parent.Call(n.Context(), &wire.LeaveConsumerGroup{
			Stream: wire.Name(n.stream), Topic: wire.Name(n.topic), Group: wire.Name(groupName),
		}, nil))
		n.Eventually("the end of the membership on the primary", func() bool {
			got, err := poll()
			must(n.T, err)
			n.Is("messages for who has left", got.Count, uint32(0))
			return got.PartitionID == wire.PollResync
		})
	})
}

// After a session logs out, its data connections get a stale client error.
func TestO09DataConnectionWithoutASession(t *testing.T) {
	attached(t, func(n nodes, parent, _ *harness.Raw, poll func() (wire.PolledMessages, error)) {
		_, err := poll()
		must(n.T, err)
		must(n.T, parent.Call(n.Context(), &wire.LogoutUser{}, nil))
		n.Eventually("the end of the session on the primary", func() bool {
			_, err := poll()
			return errors.Is(err, wire.ErrStaleClient)
		})
	})
}

// steady sends to partitions with different primaries in turn, and demands that the session stays and that no send takes a second.
func steady(t *testing.T, where func(i int) Partitioning) {
	t.Helper()
	eachCluster(t, connecting, func(n nodes) {
		n.CreateGroup(n.stream, n.topic, groupName)
		m := n.join(workers{n.stream, n.topic})
		before, me := n.sees(), m.GetMe()
		for i := range 30 {
			began := time.Now()
			m.SendTo(n.stream, n.topic, where(i), Texts("a")...)
			if took := time.Since(began); took > harness.Slack(time.Second) {
				speed.Missed(n, "send %d took %v", i, took)
			}
		}
		n.Is("member", n.sees(), before)
		n.Is("address", m.GetMe().Address, me.Address)
		n.Is("messages", n.GetTopic(n.stream, n.topic).Messages, uint64(30))
	})
}

// Sends that alternate between partitions with different primaries do not move the session, and none takes seconds.
func TestO10AlternatingSends(t *testing.T) {
	steady(t, func(i int) Partitioning { return Partitioning{Kind: "partition", ID: uint32(i % 3)} })
}

// The same holds for keyed and balanced sends.
func TestO11KeysAndBalancedSends(t *testing.T) {
	steady(t, func(i int) Partitioning {
		if i%2 == 0 {
			return Partitioning{Kind: "balanced"}
		}
		return Partitioning{Kind: "key", Key: fmt.Append(nil, "key ", i)}
	})
}

// After a partition's primary moves, the next send finds it and the session is kept.
func TestO12PrimaryMoves(t *testing.T) {
	eachCluster(t, connecting, func(n nodes) {
		me := n.GetMe()
		for _, to := range []int{2, 0, 1} {
			n.Send(n.stream, n.topic, 1, Texts("before")...)
			must(n.T, n.Transfer(n.Context(), n.partition(1), to))
			n.Send(n.stream, n.topic, 1, Texts("after")...)
		}
		n.Is("address", n.GetMe().Address, me.Address)
		n.Is("messages", n.GetTopic(n.stream, n.topic).Messages, uint64(6))
	})
}

// If all of a producer's primaries are on one node, it opens at most one data connection, to that node.
func TestO13OneDataConnection(t *testing.T) {
	eachCluster(t, ours, func(n nodes) {
		n.MustPlace(n.T, wire.Name(n.stream), wire.Name(n.topic), 2, 2, 2)
		s := n.on(0, root())
		before := n.Counts()
		for i := range 12 {
			s.Send(n.stream, n.topic, uint32(i%3), Texts("a")...)
		}
		if got := n.Counts().Since(before).Registered(); got > 1 {
			n.Errorf("%d data connections", got)
		}
	})
}
