package simulation

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/test/simulation/model"
)

const (
	classicSession = 10 * time.Second
	// classicRebalance is so long that a member is never removed before its session has expired.
	classicRebalance = classicSession + patience + grace
)

// classicMember is a member with group.protocol=classic. An eager one stops consuming before it joins, a cooperative one afterwards.
type classicMember struct {
	*groupMember

	cooperative bool
	joined      bool
	// What it has joined with. It joins again when either changes.
	subscribed, partitionCount int
}

func (m *classicMember) step() {
	var err error
	if sent := m.now(); m.joined && m.subscribed == len(m.topics) && m.partitionCount == len(m.partitions()) {
		req := &kmsg.HeartbeatRequest{Group: m.Group, MemberID: m.Member, Generation: m.Epoch}
		if _, err = askKafka(m.actor, m.client, req, func(r *kmsg.HeartbeatResponse) int16 { return r.ErrorCode }); err == nil {
			m.Until = sent + classicSession
			m.hold(m.Shares)
		}
	} else {
		err = m.join()
	}
	switch {
	case errors.Is(err, kerr.RebalanceInProgress):
		m.joined = false
	case errors.Is(err, kerr.IllegalGeneration):
		m.hold(nil)
		m.joined = false
	case errors.Is(err, kerr.UnknownMemberID):
		m.hold(nil)
		m.Member, m.Epoch, m.joined = "", 0, false
	}
}

func (m *classicMember) join() error {
	if m.joined, m.subscribed, m.partitionCount = false, len(m.topics), len(m.partitions()); !m.cooperative {
		m.hold(nil)
	}
	subscription := kmsg.ConsumerMemberMetadata{Version: 1, Topics: m.topicNames()}
	for _, s := range m.Shares {
		subscription.OwnedPartitions = append(subscription.OwnedPartitions,
			kmsg.ConsumerMemberMetadataOwnedPartition{Topic: m.world.topic(s.Topic).kafkaName(), Partitions: []int32{int32(s.ID)}})
	}
	joined, err := m.requestJoin(subscription)
	if err != nil {
		return err
	}
	if joined.LeaderID == "" {
		m.saw("classic member in a consumer group")
	}
	return m.sync(joined)
}

func (m *classicMember) requestJoin(subscription kmsg.ConsumerMemberMetadata) (*kmsg.JoinGroupResponse, error) {
	joined, err := askKafka(m.actor, m.client, &kmsg.JoinGroupRequest{
		Group: m.Group, MemberID: m.Member, ProtocolType: "consumer",
		SessionTimeoutMillis: int32(classicSession.Milliseconds()), RebalanceTimeoutMillis: int32(classicRebalance.Milliseconds()),
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "simulated", Metadata: subscription.AppendTo(nil)}},
	}, func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode })
	if errors.Is(err, kerr.MemberIDRequired) {
		m.Member = joined.MemberID
	}
	return joined, err
}

func (m *classicMember) sync(joined *kmsg.JoinGroupResponse) error {
	sent := m.now()
	synced, err := askKafka(m.actor, m.client, &kmsg.SyncGroupRequest{
		Group: m.Group, MemberID: m.Member, Generation: joined.Generation, GroupAssignment: m.assign(joined.Members),
	}, func(r *kmsg.SyncGroupResponse) int16 { return r.ErrorCode })
	var assignment kmsg.ConsumerMemberAssignment
	if err == nil {
		err = assignment.ReadFrom(synced.MemberAssignment)
	}
	if err != nil {
		return err
	}
	var assigned []model.Share
	for _, t := range assignment.Topics {
		for _, id := range t.Partitions {
			assigned = append(assigned, model.Share{Partition: model.Partition{Topic: strings.TrimPrefix(t.Topic, stream+"."), ID: uint32(id)}})
		}
	}
	revoked := slices.DeleteFunc(slices.Clone(m.Shares), func(s model.Share) bool { return slices.Contains(assigned, s) })
	if m.Epoch, m.Until, m.joined = joined.Generation, sent+classicSession, len(revoked) == 0; !m.joined {
		m.hold(slices.Concat(assigned, revoked))
		m.pause(time.Second)
	}
	m.hold(assigned)
	return nil
}

// assign is the leader's assignor: round robin, without the partitions that another member has yet to revoke.
func (m *classicMember) assign(members []kmsg.JoinGroupResponseMember) (assignments []kmsg.SyncGroupRequestGroupAssignment) {
	type partition struct {
		topic string
		id    int32
	}
	subscribers, owners := map[string][]string{}, map[partition]string{}
	for _, member := range members {
		var s kmsg.ConsumerMemberMetadata
		if err := s.ReadFrom(member.ProtocolMetadata); err != nil {
			m.fail(model.OneOwner, "the subscription of %s has changed on its way: %v", member.MemberID, err)
		}
		for _, name := range s.Topics {
			subscribers[name] = append(subscribers[name], member.MemberID)
		}
		for _, owned := range s.OwnedPartitions {
			owners[partition{owned.Topic, owned.Partitions[0]}] = member.MemberID
		}
	}
	for _, member := range members {
		var a kmsg.ConsumerMemberAssignment
		for i, p := range m.partitions() {
			name := m.world.topic(p.Topic).kafkaName()
			candidates, owner := subscribers[name], owners[partition{name, int32(p.ID)}]
			if len(candidates) > 0 && candidates[i%len(candidates)] == member.MemberID && (owner == "" || owner == member.MemberID) {
				a.Topics = append(a.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: name, Partitions: []int32{int32(p.ID)}})
			}
		}
		assignments = append(assignments, kmsg.SyncGroupRequestGroupAssignment{MemberID: member.MemberID, MemberAssignment: a.AppendTo(nil)})
	}
	return assignments
}

func (m *classicMember) leave() {
	req := &kmsg.LeaveGroupRequest{Group: m.Group, Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.Member}}}
	_, _ = askKafka(m.actor, m.client, req, func(r *kmsg.LeaveGroupResponse) int16 { return r.ErrorCode }) // otherwise its session expires
}
