package protocol

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/wire"
)

// The node that is asked holds none of the group's partitions.
func TestWholeKafkaGroupThroughNodeWithoutReplica(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		f := fleet.StartFarTopic(machines, fleet.WithKafka)
		entry := f.S[f.Entry]
		_, topic := entry.Machine.Catalog().Topic(f.Stream, f.Topic)
		const group = "readers"
		name, day := topic.Kafka.Name, time.Date(1999, 1, 1, 0, 0, 0, 0, time.UTC)
		ctx, cancel := context.WithTimeout(t.Context(), 3*fleet.Patience)
		defer cancel()
		member := f.KafkaClient(f.Entry, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ConsumerGroup(group), kgo.ConsumeTopics(name),
			kgo.DisableAutoCommit(), kgo.ClientID("worker"))
		defer member.Close()
		for i := range 5 { // three in partition 0, and two in partition 1
			r := &kgo.Record{Topic: name, Partition: int32(i % 2), Timestamp: day.Add(time.Duration(i) * time.Hour)}
			if err := member.ProduceSync(ctx, r).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		if err := member.PollRecords(ctx, 1).Err(); err != nil {
			t.Fatal(err)
		}
		awaitLag(f, group, wire.UnknownOffset) // without a commit
		var connections wire.Connections
		if f.Must(&wire.GetConnections{}, &connections); !slices.ContainsFunc(connections.Connections, func(c wire.Connection) bool {
			return c.KafkaClientID == "worker" && c.User == "iggy" && c.ConsumerGroupsCount == 1 && slices.Equal(c.Groups, []string{group})
		}) {
			t.Errorf("connections: %+v", connections)
		}
		var produces uint64
		for _, n := range entry.Admin.Activity.SampleTraffic(ctx) {
			produces += n.Figures.Sends[len(n.Figures.Sends)-1]
		}
		if produces < 5 {
			t.Errorf("the latency histograms have %d requests", produces)
		}

		seek := &wire.SeekKafkaGroup{Name: group, To: wire.SeekTime, Value: day.Add(2 * time.Hour).UnixMicro()}
		var change wire.KafkaGroupChange
		if f.Must(seek, &change); change.Status != wire.ErrConsumerGroupPartitionNotOwned {
			t.Errorf("with a member: %+v", change)
		}
		member.Close()
		seek.Topics = []wire.KafkaPartitions{{Topic: name}}
		if f.Must(seek, &change); len(change.Offsets) != 2 || change.Offsets[0].Offset != 1 || change.Offsets[1].Offset != 1 {
			t.Errorf("by the records' time: %+v", change)
		}
		var stats wire.Stats
		if f.Must(&wire.GetStats{}, &stats); stats.ConsumerGroupsCount != 1 {
			t.Errorf("%d groups", stats.ConsumerGroupsCount)
		}
		awaitLag(f, group, 3)

		// What cannot be reached is unknown, not zero.
		f.Crash(f.Far[0])
		f.Want(&wire.SeekKafkaGroup{Name: group, To: wire.SeekEnd}, wire.ErrTransientNotAccepted) // it moves neither partition
		var list wire.KafkaGroups
		f.Must(&wire.DescribeKafkaGroups{Name: group}, &list)
		if g := list.Groups[0]; g.Lag != wire.UnknownOffset || g.Offsets[0].Committed != 1 || g.Offsets[0].End != wire.UnknownOffset ||
			g.Offsets[1].Lag() != 1 {
			t.Errorf("without a partition: %+v", g)
		}
		f.Crash(f.Far[1])
		f.Must(&wire.DescribeKafkaGroups{}, &list)
		f.Must(&wire.GetConnections{}, &connections)
		if !list.Incomplete || len(connections.Unreachable) != 2 {
			t.Errorf("without a quorum: %+v, %v", list, connections.Unreachable)
		}
	})
}

