package kafka

import (
	"bytes"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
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

// The member speaks the group protocol itself. A client library may give up its membership after a refused connection, whatever the
// cluster does; the simulation checks that franz-go continues.
func TestKilledCoordinatorKeepsOffsetsAndGeneration(t *testing.T) {
	r := startRig(t)
	c := r.client(kgo.AllowAutoTopicCreation(), kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }))
	must(0, c.ProduceSync(r.ctx, &kgo.Record{Topic: topic}).FirstErr())
	m := r.joinAlone(c)
	offset := int64(1)
	m.commit(offset)

	for range 2 { // the second quorum includes the node that was restarted
		victim := r.cluster.Nodes()[r.coordinator(c)]
		victim.Kill()
		<-victim.Process().Done()
		if got := r.committed(c); got != offset {
			t.Fatalf("the committed offset is %d, want %d", got, offset)
		}
		m.heartbeat()
		offset++
		m.commit(offset)
		m.sync(nil)
		must(0, victim.Relaunch(r.ctx))
	}
	m.heartbeat()
}

// member is the only member of the group. It fails the test if a coordinator does not accept its ID and generation.
type member struct {
	*rig
	client     *kgo.Client
	id         string
	generation int32
	assignment []byte
}

func (r *rig) joinAlone(c *kgo.Client) *member {
	m := &member{rig: r, client: c}
	m.assignment = (&kmsg.ConsumerMemberAssignment{
		Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: topic, Partitions: []int32{0, 1, 2}}},
	}).AppendTo(nil)
	subscription := (&kmsg.ConsumerMemberMetadata{Topics: []string{topic}}).AppendTo(nil)
	r.eventually("the membership", func() bool {
		resp, err := (&kmsg.JoinGroupRequest{
			Group: group, MemberID: m.id, SessionTimeoutMillis: 120_000, RebalanceTimeoutMillis: 1000, ProtocolType: "consumer",
			Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription}},
		}).RequestWith(r.ctx, c.Broker(int(r.coordinator(c))))
		if err != nil {
			return false
		}
		m.id, m.generation = resp.MemberID, resp.Generation
		return resp.ErrorCode == 0
	})
	m.sync([]kmsg.SyncGroupRequestGroupAssignment{{MemberID: m.id, MemberAssignment: m.assignment}})
	return m
}

// call repeats a request until a coordinator has answered it.
func (m *member) call(req kmsg.Request, code func(kmsg.Response) int16) (resp kmsg.Response) {
	m.t.Helper()
	name := kmsg.NameForKey(req.Key())
	m.eventually("a response to "+name, func() bool {
		var err error
		if resp, err = m.client.Broker(int(m.coordinator(m.client))).Request(m.ctx, req); err != nil {
			return false
		}
		if err = kerr.ErrorForCode(code(resp)); err != nil && !kerr.IsRetriable(err) {
			m.t.Fatalf("%s of member %s in generation %d: %v", name, m.id, m.generation, err)
		}
		return err == nil
	})
	return resp
}

func (m *member) sync(assignments []kmsg.SyncGroupRequestGroupAssignment) {
	m.t.Helper()
	req := &kmsg.SyncGroupRequest{Group: group, MemberID: m.id, Generation: m.generation, GroupAssignment: assignments}
	resp := m.call(req, func(resp kmsg.Response) int16 { return resp.(*kmsg.SyncGroupResponse).ErrorCode })
	if got := resp.(*kmsg.SyncGroupResponse).MemberAssignment; !bytes.Equal(got, m.assignment) {
		m.t.Fatalf("the assignment is %x, want %x", got, m.assignment)
	}
}

func (m *member) heartbeat() {
	m.t.Helper()
	req := &kmsg.HeartbeatRequest{Group: group, MemberID: m.id, Generation: m.generation}
	m.call(req, func(resp kmsg.Response) int16 { return resp.(*kmsg.HeartbeatResponse).ErrorCode })
}

func (m *member) commit(offset int64) {
	m.t.Helper()
	req := &kmsg.OffsetCommitRequest{Group: group, MemberID: m.id, Generation: m.generation, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}},
	}}
	m.call(req, func(resp kmsg.Response) int16 {
		return resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
	})
}
