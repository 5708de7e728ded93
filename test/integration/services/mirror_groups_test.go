package services

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// startGroupMirror starts a Whippet source with three records in partition 0 of "t".
func startGroupMirror(f *fleet.Fleet, size int) *fleet.GroupMirror {
	return addSource(fleet.NewGroupMirror(fleet.StartMirrorTarget(f, size)))
}

// addSource starts a Whippet source with three records in "t".
func addSource(m *fleet.GroupMirror) *fleet.GroupMirror {
	m.Start(fleet.SourceMachine, fleet.WithKafka)
	m.Source = fleet.NewRawKafka(m.Fleet, fleet.SourceMachine)
	for range 3 {
		m.Source.Want("Produce", m.Source.Append("t", 0), nil)
	}
	return m
}

func reportsProblem(text string) func(*wire.MirrorStatus) bool {
	return func(s *wire.MirrorStatus) bool { return strings.Contains(fmt.Sprint(s.Problems), text) }
}

func TestMirrorCopiesOffsetsOnlyAfterTheOutput(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		m := startGroupMirror(f, 1)
		for group, offset := range map[string]int64{"g": 1, "local": 1, "excluded": 1, "beyond": 99} {
			m.CommitAt(fleet.SourceMachine, group, "t", offset)
		}
		m.Create(func(s *wire.MirrorSettings) { s.ExcludeGroups = "excluded" })
		m.AwaitSynced("t")
		m.AwaitRound()
		fetched, err := kadm.NewClient(m.Producer(1)).FetchOffsets(t.Context(), "g")
		if got := fetched["t"][0]; err != nil || got.At != 1 || got.LeaderEpoch != -1 || got.Metadata != "\xfftime" {
			t.Fatalf("copied %+v, %v", got, err)
		}
		m.WantOffset("excluded", -1)
		m.WantOffset("beyond", 3)
		m.WantAdmitted("beyond", "t")
		m.CommitAt(1, "local", "t", 0)

		open := m.Source.Producer("open") // it hides the output from the mirror
		open.Want("Produce", open.Produce(12, 1, 0, "undecided"), nil)
		open.Want("Produce", open.Append("t", 1), nil)
		m.CommitAt(fleet.SourceMachine, "g", "t", 2)
		m.AwaitMirror("the delay", reportsProblem("t/1 is copied up to offset 0 of 2"))
		m.WantOffset("g", 1)
		open.Want("EndTxn", open.Abort(5), nil)
		const report = "[{beyond [t] 0 true false} {g [t] 0 false false} {local [t] 0 true false}] []"
		if s := m.AwaitRound(); fmt.Sprint(s.Groups, s.Problems) != report {
			t.Errorf("groups %v, problems %q", s.Groups, s.Problems)
		}
		m.WantOffset("g", 2)

		m.AwaitTopic("t", func(t wire.MirrorTopic) bool { return len(t.Blockers) == 0 })
		open.Want("TxnOffsetCommit", open.SendOffset(5, "g", 3), nil)
		m.WantHeld("g", "t")
		_, err = m.Admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{})
		m.WantError(err, "a transaction that commits its offset in t/0 is open")
		open.Want("EndTxn", open.Commit(5), nil)
		open.WantOffset("g", 3)
		wantBlocker(m, `group "g" has committed at the source`)
		m.Promote("t")
		m.WantOffset("g", 3)
		m.WantOffset("local", 0)
	})
}

// Transactions overlap, so the mirror never reaches the latest ends of all partitions.
func TestMirrorCopiesOffsetsDespiteASteadyLag(t *testing.T) {
	fleet.InVirtualTime(t, func(_ *testing.T, f *fleet.Fleet) {
		m := startGroupMirror(f, 1)
		m.Create()
		m.AwaitSynced("t")
		var open fleet.RawProducer
		for i := range int32(6) { // enough to pass two waiting rounds, since the first may precede the commit
			next := m.Source.Producer(fmt.Sprint(i))
			if next.Want("Produce", next.Produce(12, 1+i%2, 0, "v"), nil); i > 0 {
				time.Sleep(11 * time.Second) // the overlap, of more than two rounds
				open.Want("EndTxn", open.Commit(5), nil)
			}
			m.CommitAt(fleet.SourceMachine, "g", "t", 2)
			open = next
		}
		m.WantOffset("g", 2)
	})
}

func TestMirrorHandsOverAClassicGroup(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		m := startGroupMirror(f, 3)
		member := func(machine int, reset kgo.Offset) *kgo.Client {
			return m.Producer(machine, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(), kgo.ConsumeResetOffset(reset))
		}
		poll := func(c *kgo.Client, limit time.Duration) []*kgo.Record {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			return c.PollFetches(ctx).Records()
		}
		old := member(fleet.SourceMachine, kgo.NewOffset().AtStart())
		records := poll(old, time.Minute)
		m.Create()
		if got := m.AwaitSynced("t"); !slices.ContainsFunc(got.Blockers, func(b string) bool { return strings.Contains(b, "members") }) {
			t.Errorf("blockers %q", got.Blockers)
		}
		moved := member(1, kgo.NewOffset().AtEnd()) // before the group's first commit
		if got := poll(moved, 8*time.Second); len(got) > 0 {
			t.Fatal("both clusters serve the group")
		}
		m.Must(old.CommitRecords(t.Context(), records[1]))
		old.LeaveGroup()
		if got := poll(moved, 20*time.Second); len(got) != 1 || got[0].Offset != 2 {
			t.Fatalf("the new member got %v, want offset 2", got)
		}
	})
}

