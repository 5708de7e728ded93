package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// mirrorRows is the table of what operators do with a mirror, and of what happens to its source. Their steps are aimed at mirror topics.
var mirrorRows = []row{
	{name: "create mirror", run: createLateMirror},
	{name: "pause mirror", weight: 2, run: pauseMirror},
	{name: "accept gaps", weight: 1, run: acceptGaps},
	{name: "promote", weight: 3, run: promoteTopic, sometimes: []string{"refused"}},
	{name: "disturbed promotion", weight: 2, run: disturbPromotion},
	{name: "fail over", weight: 3, run: func(s *step) bool { return s.failOver(s.topic) }},

	{name: "source cut off", weight: 2, run: cutSource, sometimes: []string{"from all nodes"}},
	{name: "source hangs", weight: 2, run: hangSource},
	{name: "source elects", weight: 2, run: electAtSource},
	{name: "source loses its tail", weight: 3, run: loseSourceTail},
	{name: "source trims", weight: 2, run: trimSource},
	{name: "source recreates", weight: 1, run: recreateAtSource},
	{name: "source grows", weight: 1, run: growSource},
	{name: "long source transaction", run: holdTransaction},
}

// rowsForMirrorTopics are the other rows that can be aimed at a mirror topic.
var rowsForMirrorTopics = []string{
	"kill", "shutdown", "hang", "isolation", "link cut", "power loss", "missing directory", "move replica", "transfer leader", "back up",
}

func isMirrorRow(name string) bool {
	return slices.ContainsFunc(mirrorRows, func(r row) bool { return r.name == name })
}

func createLateMirror(s *step) bool { return s.operate("create the mirror", s.createMirror) == nil }

func pauseMirror(s *step) bool {
	err := s.operate("pause the mirror", func(ctx context.Context, c *client.Client) error { return c.PauseMirror(ctx, mirrorName) })
	s.last()
	return s.resumeMirror(client.ResumeMirrorOptions{}) && err == nil
}

func (w *world) resumeMirror(o client.ResumeMirrorOptions) bool {
	return nil == w.operate(fmt.Sprintf("resume the mirror %+v", o), func(ctx context.Context, c *client.Client) error {
		return c.ResumeMirror(ctx, mirrorName, o)
	})
}

func acceptGaps(s *step) bool {
	s.mirror.update(s.topic.partition(model.AllPartitions), func(p *mirrorPartition) { p.GapsAccepted = true })
	return s.resumeMirror(client.ResumeMirrorOptions{Topics: []string{s.topic.kafkaName()}, AcceptGaps: true})
}

func promoteTopic(s *step) bool {
	err := s.promote(s.topic, oneIn(s.rng, 2))
	if errors.Is(err, wire.ErrMirrorConflict) {
		s.saw("refused")
	}
	return err == nil
}

// promote promises that the topic keeps all that the source has now, unless an earlier attempt may have promoted it.
func (w *world) promote(t *topic, denyWrites bool) error {
	return w.promoteWith(t, client.PromoteMirrorOptions{DenyWrites: denyWrites})
}

func (w *world) promoteWith(t *topic, options client.PromoteMirrorOptions) error {
	options.Topics = []string{t.kafkaName()}
	if !w.mirror.happened(t, promotionTried) {
		w.mirror.promiseAll(t)
	}
	w.mirror.note(t, promotionTried)
	w.mirror.liftLimits(t)
	return w.operate("promote "+t.name, func(ctx context.Context, c *client.Client) error {
		_, err := c.PromoteMirror(ctx, mirrorName, options)
		return w.mirror.noteOutcome(t, err)
	})
}

func (m *mirror) promiseAll(t *topic) {
	m.update(t.partition(model.AllPartitions), func(p *mirrorPartition) { _, _, p.Promised = p.source.Bounds() })
}

