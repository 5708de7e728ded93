package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/test/simulation/model"
)

const (
	mixedGroup     = "mixed-group"
	heartbeatPause = 500 * time.Millisecond
)

// groupMember speaks a group protocol itself, so that the history knows exactly when it consumes which partitions.
type groupMember struct {
	*actor
	model.Holding

	client *kgo.Client
	topics []*topic // that it subscribes to
}

// groupProtocol is a groupMember with the requests of one protocol.
type groupProtocol interface {
	// step sends the next requests, and acts on their replies.
	step()
	leave()
}

// hold records what the member consumes. A release is recorded before the coordinator hears of it.
func (m *groupMember) hold(shares []model.Share) {
	m.Shares = shares
	m.history.Hold(m.Holding)
}

func (m *groupMember) topicNames() (names []string) {
	for _, t := range m.topics {
		names = append(names, t.kafkaName())
	}
	return names
}

// refreshBrokers reads the brokers' addresses again, as a consumer does when its fetches fail: franz-go ignores the address in a
// FindCoordinator response, and a replaced node may have a new one.
func (a *actor) refreshBrokers(c *kgo.Client) {
	_ = a.callKafka(a.ctx, a.name, "Metadata", func(ctx context.Context) error { // the next failure tries again
		_, err := c.Request(ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
		return err
	})
}

// askKafka sends one request.
func askKafka[R kmsg.Response](a *actor, c *kgo.Client, req kmsg.Request, code func(R) int16) (resp R, err error) {
	answered := false
	err = a.callKafka(a.ctx, a.name, kmsg.NameForKey(req.Key()), func(ctx context.Context) error {
		r, err := c.Request(ctx, req)
		if err != nil {
			return err
		}
		resp, answered = r.(R), true
		return kerr.ErrorForCode(code(resp))
	})
	if !answered || errors.Is(err, kerr.NotCoordinator) { // another node may have the former address of the coordinator's id
		a.refreshBrokers(c)
	}
	return resp, err
}

// runMixedGroup has members of both protocols join, change their subscriptions, leave and crash. They stop that when the faults end, and
// every partition must then get an owner.
func runMixedGroup(a *actor) {
	defer a.helpers.Wait()
	for slot := range 3 {
		a.fork(fmt.Sprint(slot), func(a *actor) {
			c := a.newKafkaClient()
			defer c.Close()
			for a.pause(time.Second) {
				a.liveAsMember(c, slot)
			}
		})
	}
	c := a.newKafkaClient()
	defer c.Close()
	var owned model.Time
	var term coordinatorTerm
	for a.pause(time.Second) {
		recovered := model.Time(a.recovered.Load())
		switch why := a.unownedPartition(c, mixedGroup); {
		case why == "":
			owned = a.now()
			a.succeeded()
		case recovered > owned:
			term.update(a, c, mixedGroup)
			if a.now() > max(recovered, term.began)+2*coordinator.ConsumerSessionTimeout {
				a.fail(model.ClientsRecover, "%s, two session timeouts after the recovery and the last change of the coordinator", why)
			}
		}
	}
}

// coordinatorTerm is the period for which one node has coordinated a group. A new coordinator starts the sessions of all members again,
// also of those that have crashed.
type coordinatorTerm struct {
	known bool
	node  int32
	began model.Time // 0 until a change has been seen
}

func (t *coordinatorTerm) update(a *actor, c *kgo.Client, group string) {
	req := &kmsg.FindCoordinatorRequest{CoordinatorKey: group}
	resp, err := askKafka(a, c, req, func(r *kmsg.FindCoordinatorResponse) int16 { return r.ErrorCode })
	if err != nil {
		return
	}
	if t.known && resp.NodeID != t.node {
		t.began = a.now()
	}
	t.known = true
	t.node = resp.NodeID
}

// liveAsMember is the life of one member. Those of the first slot subscribe to all topics, and those of the last may be static.
func (a *actor) liveAsMember(c *kgo.Client, slot int) {
	m := &groupMember{actor: a, client: c, topics: a.topics}
	m.Group = mixedGroup
	var protocol groupProtocol = &classicMember{groupMember: m, cooperative: oneIn(a.rng, 2)}
	if oneIn(a.rng, 2) {
		consumer := &consumerMember{groupMember: m, assignor: pick(a.rng, "uniform", "uniform", "range"), byPattern: oneIn(a.rng, 3)}
		if protocol = consumer; slot == 2 && oneIn(a.rng, 2) {
			consumer.instance = new("static")
		}
	}
	for end := a.now() + upTo(a.rng, 15*time.Second); a.now() < end || a.faultsAreOver(); {
		if slot > 0 && oneIn(a.rng, 10) && !a.faultsAreOver() {
			m.topics = a.topics[a.rng.IntN(len(a.topics)):]
		}
		if protocol.step(); !a.pause(heartbeatPause) {
			break
		}
	}
	if m.hold(nil); oneIn(a.rng, 10) {
		a.saw("crash")
	} else if m.Member != "" {
		protocol.leave()
	}
}

func (w *world) faultsAreOver() bool {
	select {
	case <-w.livenessOver:
		return true
	default:
		return false
	}
}

// unownedPartition describes a partition that no member of a group consumes, or returns "". It also names the topic ids.
func (a *actor) unownedPartition(c *kgo.Client, group string) (why string) {
	resp, err := askKafka(a, c, kmsg.NewPtrMetadataRequest(), func(*kmsg.MetadataResponse) int16 { return 0 })
	if err != nil {
		return "no metadata: " + err.Error()
	}
	ids := map[string]model.TopicID{}
	for _, t := range resp.Topics {
		if name, ok := strings.CutPrefix(*t.Topic, stream+"."); ok && t.ErrorCode == 0 {
			ids[name] = t.TopicID
			a.history.NameTopic(t.TopicID, name)
		}
	}
	for _, p := range a.partitions() {
		if !a.history.Owned(group, ids[p.Topic], p) {
			return fmt.Sprint(p, " has no owner")
		}
	}
	return ""
}

// consumerMember is a member with group.protocol=consumer.
type consumerMember struct {
	*groupMember

	assignor  string
	byPattern bool
	instance  *string

	subscribed   int           // the number of topics that the coordinator has acknowledged; 0 = the next request must be complete
	reported     []model.Share // likewise
	released     []model.Share // and not yet acknowledged
	releaseEpoch int32
}

func (m *consumerMember) request() *kmsg.ConsumerGroupHeartbeatRequest {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Group, req.MemberID, req.MemberEpoch, req.InstanceID = m.Group, m.Member, m.Epoch, m.instance
	complete := m.subscribed != len(m.topics)
	if complete {
		req.RebalanceTimeoutMillis, req.ServerAssignor = int32(2*coordinator.ConsumerSessionTimeout.Milliseconds()), &m.assignor
		if req.SubscribedTopicNames = m.topicNames(); m.byPattern {
			req.SubscribedTopicNames, req.SubscribedTopicRegex = nil, new(strings.Join(m.topicNames(), "|"))
		}
	}
	if complete || !slices.Equal(m.reported, m.Shares) {
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		for _, s := range m.Shares {
			req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: s.TopicID, Partitions: []int32{int32(s.ID)}})
		}
	}
	return req
}

