package sim

import (
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/controller"
	"github.com/whippetmq/whippet/internal/coordinator"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/replica"
)

// committer is a Kafka consumer group that commits ever higher offsets, while its coordinator is moved.
type committer struct {
	c           *cluster
	group       string
	sent, acked int64
}

// addCoordinators has the coordinators of Kafka groups created, and adds groups that use them.
func (e *elastic) addCoordinators() {
	for i := range 3 {
		q := &committer{c: e.c, group: fmt.Sprint("kafka", i)}
		e.committers = append(e.committers, q)
		q.work()
	}
}

func (q *committer) work() {
	c := q.c
	if c.calm {
		return
	}
	c.w.after(c.pause(), q.work)
	cat := c.elastic.catalog
	if len(cat.Coordinators()) == 0 {
		if n := c.leader(replica.MetadataGroup); n != nil && !n.proposing && cat.NodeTable().Seeded() && c.w.chance(20) {
			n.propose(controller.Command{Operation: metadata.OpCreateCoordinators}, func() {})
		}
		return
	}
	n := c.leader(q.coordinator())
	if n == nil || n.group(q.coordinator()).VerifyLeader(doNotWait) != nil {
		return
	}
	q.check(n)
	q.sent++
	p, offset := n.parts[q.coordinator()], q.sent
	p.coordinator.Do(time.Duration(n.clock.Now())*time.Microsecond, func(l *coordinator.Leader) {
		l.Restore(q.group, coordinator.Offset{Offset: offset}, func(err error) {
			if err == nil && !n.disk.dead {
				q.acked = max(q.acked, offset)
				c.acks++
			}
		})
	})
	for _, w := range p.coordinator.Writes() {
		if err := p.group.TrySubmit(w); err != nil {
			w.Fail(err)
		}
	}
	n.stir()
}

func (q *committer) coordinator() replica.GroupID {
	return q.c.elastic.catalog.Coordinators()[metadata.CoordinatorOf(q.group)].Group()
}

// check fails the run if a replica that must be current lacks an acknowledged commit.
func (q *committer) check(n *node) {
	var stored int64
	for _, o := range n.parts[q.coordinator()].coordinator.Committed() {
		if o.Group == q.group {
			stored = o.Offset.Offset
		}
	}
	if stored < q.acked {
		q.c.w.fail("%v has offset %d of the Kafka group %s, and %d was acknowledged", n, stored, q.group, q.acked)
	}
}

// coordinators returns the groups of the coordinators.
func (e *elastic) coordinators() (ids []replica.GroupID) {
	if e != nil {
		for _, mp := range e.catalog.Coordinators() {
			ids = append(ids, mp.Group())
		}
	}
	return ids
}

// compareCoordinators checks the commits on every assigned replica.
func (e *elastic) compareCoordinators() {
	if len(e.coordinators()) == 0 {
		return
	}
	for _, q := range e.committers {
		for _, n := range e.c.holders(q.coordinator()) {
			q.check(n)
		}
	}
}
