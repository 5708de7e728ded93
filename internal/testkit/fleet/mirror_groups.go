package server

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/wire"
)

// groupMirror is a mirrorFixture with raw clients. That of the target does not retry a held join.
type groupMirror struct {
	*mirrorFixture

	source, target *rawKafka
}

func newGroupMirror(m *mirrorFixture) *groupMirror {
	return &groupMirror{mirrorFixture: m, target: &rawKafka{
		t: m.t, dial: m.dialer(), seed: kafkaAddressOf(1), conns: map[string]*kafkaConn{},
		retry: []int16{kerr.CoordinatorNotAvailable.Code, kerr.NotCoordinator.Code},
	}}
}

// commitAt commits an offset for partition 0, with metadata that is not UTF-8.
func (m *groupMirror) commitAt(machine int, group, topic string, offset int64) {
	m.t.Helper()
	offsets := kadm.Offsets{topic: {0: {Topic: topic, At: offset, LeaderEpoch: 1, Metadata: "\xfftime"}}}
	m.must(kadm.NewClient(m.producer(machine)).CommitAllOffsets(m.t.Context(), group, offsets))
}

func (m *groupMirror) wantOffset(group string, want int64) {
	m.t.Helper()
	(&rawProducer{rawKafka: m.target, topic: "t"}).wantOffset(group, want)
}

func (m *groupMirror) awaitMirror(what string, done func(*wire.MirrorStatus) bool) *wire.MirrorStatus {
	m.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Second) {
		status, err := m.admin.Mirror(m.t.Context(), "m")
		if err == nil && done(status) {
			return status
		} else if time.Now().After(deadline) {
			m.t.Fatalf("timed out waiting for %s: %+v, %v", what, status, err)
		}
	}
}

// awaitRound waits until the offsets that the source has now are stored.
func (m *groupMirror) awaitRound() *wire.MirrorStatus {
	m.t.Helper()
	began := time.Now()
	return m.awaitMirror("a round", func(s *wire.MirrorStatus) bool {
		return s.OffsetSyncAgeMillis >= 0 && s.OffsetSyncAgeMillis < time.Since(began).Milliseconds()
	})
}

// heartbeatAt lets a member join (epoch 0) or leave (-1) with the consumer protocol. A topic that ends with * is a pattern.
func heartbeatAt(k *rawKafka, group, topic string, epoch int32) int16 {
	req := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: group, MemberID: "m", MemberEpoch: epoch, RebalanceTimeoutMillis: 1000, SubscribedTopicNames: []string{topic},
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	if strings.HasSuffix(topic, "*") {
		req.SubscribedTopicNames, req.SubscribedTopicRegex = nil, &topic
	}
	return routed(k, k.coordinator(groupKey, group), req, func(r *kmsg.ConsumerGroupHeartbeatResponse) int16 { return r.ErrorCode }).ErrorCode
}

func (m *groupMirror) wantHeld(group, topic string) {
	m.t.Helper()
	m.target.want("join of "+group, heartbeatAt(m.target, group, topic, 0), kerr.CoordinatorLoadInProgress)
}

func (m *groupMirror) wantAdmitted(group, topic string) {
	m.t.Helper()
	m.target.want("join of "+group, heartbeatAt(m.target, group, topic, 0), nil)
}