func (m *consumerMember) send(req *kmsg.ConsumerGroupHeartbeatRequest) (*kmsg.ConsumerGroupHeartbeatResponse, error) {
	resp, err := askKafka(m.actor, m.client, req, func(r *kmsg.ConsumerGroupHeartbeatResponse) int16 { return r.ErrorCode })
	if resp == nil || errors.Is(err, kerr.NotCoordinator) { // franz-go looks for a new coordinator only after other requests
		lookup := &kmsg.HeartbeatRequest{Group: m.Group}
		_, _ = askKafka(m.actor, m.client, lookup, func(*kmsg.HeartbeatResponse) int16 { return 0 })
	}
	return resp, err
}

func (m *consumerMember) step() { _ = m.heartbeat() } // it has acted on the error

func (m *consumerMember) heartbeat() error {
	if m.Member == "" {
		m.Member = fmt.Sprintf("%s/%08x", m.name, m.rng.Uint32())
	}
	sent := m.now()
	resp, err := m.send(m.request())
	if err != nil {
		if m.subscribed = 0; errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.FencedMemberEpoch) ||
			errors.Is(err, kerr.FencedInstanceID) {
			m.hold(nil)
			m.Member, m.Epoch, m.released = "", 0, nil
		}
		return err
	}
	acknowledged, epoch := m.released, m.releaseEpoch
	m.subscribed, m.reported, m.released, m.releaseEpoch = len(m.topics), m.Shares, nil, m.Epoch
	m.Epoch, m.Until = resp.MemberEpoch, sent+coordinator.ConsumerSessionTimeout
	if resp.Assignment == nil {
		m.hold(m.Shares)
	} else {
		m.reassign(sharesOf(resp.Assignment))
	}
	for _, s := range acknowledged {
		m.commitAsFormerOwner(s, epoch)
	}
	return nil
}

