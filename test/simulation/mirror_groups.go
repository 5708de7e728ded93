package simulation

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/test/simulation/model"
)

// pipelineOutput is the offset of the last record that the source's pipeline wrote before it committed an offset of its input.
type pipelineOutput struct{ committed, output int64 }

// runSourcePipeline writes output and then commits its input, at the source. A failover may come at any time, so the cluster must never
// have a commit without its output.
func runSourcePipeline(a *actor) {
	defer a.helpers.Wait()
	m, t, group := a.mirror, a.mirror.topics[0], a.name
	a.fork("monitor", func(a *actor) {
		admin := kadm.NewClient(a.newKafkaClient())
		defer admin.Close()
		for a.pauseAtSource(200*time.Millisecond) || a.pause(3*time.Second) {
			if stored, ok := a.fetchMirrorOffset(admin, group, t); ok && stored.At >= 0 {
				a.checkPipeline(admin, t, stored.At)
			}
		}
	})
	for records := m.newWriter(a.rng); a.pauseAtSource(200*time.Millisecond) && a.mayWriteAtSource(t); {
		records.fill(t, 0, 1)
		_, consumed, _ := m.atSource(t.partition(0)).Bounds()
		m.update(t.partition(1), func(out *mirrorPartition) {
			m.outputs = append(m.outputs, pipelineOutput{consumed, out.source.Append(records.batch(t, 1)...)})
		})
		m.source.Commit(group, t.kafkaName(), 0, consumed)
	}
}

// checkPipeline compares a copied offset with the ends that the cluster has afterwards. A first copy does not hold offsets back, so the
// output is not checked for a mirror that a step has created.
func (a *actor) checkPipeline(admin *kadm.Client, t *topic, committed int64) {
	var listed kadm.ListedOffsets
	err := a.callKafka(a.ctx, a.name, "list the ends", func(ctx context.Context) (err error) {
		listed, err = admin.ListEndOffsets(ctx, t.kafkaName())
		return errors.Join(err, listed.Error())
	})
	ends := listed[t.kafkaName()]
	if err != nil || len(ends) < t.Partitions || !a.history.Intact(t.name) {
		return
	}
	if a.succeeded(); committed > ends[0].Offset {
		a.fail(model.MirrorOffsets, "%v ends at %d, before the copied offset %d", t.partition(0), ends[0].Offset, committed)
	}
	var start int64
	if a.mirror.update(t.partition(0), func(p *mirrorPartition) { start = p.Trimmed }); committed <= start {
		return // it commits no input that is left, and may stand in for a delayed offset
	}
	if output := a.mirror.outputBefore(committed); output >= ends[1].Offset && !a.plan.Mirror.Late && !a.mirror.diverged(t) {
		a.fail(model.MirrorOffsets, "the pipeline's offset %d was copied without its output at offset %d of %v, which ends at %d",
			committed, output, t.partition(1), ends[1].Offset)
	}
}

// outputBefore returns the offset of the pipeline's last output before it first committed an offset, or -1.
func (m *mirror) outputBefore(committed int64) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, o := range m.outputs {
		if o.committed >= committed {
			return o.output
		}
	}
	return -1
}

// fetchMirrorOffset returns a group's offset in partition 0 of a topic; -1 = none.
func (a *actor) fetchMirrorOffset(admin *kadm.Client, group string, t *topic) (stored kadm.Offset, fetched bool) {
	stored.At = -1
	a.fetchGroup(admin, group, func(offsets kadm.OffsetResponses, _ model.Span) {
		if o, ok := offsets.Lookup(t.kafkaName(), 0); ok {
			stored = o.Offset
		}
		fetched = true
	})
	return stored, fetched
}

// movingGroup is a group in a rolling restart: its new member tries to join in the cluster while the old one still commits at the source.
type movingGroup struct {
	*actor
	client     *kgo.Client
	left       atomic.Bool  // the old member
	lastCommit atomic.Int64 // at the source
}

