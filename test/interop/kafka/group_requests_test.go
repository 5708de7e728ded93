package kafka

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/testport"
)

// groupProbe sends requests, in the versions that they state, to a single broker, and records what must not depend on the server.
type groupProbe struct {
	*cluster
	t       *testing.T
	conn    net.Conn
	topicID [16]byte
	group   string
	notes   []string
}

const probedTopic = "probed" // it has four partitions

func askProbe[R kmsg.Response](p *groupProbe, req kmsg.Request) R {
	p.t.Helper()
	check(p.t, p.conn.SetDeadline(time.Now().Add(waitLimit(p.t))))
	_, err := p.conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("probe")).AppendRequest(nil, req, 1))
	var size uint32
	check(p.t, errors.Join(err, binary.Read(p.conn, binary.BigEndian, &size)))
	frame, resp := make([]byte, size), req.ResponseKind()
	_, err = io.ReadFull(p.conn, frame)
	if frame = frame[4:]; resp.IsFlexible() {
		frame = frame[1:]
	}
	check(p.t, errors.Join(err, resp.ReadFrom(frame)))
	return resp.(R)
}

func (p *groupProbe) note(what string, values ...any) {
	p.notes = append(p.notes, strings.TrimSpace(p.group+": "+what+": "+fmt.Sprintln(values...)))
}

// probeMember is a member's view of itself.
type probeMember struct {
	id       string
	instance *string
	epoch    int32
	owned    []int32
}

type heartbeatRequest = kmsg.ConsumerGroupHeartbeatRequest

// heartbeat sends what a client would, after the changes, and returns the error code. It updates the member if that is 0.
func (p *groupProbe) heartbeat(m *probeMember, changes ...func(*heartbeatRequest)) int16 {
	p.t.Helper()
	req := &heartbeatRequest{
		Version: 1, Group: p.group, MemberID: m.id, InstanceID: m.instance, MemberEpoch: m.epoch, RebalanceTimeoutMillis: -1,
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	if m.epoch == 0 {
		req.RebalanceTimeoutMillis, req.SubscribedTopicNames = 300_000, []string{probedTopic}
	} else if len(m.owned) > 0 {
		req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: p.topicID, Partitions: m.owned})
	}
	for _, change := range changes {
		change(req)
	}
	resp := askProbe[*kmsg.ConsumerGroupHeartbeatResponse](p, req)
	if resp.ErrorCode != 0 {
		return resp.ErrorCode
	}
	if m.epoch = resp.MemberEpoch; resp.MemberID != nil {
		m.id = *resp.MemberID
	}
	if resp.Assignment != nil {
		m.owned = nil
		for _, t := range resp.Assignment.Topics {
			m.owned = sorted(t.Partitions)
		}
	}
	return 0
}

func withEpoch(epoch int32) func(*heartbeatRequest) {
	return func(req *heartbeatRequest) { req.MemberEpoch = epoch }
}

// awaitShare heartbeats until the member has been told to own a number of partitions. Kafka may assign in the background.
func (p *groupProbe) awaitShare(m *probeMember, partitions int, changes ...func(*heartbeatRequest)) *probeMember {
	p.t.Helper()
	eventually(p.t, fmt.Sprintf("%d partitions for %s in %s", partitions, m.id, p.group), func(context.Context) error {
		if code := p.heartbeat(m, changes...); code != 0 || len(m.owned) != partitions {
			return fmt.Errorf("error %d, partitions %v", code, m.owned)
		}
		return nil
	})
	return m
}

func (p *groupProbe) commit(version int16, member string, epoch, partition int32) int16 {
	return askProbe[*kmsg.OffsetCommitResponse](p, &kmsg.OffsetCommitRequest{
		Version: version, Group: p.group, MemberID: member, Generation: epoch, Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: probedTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: partition, Offset: 1, LeaderEpoch: -1}}},
		},
	}).Topics[0].Partitions[0].ErrorCode
}