func sharesOf(assignment *kmsg.ConsumerGroupHeartbeatResponseAssignment) (assigned []model.Share) {
	for _, t := range assignment.Topics {
		for _, id := range t.Partitions {
			assigned = append(assigned, model.Share{TopicID: t.TopicID, Partition: model.Partition{ID: uint32(id)}})
		}
	}
	return assigned
}

// reassign starts the new partitions at once, and takes its time to stop those that are revoked.
func (m *consumerMember) reassign(assigned []model.Share) {
	m.released = slices.DeleteFunc(slices.Clone(m.Shares), func(s model.Share) bool { return slices.Contains(assigned, s) })
	if len(m.released) > 0 {
		m.saw("revocation")
		m.hold(slices.Concat(assigned, m.released))
		m.pause(time.Second)
	}
	m.hold(assigned)
}

// commitAsFormerOwner sends a commit that was delayed until after the release of its partition.
func (m *consumerMember) commitAsFormerOwner(s model.Share, epoch int32) {
	p := m.history.Named(s)
	if p.Topic == "" {
		return
	}
	req := &kmsg.OffsetCommitRequest{Group: m.Group, MemberID: m.Member, Generation: epoch, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: m.world.topic(p.Topic).kafkaName(), Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: int32(p.ID)}}},
	}}
	_, err := askKafka(m.actor, m.client, req, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	switch {
	case err == nil:
		m.history.FormerOwnerCommitted(m.Member, epoch, p)
	case errors.Is(err, kerr.StaleMemberEpoch):
		m.saw("commit fenced")
	}
}

func (m *consumerMember) leave() {
	req := m.request()
	if req.MemberEpoch = coordinator.LeaveEpoch; m.instance != nil && !oneIn(m.rng, 4) {
		req.MemberEpoch = coordinator.StaticLeaveEpoch
	}
	_, _ = m.send(req) // otherwise its session expires
}

// runStableGroup keeps two members in a group. Once they have divided the topic, nothing but a change of the topic or a missed session
// timeout may move a partition or raise an epoch.
func runStableGroup(a *actor) {
	c := a.newKafkaClient()
	defer c.Close()
	var members [2]*consumerMember
	assignor := pick(a.rng, "uniform", "range")
	for i := range members {
		members[i] = &consumerMember{groupMember: &groupMember{actor: a, client: c, topics: []*topic{a.topic}}, assignor: assignor}
		members[i].Group = "stable-group"
	}
	first, second := members[0], members[1]
	state := func() string { return fmt.Sprint(first.Epoch, first.Shares, second.Epoch, second.Shares) }
	stable, interrupted, punctual := "", false, true
	for a.pause(time.Second) {
		began, deadline := a.now(), min(first.Until, second.Until)
		err := errors.Join(first.heartbeat(), second.heartbeat())
		punctual = punctual && (stable == "" || a.now() < deadline)
		switch count := a.topic.partitions.Load(); {
		case stable != "" && state() != stable && punctual:
			var partitions []model.Partition
			for id := range count + 1 { // the next one may be on its way
				partitions = append(partitions, a.topic.partition(id))
			}
			a.history.Disturbed(fmt.Sprintf("from %s to %s", stable, state()), partitions)
			stable = ""
		case err != nil:
			interrupted = stable != ""
		case first.Epoch == second.Epoch && len(first.Shares)+len(second.Shares) >= int(count):
			if (interrupted || a.now() > began+time.Second) && stable == state() {
				a.saw("coordinator interrupted")
			}
			stable = state()
			a.succeeded()
		}
	}
}
