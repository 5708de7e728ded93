package kafka

import (
	"context"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const group = "g"

// coordinator returns the node that coordinates the group.
func (r *rig) coordinator(c *kgo.Client) (node int32) {
	r.eventually("a coordinator", func() bool {
		resp, err := (&kmsg.FindCoordinatorRequest{CoordinatorKey: group}).RequestWith(r.ctx, c)
		if err == nil {
			node = resp.NodeID
		}
		return err == nil && resp.ErrorCode == 0
	})
	return node
}

// committed returns the sum of the group's offsets. It looks up the coordinator each time, in place of the client's cache.
func (r *rig) committed(c *kgo.Client) (sum int64) {
	req := &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{Group: group}}}
	r.eventually("the offsets", func() bool {
		resp, err := req.RequestWith(r.ctx, c.Broker(int(r.coordinator(c))))
		if err != nil || resp.Groups[0].ErrorCode != 0 {
			return false
		}
		for _, t := range resp.Groups[0].Topics {
			for _, p := range t.Partitions {
				sum += p.Offset
			}
		}
		return true
	})
	return sum
}

// dialRetryably reports a refused connection in a form that franz-go retries. Otherwise a member rejoins its group, whatever the cluster
// does, if two coordinator lookups in a row happen to go to the killed node. It remains a dial error, which clears the cached coordinator.
func dialRetryably(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := (&net.Dialer{Timeout: 10 * time.Second}).DialContext(ctx, network, address)
	if err != nil && ctx.Err() == nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: net.ErrClosed}
	}
	return c, err
}

func TestKilledCoordinatorKeepsOffsetsAndGeneration(t *testing.T) {
	r := startRig(t)
	backoff := kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond })
	producer := r.client(kgo.AllowAutoTopicCreation(), backoff)
	var interruptions atomic.Int32
	interrupt := func(context.Context, *kgo.Client, map[string][]int32) { interruptions.Add(1) }
	member := r.client(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.AllowAutoTopicCreation(), kgo.DisableAutoCommit(), backoff,
		kgo.HeartbeatInterval(100*time.Millisecond), kgo.FetchMaxWait(100*time.Millisecond), kgo.RequestRetries(1000),
		kgo.Dialer(dialRetryably), kgo.OnPartitionsLost(interrupt), kgo.OnPartitionsRevoked(interrupt))
	sent := int64(0)
	step := func() {
		t.Helper()
		value := strconv.FormatInt(sent, 10)
		must(0, producer.ProduceSync(r.ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
		sent++
		var records []*kgo.Record
		r.eventually("a record", func() bool { records = member.PollFetches(r.ctx).Records(); return len(records) > 0 })
		if len(records) != 1 || string(records[0].Value) != value {
			t.Fatalf("got %d records, the first %s; want %s", len(records), records[0].Value, value)
		}
		r.eventually("a commit", func() bool { return member.CommitRecords(r.ctx, records...) == nil })
	}
	step()
	id, generation := member.GroupMetadata()
	interruptions.Store(0)

	for range 2 { // the second quorum includes the node that was restarted
		victim := r.cluster.Nodes()[r.coordinator(producer)]
		victim.Kill()
		<-victim.Process().Done()
		if got := r.committed(producer); got != sent {
			t.Fatalf("the offsets add up to %d, want %d", got, sent)
		}
		step()
		must(0, victim.StartAgain(r.ctx))
	}
	if nowID, now := member.GroupMetadata(); nowID != id || now != generation || interruptions.Load() > 0 {
		t.Errorf("member %s of generation %d became %s of %d, after %d interruptions", id, generation, nowID, now, interruptions.Load())
	}
}