// disturbPromotion has a client return to the source once a promotion has paused the writes. It takes effect if that is cancelled.
func disturbPromotion(s *step) bool {
	source, name, disturbed := s.mirror.source, s.topic.kafkaName(), false
	promoting, finish := context.WithCancel(s.ctx)
	c, reads := s.newClient(s.reachable()...), oneIn(s.rng, 2)
	defer s.closeClient(c)
	paused := func() bool {
		status, err := s.mirrorStatus(promoting, c)
		if err != nil {
			return false
		}
		reported, _ := statusOf(s.topic, status)
		return reported.State == wire.MirrorPromoting
	}
	var returning sync.WaitGroup
	returning.Go(func() {
		for !source.DeniesWrites(name) && (!reads || !paused()) { // the groups are checked before the deny
			if !sleep(promoting, 10*time.Millisecond) {
				return
			}
		}
		if disturbed = true; reads {
			source.SetMembers("returning", 1, name)
			defer source.DeleteGroup("returning")
		} else { // a super user, whom the ACL does not stop
			defer s.mirror.atSource(s.topic.partition(s.partition)).Begin(s.mirror.newWriter(s.rng).batch(s.topic, s.partition)...).Commit()
		}
		<-promoting.Done()
	})
	err := s.promote(s.topic, true)
	finish()
	returning.Wait()
	return disturbed && err != nil
}

func (w *world) failOver(t *topic) bool {
	w.mirror.note(t, failoverTried)
	return nil == w.operate("fail over "+t.name, func(ctx context.Context, c *client.Client) error {
		_, err := c.FailOverMirror(ctx, mirrorName, t.kafkaName())
		return w.mirror.noteOutcome(t, err)
	})
}

func cutSource(s *step) bool {
	nodes := []*node{s.node}
	if oneIn(s.rng, 2) {
		s.saw("from all nodes")
		nodes = s.members()
	}
	for _, n := range nodes {
		defer s.cut(sourceHost, n.host)()
		if oneIn(s.rng, 2) { // otherwise requests still arrive
			defer s.cut(n.host, sourceHost)()
		}
	}
	s.last()
	return true
}

func hangSource(s *step) bool {
	s.mirror.source.Hang(s.mirror.hangs.Add(1) > 0)
	s.last()
	s.mirror.source.Hang(s.mirror.hangs.Add(-1) > 0)
	return true
}

func electAtSource(s *step) bool {
	s.mirror.atSource(s.topic.partition(s.partition)).Elect()
	return true
}

// loseSourceTail is an unclean election, after which other records may take the lost offsets. Every replica has what was trimmed or
// compacted.
func loseSourceTail(s *step) (lost bool) {
	s.mirror.update(s.topic.partition(s.partition), func(p *mirrorPartition) {
		start, _, end := p.source.Bounds()
		offset := max(start+maxSourceBatch, p.cleaned, end-1-s.rng.Int64N(8))
		if lost = offset < end; !lost {
			return
		}
		first, tail := p.source.LoseTail(offset)
		kept := slices.DeleteFunc(p.source.Written(), func(r sourcetest.Record) bool { return r.Offset >= first })
		p.Abandoned, s.mirror.events[topicEvent{s.topic, sourceTruncated}] = append(p.Abandoned, logOf(append(kept, tail...))), true
		s.log("source", "loses the offsets %d to %d", first, end-1)
	})
	s.mirror.newWriter(s.rng).fill(s.topic, s.partition, s.rng.IntN(10))
	return lost
}

func trimSource(s *step) bool {
	s.mirror.update(s.topic.partition(s.partition), func(p *mirrorPartition) {
		_, stable, _ := p.source.Bounds()
		start := pick(s.rng, stable, s.rng.Int64N(stable+1))
		p.Trimmed = max(p.Trimmed, start)
		p.source.Trim(start)
		s.log("source", "deletes the offsets before %d", start)
	})
	return true
}

// recreateAtSource needs topic ids. Without them, a new log of the same epoch and length cannot be told from the old one.
func recreateAtSource(s *step) bool {
	if s.plan.Mirror.OldSource {
		return false
	}
	s.mirror.note(s.topic, sourceRecreated)
	s.mirror.createAtSource(s.topic)
	s.mirror.newWriter(s.rng).fill(s.topic, s.partition, s.rng.IntN(40))
	return true
}

func growSource(s *step) bool {
	s.expectNew(s.topic.partition(s.topic.partitions.Load()))
	s.mirror.reshape(s.topic, func(partitions int) { s.mirror.source.Grow(s.topic.kafkaName(), partitions+1) })
	return true
}