// A member that joins during a seek starts at the new offset if the seek succeeds, and at the old one if it is refused.
func TestSeekRacesWithJoin(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		f := fleet.StartFarTopic(machines, fleet.WithKafka)
		f.Say(0, "a", "b")
		_, topic := f.S[f.Entry].Machine.Catalog().Topic(f.Stream, f.Topic)
		ctx, cancel := context.WithTimeout(t.Context(), 3*fleet.Patience)
		defer cancel()
		offsets := []wire.KafkaPosition{{Topic: topic.Kafka.Name, Offset: 1}}
		// The seek comes later each round, until a member has joined first.
		for delay, want := time.Duration(0), int64(1); want == 1; delay += simnet.Tick + delay/4 {
			group := fmt.Sprint("readers", int64(delay))
			f.SeekToStart(group)
			member := f.KafkaClient(f.Entry, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic.Kafka.Name), kgo.DisableAutoCommit())
			time.Sleep(delay)
			var change wire.KafkaGroupChange
			f.Must(&wire.SeekKafkaGroup{Name: group, To: wire.SeekOffsets, Offsets: offsets}, &change)
			if change.Status == wire.ErrConsumerGroupPartitionNotOwned {
				want = 0
			}
			records := member.PollRecords(ctx, 1).Records()
			member.Close()
			if len(records) != 1 || records[0].Offset != want {
				t.Fatalf("after %v and %+v the member read %+v, want offset %d", delay, change, records, want)
			}
		}
	})
}

// awaitLag waits for the lag of the only group. An unknown one must count in no sum.
func awaitLag(f *fleet.FarTopic, group string, want int64) {
	f.T.Helper()
	sum := uint64(max(want, 0))
	f.Await("the same lag in the list, the details, the activity, the history and the metrics", func() bool {
		var list, one wire.KafkaGroups
		var activity wire.TopicActivities
		f.Must(&wire.DescribeKafkaGroups{}, &list)
		f.Must(&wire.DescribeKafkaGroups{Name: group}, &one)
		f.Must(&wire.GetTopicActivity{}, &activity)
		var sampled, scraped uint64
		samples, _ := f.S[f.Entry].Admin.Activity.SampleLag()
		for _, l := range samples {
			if l.Unknown {
				return false
			}
			sampled += l.Messages
		}
		for _, s := range f.S {
			_, sums := s.Admin.Lags.GroupLags()
			for _, l := range sums {
				scraped += l.Messages
			}
		}
		return !list.Incomplete && len(list.Groups) == 1 && list.Groups[0].Lag == want && one.Groups[0].Lag == want &&
			slices.Equal(activity.Streams[0].Topics[0].Groups, []wire.GroupActivity{{Name: group, Behind: sum}}) &&
			sampled == sum && scraped == sum
	})
}

// The node that is asked holds none of the group's partitions.
func TestLagBehindAnOpenTransaction(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		f := fleet.StartFarTopic(machines, fleet.WithKafka)
		_, topic := f.S[f.Entry].Machine.Catalog().Topic(f.Stream, f.Topic)
		name := topic.Kafka.Name
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		producer := f.KafkaClient(f.Entry, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.TransactionalID("x"),
			kgo.TransactionTimeout(15*time.Minute))
		defer producer.Close()
		begin := func() {
			must(producer.BeginTransaction())
			must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: name}).FirstErr())
		}
		f.Say(0, "read") // offset 0
		begin()
		must(producer.EndTransaction(t.Context(), kgo.TryAbort)) // offsets 1 and 2
		time.Sleep(time.Minute)
		begin() // offset 3
		time.Sleep(time.Minute)
		f.Say(0, "waits")
		f.Say(0, "waits too")
		expectAt := func(offset, lag int64, blocked uint64, age time.Duration) {
			t.Helper()
			var change wire.KafkaGroupChange
			f.Must(&wire.SeekKafkaGroup{Name: "g", To: wire.SeekOffsets, Offsets: []wire.KafkaPosition{{Topic: name, Offset: offset}}}, &change)
			must(change.Err())
			var groups wire.KafkaGroups
			f.Must(&wire.DescribeKafkaGroups{Name: "g"}, &groups)
			o := groups.Groups[0].Offsets[0]
			waiting := time.Duration(o.Waiting) * time.Microsecond
			if o.End != 6 || o.Lag() != lag || o.Blocked != blocked || waiting == time.Microsecond || waiting.Truncate(time.Minute) != age {
				t.Fatalf("at offset %d: %+v", offset, o)
			}
			awaitLag(f, "g", lag)
		}
		time.Sleep(time.Second)
		expectAt(0, 6, 3, 2*time.Minute)
		expectAt(4, 2, 0, 0) // a read_uncommitted consumer
		expectAt(3, 3, 3, time.Minute)
		expectAt(1, 5, 5, time.Minute)
		var activity wire.TopicActivities
		f.Must(&wire.GetTopicActivity{}, &activity)
		if got := activity.Streams[0].Topics[0].Messages; got != 6 {
			t.Errorf("the topic has %d records", got)
		}
	})
}

