package replica

import "github.com/whippetmq/whippet/internal/base/health"

// StepDownPreparer is a Machine whose leader has state that it should log before a planned end of its term.
type StepDownPreparer interface {
	// PrepareStepDown must not block. If it returns true, the group goes on admitting requests until another goroutine calls ready. That
	// must happen within a second or so, even if nothing can be committed.
	PrepareStepDown(ready func()) (wait bool)
	// EndStepDown follows each PrepareStepDown, when the term has ended or the plan has been given up. It must not block.
	EndStepDown()
}

// stepDown is one preparation of a StepDownPreparer.
type stepDown struct {
	machine StepDownPreparer
	waiting bool
}

// prepareStepDown reports whether the Machine is ready for the end of the term. If not, the group gets a turn when it is.
func (g *Group) prepareStepDown() bool {
	if !g.admits || g.ownCondition().Has(health.DiskHung) {
		return true // it could not apply what it logs
	}
	t := &g.transfer
	if machine, ok := g.machine.(StepDownPreparer); ok && t.stepDown == nil {
		attempt := &stepDown{machine: machine}
		t.stepDown = attempt
		attempt.waiting = machine.PrepareStepDown(func() {
			g.shard.do(func(s *shard) {
				if t.stepDown == attempt {
					attempt.waiting, t.since = false, t.cfg.Clock.Mono()
					s.touch(g)
				}
			})
		})
	}
	return !t.awaitsMachine()
}

func (t *leaderTransfer) awaitsMachine() bool { return t.stepDown != nil && t.stepDown.waiting }

func (t *leaderTransfer) endStepDown() {
	if t.stepDown != nil {
		t.stepDown.machine.EndStepDown()
		t.stepDown = nil
	}
}
