package kafkadiff

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var classicOperations = map[string]operation{
	"JoinGroup": {
		"member=c age=0|1 as=self|new|new|stranger topic=a|b owns=no|yes|yes sync=yes|no|no|no|no version=9|5", (*session).joinGroup,
	},
	"SyncGroup": {"member=c protocol=range|other " + asMember, func(s *session, st step) {
		f := s.membership(st)
		f["ProtocolType"], f["Protocol"] = "consumer", st.arg("protocol")
		s.syncGroup(f)
	}},
	"Heartbeat": {"member=c " + asMember, func(s *session, st step) { s.ask(kmsg.Heartbeat, 4, s.membership(st)) }},
	"LeaveGroup": {"member=c version=5|2 " + asMember, func(s *session, st step) {
		m, state := s.sender(st)
		s.change(kmsg.LeaveGroup, st.number("version"), fields{
			"Group": s.group(), "MemberID": state.id, "Members": fields{"MemberID": state.id, "InstanceID": m.instance},
		})
	}},
}

// longTimeout, in milliseconds, does not pass during a sequence.
const longTimeout = 1_800_000

// classicGroup is what the classic members know together. A server may choose any of them as the leader, so no step depends on that.
type classicGroup struct {
	joins  map[string]kmsg.JoinGroupRequest // the last one of each member id
	leader *kmsg.JoinGroupResponse          // the last response that listed the members
}

// describeClassic returns the group's state and member ids.
func (s *session) describeClassic() (state string, ids []string) {
	g := s.query(kmsg.DescribeGroups, 5, fields{"Groups": s.group()}).(*kmsg.DescribeGroupsResponse).Groups[0]
	for _, m := range g.Members {
		ids = append(ids, m.MemberID)
	}
	slices.SortFunc(ids, func(a, b string) int { return cmp.Compare(s.aliases[a], s.aliases[b]) })
	return g.State, ids
}

func (s *session) joinGroup(st step) {
	m := s.member(st.arg("member"))
	state := m.states.at(st.number("age"))
	subscription := kmsg.ConsumerMemberMetadata{Version: 1, Topics: []string{s.topic(st)}}
	if st.is("owns") && len(state.partitions) > 0 {
		subscription.OwnedPartitions = []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: s.prefix + "a", Partitions: state.partitions}}
	}
	if phase, ids := s.describeClassic(); phase == "Stable" && len(ids) > 1 { // an unchanged join would rebalance only for the leader
		subscription.UserData = fmt.Append(nil, s.serial)
	}
	req := *request(kmsg.JoinGroup, st.number("version"), fields{
		"Group": s.group(), "MemberID": map[string]string{"self": state.id, "stranger": "stranger"}[st.arg("as")], "InstanceID": m.instance,
		"SessionTimeoutMillis": longTimeout, "RebalanceTimeoutMillis": longTimeout, "ProtocolType": "consumer",
		"Protocols": fields{"Name": "range", "Metadata": subscription.AppendTo(nil)},
	}).(*kmsg.JoinGroupRequest)
	s.noteFreePartition(st)
	s.note("claims-partitions", subscription.OwnedPartitions != nil)
	if m.instance != nil {
		s.note("other-topic", req.MemberID == "" && m.topic != "" && m.topic != st.arg("topic"))
	}
	resp := s.join(m, req)
	if resp.ErrorCode == kerr.MemberIDRequired.Code {
		req.MemberID, s.answer["JoinGroup.RequiredID"] = resp.MemberID, "true"
		resp = s.join(m, req)
	}
	s.answer["JoinGroup.State"], _ = s.describeClassic()
	shown := *resp
	shown.LeaderID, shown.Members, shown.SkipAssignment = "", nil, false
	s.observe(&shown)
	if resp.ErrorCode != 0 {
		s.observeGroupExists()
	} else {
		m.topic = st.arg("topic")
	}
	switch {
	case resp.ErrorCode == kerr.UnknownMemberID.Code && req.MemberID == m.states.at(0).id:
		m.states = append(m.states, memberState{})
	case resp.ErrorCode == 0 && st.is("sync"):
		m.states[len(m.states)-1].partitions = s.syncGroup(fields{
			"Group": s.group(), "MemberID": resp.MemberID, "Generation": resp.Generation, "InstanceID": m.instance,
			"ProtocolType": "consumer", "Protocol": "range",
		})
	}
}

// pendingJoin is a JoinGroup request on a connection of its own.
type pendingJoin struct {
	member *member
	req    kmsg.JoinGroupRequest
	resp   chan kmsg.Response // nil after an error
}

