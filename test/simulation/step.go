package simulation

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
)

// tookEffect is the coverage condition that every row has.
const tookEffect = "took effect"

// row is an entry of the table actions, faults, mirrorRows, tieringRows, queueRows or badDiskRows.
type row struct {
	name   string
	weight int  // its frequency relative to the other enabled rows
	outage bool // it takes one node out of service, and may stay
	moves  bool // it makes replicas move
	masks  bool // the model may excuse any later loss, so fewer plans enable it
	// replayOnly is set if the row makes the holder of a mutex wait. That stops the time of the ordinary runtime, which leaves the step out.
	replayOnly bool
	// damages is set if it destroys copies, and exceeds if it never stays within the guarantees.
	damages, exceeds bool
	// needs reports whether the row can take effect in a cluster that starts like this; nil = always.
	needs func(Cluster) bool
	// run returns when the action or fault is over, and reports whether it took effect. It must leave nothing behind that needs healing,
	// and tell the model about damage before it does it.
	run       func(*step) bool
	sometimes []string // coverage conditions, which run reports with step.saw
}

func severalNodes(c Cluster) bool { return c.Nodes > 1 }
func encryption(c Cluster) bool   { return c.Encrypted }

func allRows() []row {
	return slices.Concat(actions, faults, idleClientRows, slowClientRows, mirrorRows, tieringRows, queueRows, badDiskRows, lastingDiskRows,
		maintenanceRows, networkRows, pressureRows, guardRows, durabilityRows,
		[]row{reassignmentRow, lateRetryRow, corruptMarkerRow, diagnosisRow, standbyRow, redeploymentRow, topicRestoreRow, reclaimedMachineRow},
		[]row{inodeShortageRow, topicRecoveryRow})
}

func findRow(name string) *row {
	for _, r := range allRows() {
		if r.name == name {
			return &r
		}
	}
	return nil
}

func (r row) isFault() bool {
	return slices.ContainsFunc(faults, func(f row) bool { return f.name == r.name })
}

// step is a Step in progress.
type step struct {
	*world
	Step
	row       *row
	rng       *rand.Rand
	node      *node // the target
	topic     *topic
	partition uint32
}

// schedule runs a step of the plan in the background, when it is due.
func (w *world) schedule(plan Step) {
	s := w.newStep(plan)
	group := &w.steps
	if plan.Stays {
		group = &w.lastingSteps
	}
	group.Go(func() {
		if w.sleepUntil(w.troubleOver, plan.At.duration()) {
			if triggering, due := w.awaitTrigger(plan.Trigger); due {
				s.execute(triggering)
			}
		}
	})
}

func (w *world) newStep(plan Step) *step {
	s := &step{world: w, Step: plan, row: findRow(plan.Row), rng: w.newRand(uint64(plan.Seed)), topic: w.topicAt(plan.Topic, plan.Mirrored)}
	if plan.Schemas {
		s.topic = w.registry.topic
	}
	s.partition = uint32(plan.Partition % s.topic.Partitions)
	return s
}

// sleepUntil returns false if end is closed, or the run fails, before the time has passed.
func (w *world) sleepUntil(end <-chan struct{}, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-end:
	case <-w.ctx.Done():
	}
	return false
}

func (s *step) execute(triggering *node) {
	if s.node = s.target(triggering); s.node == nil || s.row.replayOnly && !replayable || !s.awaitPermission() {
		return
	}
	s.log("step", "%s begins: %s, %v", s.Row, s.node.name, s.topic.partition(s.partition))
	s.mu.Lock()
	for _, other := range s.active {
		s.rec.saw(overlap(s.Row, other.Row))
		s.rec.saw(overlap(other.Row, s.Row))
	}
	s.active, s.changes = append(s.active, s), s.changes+1
	s.mu.Unlock()

	if s.row.damages || s.row.exceeds {
		s.damageBegun.Add(1)
		defer s.damageEnded.Add(1)
	}
	if s.row.run(s) {
		s.saw(tookEffect)
		if slices.Contains(s.plan.Steps, s.Step) {
			s.rec.countEffect(s.Row)
		}
		s.log("step", "%s ends: %s", s.Row, s.node.name)
	} else {
		s.log("step", "%s ends without effect", s.Row)
	}
	s.history.Blame(s.Row, s.now())

	s.mu.Lock()
	defer s.mu.Unlock()
	s.active, s.changes = without(s.active, s), s.changes+1
}

// target resolves the step's role by the observer's latest view.
func (s *step) target(triggering *node) *node {
	members := s.members()
	if len(members) == 0 {
		return nil
	}
	v, p, name := s.view.Load(), s.topic.partition(s.partition), ""
	chosen := pick(s.rng, members...)
	switch followers := without(slices.Clone(v.placements[p].Replicas), v.primaries[p]); {
	case s.Target == Triggering && triggering != nil:
		name = triggering.name
	case s.Target == Primary:
		name = v.primaries[p]
	case s.Target == MetadataLeader:
		name = v.leader
	case s.Target == Follower && len(followers) > 0:
		name = pick(s.rng, followers...)
	}
	if n := s.member(name); n != nil {
		return n
	}
	return chosen
}

// last waits for as long as the plan says that the step lasts.
func (s *step) last() {
	s.history.Blame(s.Row, s.now())
	if s.Stays {
		s.sleepUntil(s.livenessOver, time.Hour)
	} else {
		s.sleepUntil(s.troubleOver, s.Lasts.duration())
	}
}

func (s *step) saw(condition string) { s.rec.saw(s.Row + ": " + condition) }

// otherNode returns a member other than the target, or nil.
func (s *step) otherNode() *node {
	others := without(s.members(), s.node)
	if len(others) == 0 {
		return nil
	}
	return pick(s.rng, others...)
}

// operate runs one command of an operator, with a new client, as the CLI does.
func (w *world) operate(what string, command func(context.Context, *client.Client) error) error {
	dial, wait := w.operatorDialer()
	defer wait()
	c := w.newClientWith(w.reachable(), client.WithDialer(dial))
	defer w.closeClient(c)
	err := w.call(w.ctx, "operator", what, connected(c, command))
	if err == nil {
		w.log("operator", "%s: done", what)
	} else if !w.rec.verbose {
		w.log("operator", "%s: %v", what, err)
	}
	return err
}

// trigger is a Trigger that a step waits for.
type trigger struct {
	Trigger
	fired chan *node
}

func (w *world) awaitTrigger(plan *Trigger) (triggering *node, fired bool) {
	if plan == nil {
		return nil, true
	}
	t := &trigger{*plan, make(chan *node, 1)}
	w.mu.Lock()
	w.triggers = append(w.triggers, t)
	w.mu.Unlock()
	select {
	case n := <-t.fired:
		if w.rec.saw(triggerFired); plan.After != "" {
			w.rec.saw(moveTriggerFired)
		}
		return n, true
	case <-w.troubleOver:
	case <-w.ctx.Done():
	}
	return nil, false
}

// noteMoveStep arms the triggers that wait for a step of a move.
func (w *world) noteMoveStep(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range w.triggers {
		if t.After == name {
			t.After = ""
		}
	}
}

func (w *world) fireTriggers(n *node, op vfs.Op) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range w.triggers {
		if t.After == "" && t.Nth > 0 && t.Files.includes(op.Name) {
			if t.Nth--; t.Nth == 0 {
				t.fired <- n
			}
		}
	}
}
