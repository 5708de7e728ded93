package server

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
	"github.com/whippetmq/whippet/wire"
)

// startGroupMirror starts a Whippet source with three records in partition 0 of "t".
func startGroupMirror(f *fleet, size int) *groupMirror {
	m := newGroupMirror(startMirrorTarget(f, size))
	f.start(sourceMachine, withKafka)
	m.source = newRawKafka(f, sourceMachine)
	for range 3 {
		m.source.want("Produce", m.source.append("t", 0), nil)
	}
	return m
}

func reportsProblem(text string) func(*wire.MirrorStatus) bool {
	return func(s *wire.MirrorStatus) bool { return strings.Contains(fmt.Sprint(s.Problems), text) }
}

func TestMirrorCopiesOffsetsOnlyAfterTheOutput(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m := startGroupMirror(f, 1)
		for group, offset := range map[string]int64{"g": 1, "local": 1, "excluded": 1, "beyond": 99} {
			m.commitAt(sourceMachine, group, "t", offset)
		}
		m.create(func(s *wire.MirrorSettings) { s.ExcludeGroups = "excluded" })
		m.awaitSynced("t")
		m.awaitRound()
		fetched, err := kadm.NewClient(m.producer(1)).FetchOffsets(t.Context(), "g")
		if got := fetched["t"][0]; err != nil || got.At != 1 || got.LeaderEpoch != -1 || got.Metadata != "\xfftime" {
			t.Fatalf("copied %+v, %v", got, err)
		}
		m.wantOffset("excluded", -1)
		m.wantOffset("beyond", 3)
		m.wantAdmitted("beyond", "t")
		m.commitAt(1, "local", "t", 0)

		open := m.source.producer("open") // it hides the output from the mirror
		open.want("Produce", open.produce(12, 1, 0, "undecided"), nil)
		open.want("Produce", open.append("t", 1), nil)
		m.commitAt(sourceMachine, "g", "t", 2)
		m.awaitMirror("the delay", reportsProblem("t/1 is copied up to offset 0 of 2"))
		m.wantOffset("g", 1)
		open.want("EndTxn", open.abort(5), nil)
		const report = "[{beyond [t] 0 true false} {g [t] 0 false false} {local [t] 0 true false}] []"
		if s := m.awaitRound(); fmt.Sprint(s.Groups, s.Problems) != report {
			t.Errorf("groups %v, problems %q", s.Groups, s.Problems)
		}
		m.wantOffset("g", 2)

		m.awaitTopic("t", func(t wire.MirrorTopic) bool { return len(t.Blockers) == 0 })
		open.want("TxnOffsetCommit", open.sendOffset(5, "g", 3), nil)
		m.wantHeld("g", "t")
		_, err = m.admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{})
		m.wantError(err, "a transaction that commits its offset in t/0 is open")
		open.want("EndTxn", open.commit(5), nil)
		open.wantOffset("g", 3)
		wantBlocker(m, `group "g" has committed at the source`)
		m.promote("t")
		m.wantOffset("g", 3)
		m.wantOffset("local", 0)
	})
}

// Transactions overlap, so the mirror never reaches the latest ends of all partitions.
func TestMirrorCopiesOffsetsDespiteASteadyLag(t *testing.T) {
	inVirtualTime(t, func(_ *testing.T, f *fleet) {
		m := startGroupMirror(f, 1)
		m.create()
		m.awaitSynced("t")
		var open rawProducer
		for i := range int32(6) { // enough to pass two waiting rounds, since the first may precede the commit
			next := m.source.producer(fmt.Sprint(i))
			if next.want("Produce", next.produce(12, 1+i%2, 0, "v"), nil); i > 0 {
				time.Sleep(11 * time.Second) // the overlap, of more than two rounds
				open.want("EndTxn", open.commit(5), nil)
			}
			m.commitAt(sourceMachine, "g", "t", 2)
			open = next
		}
		m.wantOffset("g", 2)
	})
}

func TestMirrorHandsOverAClassicGroup(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m := startGroupMirror(f, 3)
		member := func(machine int, reset kgo.Offset) *kgo.Client {
			return m.producer(machine, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(), kgo.ConsumeResetOffset(reset))
		}
		poll := func(c *kgo.Client, limit time.Duration) []*kgo.Record {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			return c.PollFetches(ctx).Records()
		}
		old := member(sourceMachine, kgo.NewOffset().AtStart())
		records := poll(old, time.Minute)
		m.create()
		if got := m.awaitSynced("t"); !slices.ContainsFunc(got.Blockers, func(b string) bool { return strings.Contains(b, "members") }) {
			t.Errorf("blockers %q", got.Blockers)
		}
		moved := member(1, kgo.NewOffset().AtEnd()) // before the group's first commit
		if got := poll(moved, 8*time.Second); len(got) > 0 {
			t.Fatal("both clusters serve the group")
		}
		m.must(old.CommitRecords(t.Context(), records[1]))
		old.LeaveGroup()
		if got := poll(moved, 20*time.Second); len(got) != 1 || got[0].Offset != 2 {
			t.Fatalf("the new member got %v, want offset 2", got)
		}
	})
}

