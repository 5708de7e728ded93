package protocol

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/wire"
)

// librdkafka's admin client would keep a response without leaders for minutes.
func TestFirstMetadataAfterAStartHasLeaders(t *testing.T) {
	t.Parallel()
	for name, topics := range map[string][]kmsg.MetadataRequestTopic{"all topics": nil, "one topic": {{Topic: new("t")}}} {
		t.Run(name, func(t *testing.T) {
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				n, k := fleet.StartRawKafka(f)
				k.Leader("t", 0)()
				for i := range n.S {
					n.Crash(i)
				}
				for i := range n.S {
					n.Restart(i)
				}
				req := &kmsg.MetadataRequest{Version: 12, Topics: topics}
				var resp kmsg.Response
				often := testwait.Poller{MinPause: 5 * time.Millisecond, MaxPause: 5 * time.Millisecond}
				answered := often.Holds(time.Minute, func() bool { // without a quorum, the node closes the connection
					early := k.Connect(fleet.KafkaAddressOf(0))
					early.Send(req)
					var err error
					resp, err = early.Receive(req)
					return err == nil
				})
				if !answered {
					t.Fatal("no response")
				}
				partitions := resp.(*kmsg.MetadataResponse).Topics[0].Partitions
				if len(partitions) == 0 || slices.ContainsFunc(partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 0 }) {
					t.Errorf("partitions: %+v", partitions)
				}
			})
		})
	}
}

// The nodes respond, so the partition has its quorum, but it elects nobody.
func TestStuckPartitionDelaysOnlyOneMetadataRequest(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.StartStandalone(fleet.WithKafka)
		k := fleet.NewRawKafka(f, 1)
		k.Want("Produce", k.Append("t", 0), nil)
		f.Stop(1)
		for _, dir := range f.Glob(1, "streams/*/topics/*/partitions") {
			f.ReplaceWithFile(1, dir)
		}
		f.Start(1, fleet.WithKafka)
		k = k.Another()
		for _, limit := range []time.Duration{3 * time.Second, 100 * time.Millisecond} {
			began := time.Now()
			if p := k.Metadata("t").Topics[0].Partitions[0]; p.Leader != -1 || time.Since(began) > limit {
				t.Errorf("leader %d after %v, want none within %v", p.Leader, time.Since(began), limit)
			}
		}
	})
}

// A client joins the lists of all nodes. One that was killed returns later, and then coordinates nothing.
func TestListGroupsOmitsNoGroupOfAKilledCoordinator(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		const groups = 32
		n, k := fleet.StartRawKafka(f)
		admin := f.Connect(0)
		for i := range groups {
			seek := wire.SeekKafkaGroup{Name: fmt.Sprint("g", i), To: wire.SeekEnd, Topics: []wire.KafkaPartitions{{Topic: "t"}}}
			if _, err := admin.SeekKafkaGroup(t.Context(), seek); err != nil {
				t.Fatal(err)
			}
		}
		killed := fleet.NodeAt(k.Coordinator(0, "g0")())
		survivors := slices.DeleteFunc([]int{0, 1, 2}, func(i int) bool { return i == killed })
		n.Crash(killed)
		f.Await("the survivors to lose their connections", func() bool {
			return !slices.ContainsFunc(survivors, func(i int) bool { return n.S[i].Broker.Node(uint8(killed)).Connected() })
		})
		req := &kmsg.ListGroupsRequest{Version: 5}
		for _, i := range survivors {
			k.At(fleet.KafkaAddressOf(i)).Send(req)
		}
		listed := 0
		for _, i := range survivors {
			resp, err := k.At(fleet.KafkaAddressOf(i)).Receive(req)
			if err != nil {
				t.Fatal(err)
			}
			list := resp.(*kmsg.ListGroupsResponse)
			listed += len(list.Groups)
			k.Want("ListGroups", list.ErrorCode, nil)
		}
		if listed != groups {
			t.Errorf("%d of %d groups are listed", listed, groups)
		}
	})
}