func (p *groupProbe) commitInTransaction(member string, epoch, partition int32) (code int16) {
	var producer *kmsg.InitProducerIDResponse
	id := fmt.Sprint(p.group, len(p.notes))
	eventually(p.t, "a producer id", func(context.Context) error {
		askProbe[*kmsg.FindCoordinatorResponse](p, &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: id, CoordinatorType: 1})
		producer = askProbe[*kmsg.InitProducerIDResponse](p, &kmsg.InitProducerIDRequest{
			Version: 5, TransactionalID: &id, TransactionTimeoutMillis: 600_000, ProducerID: -1, ProducerEpoch: -1,
		})
		return kerr.ErrorForCode(producer.ErrorCode)
	})
	return askProbe[*kmsg.TxnOffsetCommitResponse](p, &kmsg.TxnOffsetCommitRequest{
		Version: 5, TransactionalID: id, ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch,
		Group: p.group, MemberID: member, Generation: epoch, Topics: []kmsg.TxnOffsetCommitRequestTopic{
			{Topic: probedTopic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: partition, Offset: 2, LeaderEpoch: -1}}},
		},
	}).Topics[0].Partitions[0].ErrorCode
}

func (p *groupProbe) fetchOffsets(member *string, epoch int32) int16 {
	groups := []kmsg.OffsetFetchRequestGroup{{Group: p.group, MemberID: member, MemberEpoch: epoch}}
	return askProbe[*kmsg.OffsetFetchResponse](p, &kmsg.OffsetFetchRequest{Version: 9, Groups: groups}).Groups[0].ErrorCode
}

// noteDescriptions records the group as each API shows it.
func (p *groupProbe) noteDescriptions(when string) {
	groups := []string{p.group}
	d := askProbe[*kmsg.ConsumerGroupDescribeResponse](p, &kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: groups}).Groups[0]
	var members []string
	for _, m := range d.Members {
		var assigned []string
		for _, t := range m.Assignment.TopicPartitions {
			assigned = append(assigned, fmt.Sprint(t.Topic, "×", len(t.Partitions), t.TopicID == p.topicID))
		}
		members = append(members, fmt.Sprint(m.MemberType, m.SubscribedTopics, assigned, " "+m.ClientID+m.ClientHost))
	}
	p.note(when+", ConsumerGroupDescribe", d.ErrorCode, d.State, d.AssignorName, sorted(members))
	for _, version := range []int16{5, 6} {
		old := askProbe[*kmsg.DescribeGroupsResponse](p, &kmsg.DescribeGroupsRequest{Version: version, Groups: groups}).Groups[0]
		p.note(fmt.Sprint(when, ", DescribeGroups ", version), old.ErrorCode, old.State, len(old.Members))
	}
	var listed []string
	for _, g := range askProbe[*kmsg.ListGroupsResponse](p, &kmsg.ListGroupsRequest{Version: 5}).Groups {
		if g.Group == p.group {
			listed = []string{g.GroupType, g.GroupState, g.ProtocolType}
		}
	}
	p.note(when+", ListGroups", listed)
}

// joinClassic joins and syncs as a member with an eager assignor. As the leader it takes all partitions.
func (p *groupProbe) joinClassic(m *probeMember, protocolType string, userData []byte) int16 {
	subscription := (&kmsg.ConsumerMemberMetadata{Topics: []string{probedTopic}}).AppendTo(nil)
	joined := askProbe[*kmsg.JoinGroupResponse](p, &kmsg.JoinGroupRequest{
		Version: 3, Group: p.group, MemberID: m.id, SessionTimeoutMillis: 300_000, RebalanceTimeoutMillis: 300_000, ProtocolType: protocolType,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription}},
	})
	if joined.ErrorCode != 0 {
		return joined.ErrorCode
	}
	m.id, m.epoch, m.owned = joined.MemberID, joined.Generation, nil
	sync := &kmsg.SyncGroupRequest{Version: 3, Group: p.group, MemberID: m.id, Generation: m.epoch}
	if joined.LeaderID == m.id {
		all := []kmsg.ConsumerMemberAssignmentTopic{{Topic: probedTopic, Partitions: []int32{0, 1, 2, 3}}}
		assignment := (&kmsg.ConsumerMemberAssignment{Topics: all, UserData: userData}).AppendTo(nil)
		sync.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: m.id, MemberAssignment: assignment}}
	}
	synced := askProbe[*kmsg.SyncGroupResponse](p, sync)
	var assignment kmsg.ConsumerMemberAssignment
	if assignment.ReadFrom(synced.MemberAssignment) == nil && len(assignment.Topics) > 0 {
		m.owned = assignment.Topics[0].Partitions
	}
	return synced.ErrorCode
}