func moveGroup(a *actor) {
	defer a.helpers.Wait()
	g := &movingGroup{actor: a, client: a.newKafkaClient()}
	defer g.client.Close()
	a.mirror.source.SetMembers(g.name, 1, g.topic.kafkaName())
	a.fork("at the source", g.consumeAtSource)
	if g.joinAndLeave() {
		g.continueLocally(kadm.NewClient(g.client))
	}
}

func (g *movingGroup) consumeAtSource(a *actor) {
	restart := a.now() + upTo(a.rng, troubleTime)
	for running := true; running; running = a.pauseAtSource(300*time.Millisecond) && a.now() < restart {
		_, consumed, _ := a.mirror.atSource(g.topic.partition(0)).Bounds()
		g.lastCommit.Store(consumed)
		a.mirror.source.Commit(g.name, g.topic.kafkaName(), 0, consumed)
	}
	g.left.Store(true)
	a.mirror.source.SetMembers(g.name, 0)
}

func (g *movingGroup) intact() bool {
	return g.history.Intact(g.topic.name) && g.history.Intact(model.Coordinators.Topic)
}

// handedOver reports whether nothing but a handover can have let the new member in.
func (g *movingGroup) handedOver() bool {
	return g.intact() && !g.mirror.happened(g.topic, failoverTried) && !g.mirror.diverged(g.topic)
}

// joinAndLeave returns false if the workload ends first.
func (g *movingGroup) joinAndLeave() bool {
	member := &classicMember{groupMember: &groupMember{actor: g.actor, client: g.client}}
	member.Group = g.name
	for g.pause(500 * time.Millisecond) {
		if !g.mirror.happened(g.topic, topicSeen) {
			continue
		}
		switch _, err := member.requestJoin(kmsg.ConsumerMemberMetadata{Topics: []string{g.topic.kafkaName()}}); {
		case errors.Is(err, kerr.UnknownMemberID):
			member.Member = ""
		case err != nil:
		case !g.left.Load() && g.handedOver():
			g.fail(model.MirrorOffsets, "%s has a member on each side", g.name)
		default:
			member.leave()
			return true
		}
	}
	return false
}

// continueLocally expects the source's last commit, replaces it, and then watches that no copy overwrites its own.
func (g *movingGroup) continueLocally(admin *kadm.Client) {
	own := kadm.Offset{Topic: g.topic.kafkaName(), LeaderEpoch: -1, Metadata: "local"}
	var stamped model.Span // of the last commit
	commit := func(ctx context.Context) error {
		defer func(began model.Time) { stamped = g.since(began) }(g.now())
		return admin.CommitAllOffsets(ctx, g.name, kadm.Offsets{own.Topic: {0: own}})
	}
	for committed := false; g.pause(time.Second); {
		switch stored, fetched := g.fetchMirrorOffset(admin, g.name, g.topic); {
		case !fetched:
			g.refreshBrokers(g.client)
		case stored.Metadata == own.Metadata:
			committed = true
			g.wasServed(g.topic.partition(0), delivery)
		case committed && stored.At < 0 && g.history.ClockMayHaveExpired(stamped):
			for g.callKafka(g.ctx, g.name, "commit again", commit) != nil && g.pause(time.Second) {
				g.refreshBrokers(g.client)
			}
		case committed && g.intact():
			g.fail(model.MirrorOffsets, "the local commit of %s was replaced by %+v", g.name, stored)
		case stored.At != g.lastCommit.Load() && g.handedOver():
			g.fail(model.MirrorOffsets, "%s continues at offset %d, and had committed %d at the source", g.name, stored.At, g.lastCommit.Load())
		default:
			if committed = g.callKafka(g.ctx, g.name, "commit", commit) == nil; !g.mirror.happened(g.topic, promotionTried, failoverTried) {
				g.saw("before the promotion")
			}
		}
	}
}