func TestMirrorHoldsOnlyItsOwnGroups(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		m := startGroupMirror(f, 1)
		m.Must(f.Running[1].CreateTopic(t.Context(), "own", 1))
		m.Source.Want("join", fleet.HeartbeatAt(m.Source, "active", "t", 0), nil)
		m.Create(func(s *wire.MirrorSettings) { s.ExcludeGroups = "excluded" })
		m.WantHeld("active", "t.*")
		m.AwaitSynced("t")
		m.WantHeld("active", "t.*")
		m.WantAdmitted("new", "t")
		m.Source.Want("leave", fleet.HeartbeatAt(m.Source, "active", "t", -1), nil)
		m.Target.Eventually("the handover", func() bool { return fleet.HeartbeatAt(m.Target, "active", "t", 0) == 0 })

		m.Source.CreateTopic("u")
		m.CommitAt(fleet.SourceMachine, "both", "t", 1)
		m.CommitAt(fleet.SourceMachine, "both", "u", 0)
		m.CommitAt(fleet.SourceMachine, "active", "u", 0)
		m.WantHeld("both", "u") // which does not exist here yet
		m.AwaitSynced("u")
		if s := m.AwaitRound(); len(s.Problems) > 0 { // no member of "active" reads u
			t.Errorf("problems %q", s.Problems)
		}

		f.Kill(fleet.SourceMachine)
		m.WantAdmitted("unrelated", "own")
		m.WantAdmitted("pattern", "o.*")
		m.WantAdmitted("excluded", "t")
		m.WantAdmitted("active", "t")
		_, err := m.Admin.FailOverMirror(t.Context(), "m", "t")
		m.Must(err)
		m.AwaitMirror("the reason", func(s *wire.MirrorStatus) bool {
			m.WantHeld("both", "u")
			return reportsProblem(`members of group "both" cannot join`)(s)
		})
		_, err = m.Admin.FailOverMirror(t.Context(), "m")
		m.Must(err)
		m.WantAdmitted("both", "t")
		m.WantAdmitted("later", "missing")
		m.WantOffset("both", 1)
	})
}

func TestMirrorIgnoresTheOffsetsOfARecreatedTopic(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		m := startGroupMirror(f, 1)
		m.CommitAt(fleet.SourceMachine, "g", "t", 1)
		m.Create()
		m.AwaitSynced("t")
		m.AwaitRound()
		m.Source.DeleteTopic("t")
		m.Source.CreateTopic("t")
		m.CommitAt(fleet.SourceMachine, "g", "t", 3)
		m.AwaitStopped("t", "")
		m.AwaitRound()
		m.WantOffset("g", 1)
	})
}

func TestMirrorCopiesIggyOffsets(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		m, ctx := startGroupMirror(f, 3), t.Context()
		old := f.Connect(fleet.SourceMachine)
		topic, err := old.KafkaTopic(ctx, "t")
		m.Must(err)
		for _, name := range []string{"excluded", "g", "joined"} { // the copies get other ids
			_, err = old.CreateConsumerGroup(ctx, topic.Stream, "t", name)
			m.Must(err)
			m.Must(old.JoinConsumerGroup(ctx, topic.Stream, "t", name))
		}
		local := wire.SingleConsumer(wire.Name("local"))
		consumers := []wire.Consumer{
			wire.GroupConsumer(wire.Name("g")), wire.SingleConsumer(wire.Name("named")), wire.SingleConsumer(wire.ID(7)),
			wire.GroupConsumer(wire.Name("joined")), local,
		}
		commitAndCompare := func(offset uint64, want ...uint64) {
			t.Helper()
			for _, c := range consumers {
				m.Must(old.StoreConsumerOffset(ctx, c, topic.Stream, "t", 0, offset))
			}
			m.AwaitRound()
			for i, c := range consumers {
				if got, err := m.Admin.ConsumerOffset(ctx, c, topic.Stream, "t", 0); err != nil || got == nil || got.StoredOffset != want[i] {
					t.Errorf("%v has %+v, %v; want %d", c, got, err, want[i])
				}
			}
		}
		m.Create(func(s *wire.MirrorSettings) { s.ExcludeGroups = "excluded" })
		m.AwaitSynced("t")
		commitAndCompare(1, 1, 1, 1, 1, 1)
		m.Must(m.Admin.JoinConsumerGroup(ctx, topic.Stream, "t", "joined"))
		m.Must(m.Admin.StoreConsumerOffset(ctx, local, topic.Stream, "t", 0, 0))
		commitAndCompare(2, 2, 2, 2, 1, 0)
		_, err = m.Admin.PromoteMirror(ctx, "m", client.PromoteMirrorOptions{})
		m.WantError(err, "joined")
	})
}

// Kafka 2.4 has one group per OffsetFetch, lists no states, and lacks the consumer protocol.
func TestMirrorCopiesGroupsInSeveralBatches(t *testing.T) {
	fleet.WithScriptedSource(t, "Kafka 2.4", func(t *testing.T, s fleet.ScriptedMirror) {
		const groups = 210
		s.Source.SetRelease(kversion.V2_4_0())
		for i := range groups {
			s.Source.Commit(fmt.Sprint(i), "t", 0, 1)
		}
		s.Source.SetMembers("0", 2, "t")
		s.CopyAll()
		m := fleet.NewGroupMirror(s.MirrorFixture)
		if status := m.AwaitRound(); len(status.Groups) != groups || status.Groups[0].SourceMembers != 2 {
			t.Errorf("groups %v", status.Groups)
		}
		for i := range groups {
			m.WantOffset(fmt.Sprint(i), 1)
		}
		m.WantHeld("0", "t")
		m.WantAdmitted("1", "t")
		m.WantAdmitted("new", "t")
	})
}