func probeInvalidJoins(p *groupProbe) {
	for _, c := range []struct {
		what   string
		change func(*heartbeatRequest)
	}{
		{"no subscription", func(r *heartbeatRequest) { r.SubscribedTopicNames = nil }},
		{"no group id", func(r *heartbeatRequest) { r.Group = "" }},
		{"no member id", func(r *heartbeatRequest) { r.MemberID = "" }},
		{"an empty instance id", func(r *heartbeatRequest) { r.InstanceID = new("") }},
		{"an empty rack", func(r *heartbeatRequest) { r.RackID = new("") }},
		{"no rebalance timeout", func(r *heartbeatRequest) { r.RebalanceTimeoutMillis = -1 }},
		{"no list of partitions", func(r *heartbeatRequest) { r.Topics = nil }},
		{"owned partitions", func(r *heartbeatRequest) {
			r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{Partitions: []int32{0}}}
		}},
		{"an unknown assignor", func(r *heartbeatRequest) { r.ServerAssignor = new("sticky") }},
		{"an invalid regex", func(r *heartbeatRequest) { r.SubscribedTopicRegex = new("(") }},
		{"a regex with lookahead", func(r *heartbeatRequest) { r.SubscribedTopicRegex = new("a(?=b)") }},
		{"a regex with a huge repetition", func(r *heartbeatRequest) { r.SubscribedTopicRegex = new("a{1001}") }},
		{"epoch -3", withEpoch(-3)},
		{"epoch -2 without an instance id", withEpoch(-2)},
		{"an unknown group", withEpoch(1)},
	} {
		p.note(c.what, p.heartbeat(&probeMember{id: "a"}, c.change))
	}
	p.noteDescriptions("afterwards")
}

func probeSubscriptions(p *groupProbe) {
	old := new(probeMember)
	p.note("version 0 gets a member id", p.heartbeat(old, func(r *heartbeatRequest) { r.Version = 0 }), old.id != "")
	p.awaitShare(old, 4)
	pattern := func(regex string) func(*heartbeatRequest) {
		return func(r *heartbeatRequest) { r.SubscribedTopicNames, r.SubscribedTopicRegex = []string{}, &regex }
	}
	p.awaitShare(old, 0, pattern("probe")) // it must match the whole name
	p.awaitShare(old, 4, pattern("pro.*"))
	p.noteDescriptions("with a regex")
	p.note("a missing topic", p.heartbeat(&probeMember{id: "b"}, func(r *heartbeatRequest) { r.SubscribedTopicNames = []string{"missing"} }))
}

func probeReconciliation(p *groupProbe) {
	a, b := p.awaitShare(&probeMember{id: "a"}, 4), &probeMember{id: "b"}
	first := *a
	p.noteDescriptions("stable")
	p.note("an unknown member", p.heartbeat(&probeMember{id: "nobody", epoch: a.epoch}))
	p.note("a later epoch", p.heartbeat(a, withEpoch(a.epoch+1)))
	p.note("a second join", p.heartbeat(b), b.owned)
	p.awaitShare(a, 2)
	moved := slices.DeleteFunc(slices.Clone(first.owned), func(id int32) bool { return slices.Contains(a.owned, id) })
	p.note("a revocation keeps the epoch", a.epoch == first.epoch)
	p.note("a null list releases nothing", p.heartbeat(a, func(r *heartbeatRequest) { r.Topics = nil }), p.heartbeat(b), b.owned)
	p.note("a commit during the revocation", p.commit(9, a.id, a.epoch, moved[0]))
	p.note("a release raises the epoch", p.heartbeat(a), a.epoch > first.epoch)
	p.note("the new owner", slices.Equal(p.awaitShare(b, 2).owned, moved))
	p.note("the previous epoch", p.heartbeat(a, withEpoch(first.epoch)))
	p.note("the previous epoch with moved partitions", p.heartbeat(&first))

	for _, c := range []struct {
		what, member     string
		epoch, partition int32
	}{
		{"the current epoch", a.id, a.epoch, a.owned[0]},
		{"the previous epoch, a kept partition", a.id, first.epoch, a.owned[0]},
		{"the previous epoch, a moved partition", a.id, first.epoch, moved[0]},
		{"the current epoch, a moved partition", a.id, a.epoch, moved[0]},
		{"a later epoch", a.id, a.epoch + 1, a.owned[0]},
		{"an unknown member", "nobody", a.epoch, 0},
		{"no member", "", -1, 0},
	} {
		p.note("OffsetCommit 9, "+c.what, p.commit(9, c.member, c.epoch, c.partition))
		p.note("TxnOffsetCommit, "+c.what, p.commitInTransaction(c.member, c.epoch, c.partition))
	}
	p.note("OffsetCommit 8", p.commit(8, a.id, a.epoch, a.owned[0]))
	p.note("OffsetFetch 9", p.fetchOffsets(&a.id, a.epoch), p.fetchOffsets(nil, -1), p.fetchOffsets(new("nobody"), a.epoch))
	p.note("OffsetFetch 9, other epochs", p.fetchOffsets(&a.id, first.epoch), p.fetchOffsets(&a.id, a.epoch+1))
}