func (s *session) startJoin(m *member, req kmsg.JoinGroupRequest) pendingJoin {
	j, conn := pendingJoin{m, req, make(chan kmsg.Response, 1)}, s.connection("join "+req.MemberID)
	go func() {
		resp, err := exchange(conn, &req)
		if err != nil {
			resp = nil
		}
		j.resp <- resp
	}()
	return j
}

// join sends a request. Once the server has admitted it to a rebalance, the other members join too.
func (s *session) join(m *member, req kmsg.JoinGroupRequest) *kmsg.JoinGroupResponse {
	own := s.startJoin(m, req)
	var others []pendingJoin
	s.await("a join", func() bool {
		phase, ids := s.describeClassic()
		isOwn := func(id string) bool { return id == req.MemberID || s.aliases[id] == "" }
		if phase != "PreparingRebalance" || !slices.ContainsFunc(ids, isOwn) {
			return len(own.resp) > 0
		}
		for _, id := range slices.DeleteFunc(ids, isOwn) {
			others = append(others, s.startJoin(s.memberWithID(id), s.classic.joins[id]))
		}
		return true
	})
	for _, other := range others {
		s.answer["JoinGroup.Others["+s.aliases[other.req.MemberID]+"]"] = errorName(s.finishJoin(other).ErrorCode)
	}
	return s.finishJoin(own)
}

func (s *session) memberWithID(id string) *member {
	name, _, _ := strings.Cut(s.aliases[id], "#")
	return s.member(name)
}

func (s *session) finishJoin(j pendingJoin) *kmsg.JoinGroupResponse {
	resp, ok := (<-j.resp).(*kmsg.JoinGroupResponse)
	if !ok {
		panic(failure("JoinGroup got no response"))
	}
	if resp.ErrorCode != 0 {
		return resp
	}
	j.req.MemberID = resp.MemberID
	s.classic.joins[resp.MemberID] = j.req
	s.aliases[resp.MemberID] = cmp.Or(s.aliases[resp.MemberID], fmt.Sprint(j.member.name, "#", len(s.classic.joins)))
	j.member.states = append(j.member.states, memberState{id: resp.MemberID, epoch: resp.Generation})
	if len(resp.Members) > 0 {
		s.classic.leader = resp
	}
	return resp
}

// assignPartitions has the leader divide two partitions among the members, if the group waits for that.
func (s *session) assignPartitions() {
	phase, ids := s.describeClassic()
	if phase != "CompletingRebalance" || s.classic.leader == nil {
		return
	}
	for _, m := range s.classic.leader.Members {
		s.answer["JoinGroup.Members["+s.aliases[m.MemberID]+"]"] = s.formatSubscription(m.ProtocolMetadata)
	}
	var assignments []fields
	for i, id := range ids {
		own := slices.DeleteFunc([]int32{0, 1}, func(p int32) bool { return int(p)%len(ids) != i })
		a := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: s.prefix + "a", Partitions: own}}}
		assignments = append(assignments, fields{"MemberID": id, "MemberAssignment": a.AppendTo(nil)})
	}
	resp := s.query(kmsg.SyncGroup, 3, fields{
		"Group": s.group(), "MemberID": s.classic.leader.MemberID, "Generation": s.classic.leader.Generation, "GroupAssignment": assignments,
	})
	s.answer["SyncGroup.Leader"] = errorName(resp.(*kmsg.SyncGroupResponse).ErrorCode)
}

func (s *session) syncGroup(f fields) []int32 {
	s.assignPartitions()
	return assignedPartitions(s.ask(kmsg.SyncGroup, 5, f).(*kmsg.SyncGroupResponse).MemberAssignment)
}

func (s *session) finishRebalance() {
	if phase, ids := s.describeClassic(); phase == "PreparingRebalance" && len(ids) > 0 {
		s.join(s.memberWithID(ids[0]), s.classic.joins[ids[0]])
	}
	s.assignPartitions()
}

func assignedPartitions(encoded []byte) (partitions []int32) {
	var a kmsg.ConsumerMemberAssignment
	if a.ReadFrom(encoded) == nil {
		for _, t := range a.Topics {
			partitions = append(partitions, t.Partitions...)
		}
	}
	return partitions
}

func (s *session) formatSubscription(encoded []byte) string {
	var m kmsg.ConsumerMemberMetadata
	if m.ReadFrom(encoded) != nil {
		return fmt.Sprintf("%x", encoded)
	}
	return strings.ReplaceAll(fmt.Sprintf("%s %s", m.Topics, m.UserData), s.prefix, "")
}