func TestChangesOfGroupsSurviveAPowerFailure(t *testing.T) {
	t.Parallel()
	commit := func(ctx context.Context, admin *kadm.Client, group string, offset int64) error {
		var offsets kadm.Offsets
		offsets.AddOffset("t", 0, offset, -1)
		return admin.CommitAllOffsets(ctx, group, offsets)
	}
	for name, test := range map[string]struct {
		change func(context.Context, *fleet.PowerRig, *kadm.Client) error
		want   int64
	}{
		"commit": {want: 2, change: func(ctx context.Context, _ *fleet.PowerRig, admin *kadm.Client) error {
			return commit(ctx, admin, "g", 2)
		}},
		"reset": {want: 0, change: func(ctx context.Context, r *fleet.PowerRig, _ *kadm.Client) error {
			return fleet.ErrorOf(r.Connect(1).SeekKafkaGroup(ctx, wire.SeekKafkaGroup{Name: "g", To: wire.SeekStart}))
		}},
		"deletion of an offset": {want: -1, change: func(ctx context.Context, _ *fleet.PowerRig, admin *kadm.Client) error {
			deleted, err := admin.DeleteOffsets(ctx, "g", kadm.TopicsSet{"t": {0: {}}})
			return errors.Join(err, deleted.Error())
		}},
		"deletion of the group": {want: -1, change: func(ctx context.Context, _ *fleet.PowerRig, admin *kadm.Client) error {
			return fleet.ErrorOf(admin.DeleteGroup(ctx, "g"))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fleet.RunPowerRig(t, func(t *testing.T, r *fleet.PowerRig) {
				admin := kadm.NewClient(r.KafkaClient(1))
				defer admin.Close()
				r.ProduceJobs(0, "a", "b", "c")
				if err := commit(t.Context(), admin, "g", 1); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute) // the first commit reaches the disks in any case
				if err := test.change(t.Context(), r, admin); err != nil {
					t.Fatal(err)
				}
				r.FailPower()
				reader := fleet.RawProducer{RawKafka: r.Kafka, Topic: "t"}
				reader.WantOffset("g", test.want)
			})
		})
	}
}

// One group continues where it has committed. The other is new, and so is its coordinator.
func TestGroupsConsumeAfterAPowerFailure(t *testing.T) {
	t.Parallel()
	fleet.RunPowerRig(t, func(t *testing.T, r *fleet.PowerRig) {
		consume := func(group string, want ...string) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			member := r.KafkaClient(1, kgo.ConsumerGroup(group), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
			defer member.Close()
			var got []string
			for len(got) < len(want) && ctx.Err() == nil {
				member.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
			}
			if err := member.CommitUncommittedOffsets(ctx); err != nil || !slices.Equal(got, want) {
				t.Fatalf("%s has read %q, want %q; its commit: %v", group, got, want, err)
			}
		}
		r.ProduceJobs(0, "before")
		consume("old", "before")
		r.FailPower()
		r.ProduceJobs(0, "after")
		consume("old", "after")
		consume("new", "before", "after")
	})
}