func probeDeletion(p *groupProbe) {
	a := p.awaitShare(&probeMember{id: "a"}, 4)
	remove := func(when string) {
		offsets := askProbe[*kmsg.OffsetDeleteResponse](p, &kmsg.OffsetDeleteRequest{Group: p.group, Topics: []kmsg.OffsetDeleteRequestTopic{
			{Topic: probedTopic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}},
		}})
		group := askProbe[*kmsg.DeleteGroupsResponse](p, &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{p.group}}).Groups[0]
		p.note(when, offsets.ErrorCode, offsets.Topics[0].Partitions[0].ErrorCode, group.ErrorCode)
	}
	p.note("commits", p.commit(9, a.id, a.epoch, 0), p.commit(9, a.id, a.epoch, 1))
	remove("with a member")
	p.note("a leave", p.heartbeat(a, withEpoch(-1)), a.epoch)
	p.note("a repeated leave", p.heartbeat(a))
	p.noteDescriptions("empty")
	p.note("a commit from outside", p.commit(8, "", -1, 2))
	remove("without members")
	p.noteDescriptions("deleted")
}

func probeStaticMembers(p *groupProbe) {
	a, successor := p.awaitShare(&probeMember{id: "a", instance: new("i")}, 4), &probeMember{id: "b", instance: new("i")}
	replaced := *a
	p.note("an early successor", p.heartbeat(successor))
	p.note("an unknown instance", p.heartbeat(a, func(r *heartbeatRequest) { r.InstanceID = new("other") }))
	p.note("epoch -2", p.heartbeat(a, withEpoch(-2)), a.epoch)
	p.note("the successor", p.heartbeat(successor), successor.owned, successor.epoch == replaced.epoch)
	p.note("the replaced member", p.heartbeat(&replaced), p.commit(9, replaced.id, replaced.epoch, 0))
	p.note("a removal by instance id", askProbe[*kmsg.LeaveGroupResponse](p, &kmsg.LeaveGroupRequest{
		Version: 5, Group: p.group, Members: []kmsg.LeaveGroupRequestMember{{InstanceID: new("i")}},
	}).Members[0].ErrorCode, p.heartbeat(successor))
}

func probeMixedGroup(p *groupProbe) {
	classic, b := new(probeMember), &probeMember{id: "b"}
	classicHeartbeat := func() int16 {
		req := &kmsg.HeartbeatRequest{Version: 4, Group: p.group, MemberID: classic.id, Generation: classic.epoch}
		return askProbe[*kmsg.HeartbeatResponse](p, req).ErrorCode
	}
	awaitRejoin := func() {
		eventually(p.t, "a rebalance", func(context.Context) error {
			if code := classicHeartbeat(); code != kerr.RebalanceInProgress.Code {
				return fmt.Errorf("error %d", code)
			}
			return nil
		})
	}
	p.note("a classic join", p.joinClassic(classic, "consumer", nil), classic.owned)
	p.noteDescriptions("classic")
	p.note("the conversion", p.heartbeat(b), b.owned)
	awaitRejoin()
	p.note("the classic member rejoins", p.joinClassic(classic, "consumer", nil), len(classic.owned))
	p.awaitShare(b, 2)
	p.note("its heartbeat and commit", classicHeartbeat(), p.commit(8, classic.id, classic.epoch, classic.owned[0]))
	p.note("its commit with a later generation", p.commit(8, classic.id, classic.epoch+1, classic.owned[0]))
	p.noteDescriptions("mixed")
	p.note("another protocol type", p.joinClassic(new(probeMember), "connect", nil))
	p.note("the last new member leaves", p.heartbeat(b, withEpoch(-1)))
	awaitRejoin()
	p.note("the classic member leads", p.joinClassic(classic, "consumer", nil), classic.owned)
	p.noteDescriptions("classic again")
}

