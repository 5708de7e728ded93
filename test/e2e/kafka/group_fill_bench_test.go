package kafka

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/test/e2e/harness"
)

const filledPartitions = 1000

// cpuTime returns the user and system time of a node's process.
func cpuTime(n *harness.Node) time.Duration {
	_, fields, _ := strings.Cut(string(must(os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.PID())))), ") ")
	var user, system time.Duration
	must(fmt.Sscan(strings.Join(strings.Fields(fields)[11:13], " "), &user, &system))
	return (user + system) * 10 * time.Millisecond
}

// exchange sends a request of a version with flexible headers, and returns its response.
func exchange(conn net.Conn, req kmsg.Request) kmsg.Response {
	must(conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)))
	var size [4]byte
	must(io.ReadFull(conn, size[:]))
	frame := make([]byte, binary.BigEndian.Uint32(size[:]))
	must(io.ReadFull(conn, frame))
	resp := req.ResponseKind()
	must(0, resp.ReadFrom(frame[5:]))
	return resp
}

// fillingMember sends the heartbeats of a consumer that fetches nothing.
type fillingMember struct {
	conn  net.Conn
	id    string
	epoch int32
	owned []kmsg.ConsumerGroupHeartbeatRequestTopic // nil = reported
	count int
}

// beatConsumer returns the time until the next heartbeat.
func (m *fillingMember) beatConsumer() time.Duration {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version = 1
	req.Group = group
	req.MemberID = m.id
	req.MemberEpoch = m.epoch
	req.Topics = m.owned
	if m.epoch == 0 {
		req.RebalanceTimeoutMillis = 300_000
		req.SubscribedTopicNames = []string{topic}
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
	resp := exchange(m.conn, req).(*kmsg.ConsumerGroupHeartbeatResponse)
	must(0, kerr.ErrorForCode(resp.ErrorCode))
	m.epoch = resp.MemberEpoch
	m.owned = nil
	if resp.Assignment == nil {
		return time.Duration(resp.HeartbeatIntervalMillis) * time.Millisecond
	}
	m.owned = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	m.count = 0
	for _, t := range resp.Assignment.Topics {
		m.owned = append(m.owned, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
		m.count += len(t.Partitions)
	}
	return 0
}

func (m *fillingMember) beatShare() time.Duration {
	req := kmsg.NewPtrShareGroupHeartbeatRequest()
	req.Version = 1
	req.GroupID = group
	req.MemberID = m.id
	req.MemberEpoch = m.epoch
	if m.epoch == 0 {
		req.SubscribedTopicNames = []string{topic}
	}
	resp := exchange(m.conn, req).(*kmsg.ShareGroupHeartbeatResponse)
	must(0, kerr.ErrorForCode(resp.ErrorCode))
	m.epoch = resp.MemberEpoch
	if resp.Assignment != nil && len(resp.Assignment.TopicPartitions) > 0 {
		m.count = len(resp.Assignment.TopicPartitions[0].Partitions)
	}
	return time.Duration(resp.HeartbeatIntervalMillis) * time.Millisecond
}

// BenchmarkFillGroup lets members join a group on 1,000 partitions, each when the previous one has been answered. It reports the time and
// the node's CPU time until the last has joined, and the time until each has its share of the partitions.
func BenchmarkFillGroup(b *testing.B) {
	for _, kind := range []string{"consumer", "share"} {
		for _, members := range []int{250, 1000, 4000} {
			b.Run(fmt.Sprint(kind, "/", members), func(b *testing.B) { fillGroup(b, kind == "share", members) })
		}
	}
}

func fillGroup(b *testing.B, share bool, members int) {
	node := harness.New(b, harness.Options{Kafka: true, KafkaFounders: true}).Node(0)
	admin := kadm.NewClient(must(kgo.NewClient(kgo.SeedBrokers(node.KafkaAddr()))))
	defer admin.Close()
	must(admin.CreateTopic(b.Context(), filledPartitions, 1, nil, topic))
	must(admin.ListEndOffsets(b.Context(), topic)) // waits for the partitions
	must(admin.FetchOffsets(b.Context(), group))   // and for the coordinator
	beat := (*fillingMember).beatConsumer
	hasShare := func(count int) bool {
		return count >= filledPartitions/members && count <= (filledPartitions+members-1)/members
	}
	if share {
		beat = (*fillingMember).beatShare
		hasShare = func(count int) bool { return count == 16 }
	}
	ctx, cancel := context.WithCancel(b.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	var content, owned atomic.Int64
	began := time.Now()
	cpu := cpuTime(node)
	for i := range members {
		m := &fillingMember{conn: must(net.Dial("tcp", node.KafkaAddr())), id: fmt.Sprintf("%022x", uint64(i)*0x9e3779b97f4a7c15)}
		pause := beat(m)
		running.Go(func() {
			defer m.conn.Close()
			for ; ctx.Err() == nil; pause = beat(m) {
				count := int64(m.count)
				var has int64
				if hasShare(m.count) {
					has = 1
				}
				content.Add(has)
				owned.Add(count)
				clock.Sleep(ctx, pause)
				content.Add(-has)
				owned.Add(-count)
			}
		})
	}
	b.ReportMetric(time.Since(began).Seconds(), "s-joined")
	b.ReportMetric((cpuTime(node) - cpu).Seconds(), "s-CPU")
	harness.Eventually(b, time.Minute, "a balanced group", func(context.Context) error {
		if content.Load() != int64(members) || !share && owned.Load() != filledPartitions {
			return fmt.Errorf("%d members have their share, and %d partitions an owner", content.Load(), owned.Load())
		}
		return nil
	})
	b.ReportMetric(time.Since(began).Seconds(), "s-balanced")
	b.ReportMetric((cpuTime(node) - cpu).Seconds(), "s-CPU-balanced")
	b.ReportMetric(0, "ns/op")
}
