package fleet

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/wire"
)

// GroupMirror is a MirrorFixture with raw clients. That of the target does not retry a held join.
type GroupMirror struct {
	*MirrorFixture

	Source, Target *RawKafka
}

func NewGroupMirror(m *MirrorFixture) *GroupMirror {
	return &GroupMirror{MirrorFixture: m, Target: &RawKafka{
		T: m.T, Dial: m.Dialer(), Seed: KafkaAddressOf(1), Conns: map[string]*KafkaConn{},
		Retry: []int16{kerr.CoordinatorNotAvailable.Code, kerr.NotCoordinator.Code},
	}}
}

// CommitAt commits an offset for partition 0, with metadata that is not UTF-8.
func (m *GroupMirror) CommitAt(machine int, group, topic string, offset int64) {
	m.T.Helper()
	offsets := kadm.Offsets{topic: {0: {Topic: topic, At: offset, LeaderEpoch: 1, Metadata: "\xfftime"}}}
	m.Must(kadm.NewClient(m.Producer(machine)).CommitAllOffsets(m.T.Context(), group, offsets))
}

func (m *GroupMirror) WantOffset(group string, want int64) {
	m.T.Helper()
	(&RawProducer{RawKafka: m.Target, Topic: "t"}).WantOffset(group, want)
}

func (m *GroupMirror) AwaitMirror(what string, done func(*wire.MirrorStatus) bool) *wire.MirrorStatus {
	m.T.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Second) {
		status, err := m.Admin.Mirror(m.T.Context(), "m")
		if err == nil && done(status) {
			return status
		} else if time.Now().After(deadline) {
			m.T.Fatalf("timed out waiting for %s: %+v, %v", what, status, err)
		}
	}
}

// AwaitRound waits until the offsets that the source has now are stored.
func (m *GroupMirror) AwaitRound() *wire.MirrorStatus {
	m.T.Helper()
	began := time.Now()
	return m.AwaitMirror("a round", func(s *wire.MirrorStatus) bool {
		return s.OffsetSyncAgeMillis >= 0 && s.OffsetSyncAgeMillis < time.Since(began).Milliseconds()
	})
}

// HeartbeatAt lets a member join (epoch 0) or leave (-1) with the consumer protocol. A topic that ends with * is a pattern.
func HeartbeatAt(k *RawKafka, group, topic string, epoch int32) int16 {
	req := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: group, MemberID: "m", MemberEpoch: epoch, RebalanceTimeoutMillis: 1000, SubscribedTopicNames: []string{topic},
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	if strings.HasSuffix(topic, "*") {
		req.SubscribedTopicNames, req.SubscribedTopicRegex = nil, &topic
	}
	return Routed(k, k.Coordinator(GroupKey, group), req, func(r *kmsg.ConsumerGroupHeartbeatResponse) int16 { return r.ErrorCode }).ErrorCode
}

func (m *GroupMirror) WantHeld(group, topic string) {
	m.T.Helper()
	m.Target.Want("join of "+group, HeartbeatAt(m.Target, group, topic, 0), kerr.CoordinatorLoadInProgress)
}

func (m *GroupMirror) WantAdmitted(group, topic string) {
	m.T.Helper()
	m.Target.Want("join of "+group, HeartbeatAt(m.Target, group, topic, 0), nil)
}