func probeInconvertibleGroups(p *groupProbe) {
	p.note("Connect", p.joinClassic(new(probeMember), "connect", nil), p.heartbeat(&probeMember{id: "b"}))
	p.group += " with user data"
	p.note("Streams", p.joinClassic(new(probeMember), "consumer", []byte("tasks")), p.heartbeat(&probeMember{id: "b"}))
}

func probeFetchByID(p *groupProbe) {
	fetch := func(version int16, id [16]byte, session, epoch int32) *kmsg.FetchResponse {
		req, from := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		req.Version, req.SessionID, req.SessionEpoch = version, session, epoch
		req.Topics = []kmsg.FetchRequestTopic{{Topic: probedTopic, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{from}}}
		return askProbe[*kmsg.FetchResponse](p, req)
	}
	for _, id := range [][16]byte{p.topicID, {1}} {
		topic := fetch(16, id, 0, -1).Topics[0]
		p.note(fmt.Sprint("a known id: ", id == p.topicID), topic.TopicID == id, topic.Partitions[0].ErrorCode, topic.Partitions[0].HighWatermark)
	}
	p.note("a name in a session of ids", fetch(12, p.topicID, fetch(13, p.topicID, 0, 0).SessionID, 1).ErrorCode)
	p.note("an id in a session of names", fetch(13, p.topicID, fetch(12, p.topicID, 0, 0).SessionID, 1).ErrorCode)
}

// useGroup selects the group of the following requests, and waits for its coordinator.
func (p *groupProbe) useGroup(group string) {
	p.group = group
	eventually(p.t, "a coordinator", func(ctx context.Context) error {
		_, err := p.admin.FetchOffsets(ctx, p.group)
		if errors.Is(err, kerr.GroupIDNotFound) {
			return nil
		}
		return err
	})
}

func probeGroups(t *testing.T, c *cluster) []string {
	conn, err := new(net.Dialer).DialContext(deadline(t), "tcp", c.brokers)
	check(t, err)
	defer conn.Close()
	created, err := c.admin.CreateTopic(deadline(t), 4, 1, nil, probedTopic)
	check(t, err)
	c.records(t, probedTopic) // it has leaders
	p := &groupProbe{cluster: c, t: t, conn: conn, topicID: created.ID}
	for _, probe := range []struct {
		group string
		run   func(*groupProbe)
	}{
		{"invalid", probeInvalidJoins}, {"subscriptions", probeSubscriptions}, {"reconciliation", probeReconciliation},
		{"deletion", probeDeletion}, {"static", probeStaticMembers}, {"mixed", probeMixedGroup}, {"inconvertible", probeInconvertibleGroups},
		{"fetch", probeFetchByID},
	} {
		p.useGroup(probe.group)
		probe.run(p)
	}
	return p.notes
}

// groupDifferences has the deliberate differences: Kafka's answer, and Whippet's.
var groupDifferences = map[string]string{
	"invalid: an unknown group: 69": "invalid: an unknown group: 25", // so that members join again after a restore
	// A static member of franz-go omits the instance id when it leaves, so the member is looked up first.
	"invalid: epoch -2 without an instance id: 42": "invalid: epoch -2 without an instance id: 25",
}

func TestConsumerGroupRequests(t *testing.T) {
	got := probeGroups(t, startWhippet(t, 1))
	want := probeGroups(t, startApacheKafkaOn(t, testport.Reserve(t), "group.initial.rebalance.delay.ms=0",
		"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "transaction.state.log.num.partitions=1"))
	compareAnswers(t, got, want, groupDifferences)
}

func compareAnswers(t *testing.T, got, want []string, differences map[string]string) {
	for i, line := range want {
		if expected := cmp.Or(differences[line], line); got[i] != expected {
			t.Errorf("\nKafka:   %s\nWhippet: %s", line, got[i])
		}
	}
	for line := range differences {
		if !slices.Contains(want, line) {
			t.Errorf("Kafka no longer answers %q", line)
		}
	}
	t.Logf("%d answers compared, in %s", len(want), writeFile(t, "answers.txt", want...))
}