func TestMirrorHoldsOnlyItsOwnGroups(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m := startGroupMirror(f, 1)
		m.must(f.running[1].CreateTopic(t.Context(), "own", 1))
		m.source.want("join", heartbeatAt(m.source, "active", "t", 0), nil)
		m.create(func(s *wire.MirrorSettings) { s.ExcludeGroups = "excluded" })
		m.wantHeld("active", "t.*")
		m.awaitSynced("t")
		m.wantHeld("active", "t.*")
		m.wantAdmitted("new", "t")
		m.source.want("leave", heartbeatAt(m.source, "active", "t", -1), nil)
		m.target.eventually("the handover", func() bool { return heartbeatAt(m.target, "active", "t", 0) == 0 })

		m.source.createTopic("u")
		m.commitAt(sourceMachine, "both", "t", 1)
		m.commitAt(sourceMachine, "both", "u", 0)
		m.commitAt(sourceMachine, "active", "u", 0)
		m.wantHeld("both", "u") // which does not exist here yet
		m.awaitSynced("u")
		if s := m.awaitRound(); len(s.Problems) > 0 { // no member of "active" reads u
			t.Errorf("problems %q", s.Problems)
		}

		f.kill(sourceMachine)
		m.wantAdmitted("unrelated", "own")
		m.wantAdmitted("pattern", "o.*")
		m.wantAdmitted("excluded", "t")
		m.wantAdmitted("active", "t")
		_, err := m.admin.FailOverMirror(t.Context(), "m", "t")
		m.must(err)
		m.awaitMirror("the reason", func(s *wire.MirrorStatus) bool {
			m.wantHeld("both", "u")
			return reportsProblem(`members of group "both" cannot join`)(s)
		})
		_, err = m.admin.FailOverMirror(t.Context(), "m")
		m.must(err)
		m.wantAdmitted("both", "t")
		m.wantAdmitted("later", "missing")
		m.wantOffset("both", 1)
	})
}

func TestMirrorIgnoresTheOffsetsOfARecreatedTopic(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m := startGroupMirror(f, 1)
		m.commitAt(sourceMachine, "g", "t", 1)
		m.create()
		m.awaitSynced("t")
		m.awaitRound()
		m.source.deleteTopic("t")
		m.source.createTopic("t")
		m.commitAt(sourceMachine, "g", "t", 3)
		m.awaitStopped("t", "")
		m.awaitRound()
		m.wantOffset("g", 1)
	})
}

func TestMirrorCopiesIggyOffsets(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m, ctx := startGroupMirror(f, 3), t.Context()
		old := f.connect(sourceMachine)
		topic, err := old.KafkaTopic(ctx, "t")
		m.must(err)
		for _, name := range []string{"excluded", "g", "joined"} { // the copies get other ids
			_, err = old.CreateConsumerGroup(ctx, topic.Stream, "t", name)
			m.must(err)
			m.must(old.JoinConsumerGroup(ctx, topic.Stream, "t", name))
		}
		local := wire.SingleConsumer(wire.Name("local"))
		consumers := []wire.Consumer{
			wire.GroupConsumer(wire.Name("g")), wire.SingleConsumer(wire.Name("named")), wire.SingleConsumer(wire.ID(7)),
			wire.GroupConsumer(wire.Name("joined")), local,
		}
		commitAndCompare := func(offset uint64, want ...uint64) {
			t.Helper()
			for _, c := range consumers {
				m.must(old.StoreConsumerOffset(ctx, c, topic.Stream, "t", 0, offset))
			}
			m.awaitRound()
			for i, c := range consumers {
				if got, err := m.admin.ConsumerOffset(ctx, c, topic.Stream, "t", 0); err != nil || got == nil || got.StoredOffset != want[i] {
					t.Errorf("%v has %+v, %v; want %d", c, got, err, want[i])
				}
			}
		}
		m.create(func(s *wire.MirrorSettings) { s.ExcludeGroups = "excluded" })
		m.awaitSynced("t")
		commitAndCompare(1, 1, 1, 1, 1, 1)
		m.must(m.admin.JoinConsumerGroup(ctx, topic.Stream, "t", "joined"))
		m.must(m.admin.StoreConsumerOffset(ctx, local, topic.Stream, "t", 0, 0))
		commitAndCompare(2, 2, 2, 2, 1, 0)
		_, err = m.admin.PromoteMirror(ctx, "m", client.PromoteMirrorOptions{})
		m.wantError(err, "joined")
	})
}

// Kafka 2.4 has one group per OffsetFetch, lists no states, and lacks the consumer protocol.
func TestMirrorCopiesGroupsInSeveralBatches(t *testing.T) {
	withScriptedSource(t, "Kafka 2.4", func(t *testing.T, s scriptedMirror) {
		const groups = 210
		s.source.SetRelease(kversion.V2_4_0())
		for i := range groups {
			s.source.Commit(fmt.Sprint(i), "t", 0, 1)
		}
		s.source.SetMembers("0", 2, "t")
		s.copyAll()
		m := newGroupMirror(s.mirrorFixture)
		if status := m.awaitRound(); len(status.Groups) != groups || status.Groups[0].SourceMembers != 2 {
			t.Errorf("groups %v", status.Groups)
		}
		for i := range groups {
			m.wantOffset(fmt.Sprint(i), 1)
		}
		m.wantHeld("0", "t")
		m.wantAdmitted("1", "t")
		m.wantAdmitted("new", "t")
	})
}
