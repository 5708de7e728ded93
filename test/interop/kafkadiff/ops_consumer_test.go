package kafkadiff

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// An assignor may give a member any partitions, so only their number is compared, and that none has two owners.
var consumerOperations = map[string]operation{
	"ConsumerJoin":          {"member=x topic=a|b|missing restarted=yes|no assignor=default|bogus", (*session).consumerJoin},
	"ConsumerHeartbeat":     {"member=x age=0|1 as=self|future|stranger topic=same|a|b report=yes|no|no", (*session).consumerHeartbeat},
	"ConsumerGroupDescribe": {"", (*session).consumerGroupDescribe},
	"ConsumerLeave": {"member=x age=0 as=self|stranger returns=yes|no|no|no", func(s *session, st step) {
		m, state := s.sender(st)
		if state.epoch = -1; m.instance != nil && st.is("returns") {
			state.epoch = -2
		}
		s.sendHeartbeat(m, state, fields{})
		s.finishRebalance() // a group that has become classic again has a generation and assignments of the server's choice
	}},
}

// consumerJoin gives only a static member a new id when it restarts, so that the group has at most two members.
func (s *session) consumerJoin(st step) {
	m := s.member(st.arg("member"))
	id := cmp.Or(m.states.at(0).id, m.name)
	if m.instance != nil && st.is("restarted") {
		id = fmt.Sprint(m.name, s.serial)
	}
	s.aliases[id] = id
	s.noteFreePartition(st)
	s.note("same-id", id == m.states.at(0).id)
	s.sendHeartbeat(m, memberState{id: id}, fields{
		"RebalanceTimeoutMillis": longTimeout, "SubscribedTopicNames": s.topic(st), "Topics": []fields{},
		"ServerAssignor": when(st.arg("assignor") != "default", st.arg("assignor")),
	})
}

func (s *session) consumerHeartbeat(st step) {
	m, state := s.sender(st)
	if st.arg("topic") != "same" {
		s.noteFreePartition(st)
	}
	s.note("rejoined", m.states.at(0).joined && len(m.states) > 1)
	s.note("revoking", len(m.states.at(0).partitions) < m.reported)
	s.note("outdated-before", m.states.at(0).outdated)
	state.outdated = st.number("age") > 0
	owned := []fields{}
	if len(state.partitions) > 0 {
		owned = append(owned, fields{"TopicID": s.topicID(s.prefix+state.topic, false), "Partitions": state.partitions})
	}
	s.sendHeartbeat(m, state, fields{
		"Topics": when(st.is("report"), owned), "SubscribedTopicNames": when(st.arg("topic") != "same", s.topic(st)),
	})
}

// sendHeartbeat compares the assignment that the member has afterwards, because a server may repeat an unchanged one.
func (s *session) sendHeartbeat(m *member, state memberState, f fields) {
	f["Group"], f["MemberID"], f["MemberEpoch"], f["InstanceID"] = s.group(), state.id, state.epoch, m.instance
	resp := s.query(kmsg.ConsumerGroupHeartbeat, 1, f).(*kmsg.ConsumerGroupHeartbeatResponse)
	if resp.ErrorCode == 0 && state.epoch >= 0 {
		next := m.states.at(0)
		next.id, next.epoch, next.joined = state.id, resp.MemberEpoch, state.epoch == 0
		next.outdated = state.outdated && !next.joined
		if resp.Assignment != nil {
			next.topic, next.partitions = "", nil
			for _, t := range resp.Assignment.Topics {
				next.topic, _, _ = strings.Cut(s.aliases[t.TopicID], "#")
				next.partitions = append(next.partitions, t.Partitions...)
			}
		}
		if m.states = append(m.states, next); f["Topics"] != nil {
			m.reported = len(state.partitions)
		}
		m.reported = max(m.reported, len(next.partitions))
		s.answer["ConsumerGroupHeartbeat.Assigned"] = strings.Repeat(next.topic, len(next.partitions))
	}
	resp.Assignment = nil
	s.observe(resp)
}

func (s *session) consumerGroupDescribe(step) {
	resp := s.query(kmsg.ConsumerGroupDescribe, 1, fields{"Groups": s.group()}).(*kmsg.ConsumerGroupDescribeResponse)
	owned := map[string]bool{}
	for i := range resp.Groups[0].Members {
		m := &resp.Groups[0].Members[i]
		for field, a := range map[string]*kmsg.Assignment{"Assignment": &m.Assignment, "TargetAssignment": &m.TargetAssignment} {
			counts := map[string]int{}
			for _, t := range a.TopicPartitions {
				for _, p := range t.Partitions {
					key := fmt.Sprint(field, t.Topic, p)
					if owned[key] {
						s.answer["ConsumerGroupDescribe.TwoOwners"] = "true"
					}
					owned[key] = true
					counts[strings.TrimPrefix(t.Topic, s.prefix)]++
				}
			}
			s.answer["ConsumerGroupDescribe.Members["+s.aliases[m.MemberID]+"]."+field], a.TopicPartitions = fmt.Sprint(counts), nil
		}
	}
	s.observe(resp)
}
