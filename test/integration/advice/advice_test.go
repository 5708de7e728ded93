package advice

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// adviceCase is a problem, and the recommended ways to end it. Each way gets a cluster of its own, with the topic s.t.
type adviceCase struct {
	kind     diagnosis.Kind
	text     string // a part of the finding's text; without a finding, a name for the problem
	nodes    int
	cause    func(*operator)
	remedies remedies
}

// noFinding is the kind of a problem that health does not report.
const noFinding diagnosis.Kind = ""

// remedies are keyed by the words that they follow:
//
//	"Start the node"             of the finding
//	"WhippetDown: restart it"    of an alert's runbook, once the alert fires
//	"#full-disk: Trim further"   of a section of troubleshoot.md
//
// The remedies of a case must run every command of its finding. Those of all cases must run every command of the runbooks and the page.
type remedies map[string]func(*operator)

func adviceCases() []adviceCase {
	return slices.Concat(nodeAdvice(), layoutAdvice(), placementAdvice(), machineAdvice(), spaceAdvice(), diskAdvice(), tierAdvice(),
		groupAdvice(), queueAdvice(), accessAdvice(), connectionAdvice(), serviceAdvice())
}

func TestEveryKindOfFindingHasACase(t *testing.T) {
	for _, count := range diagnosis.Counts(nil) {
		if !slices.ContainsFunc(adviceCases(), func(c adviceCase) bool { return c.kind == count.Kind }) {
			t.Errorf("no case follows the advice for %s", count.Kind)
		}
	}
}

func TestAdviceEndsItsProblem(t *testing.T) {
	t.Parallel()
	l := readLibrary(t)
	var casesLeft atomic.Int64
	t.Cleanup(func() {
		if casesLeft.Load() == 0 {
			l.expectAllFollowed(t)
		}
	})
	for _, c := range adviceCases() {
		casesLeft.Add(1)
		t.Run(strings.TrimSpace(fmt.Sprint(c.kind, " ", c.text)), func(t *testing.T) {
			t.Parallel()
			var printed checklist
			followed := 0
			for _, key := range slices.Sorted(maps.Keys(c.remedies)) {
				t.Run(key, func(t *testing.T) {
					fleet.InVirtualTime(t, func(_ *testing.T, f *fleet.Fleet) {
						c.follow(newOperator(f, c.nodes, l), key, &printed)
						followed++
					})
				})
			}
			if followed == len(c.remedies) {
				printed.expectAllDone(t)
				casesLeft.Add(-1)
			}
		})
	}
}

// reactionTime passes before an operator reads a finding.
const reactionTime = 10 * time.Second

func (c adviceCase) follow(o *operator, key string, printed *checklist) {
	o.await("a quiet cluster", func() bool { return len(o.findings(c.kind)) == 0 })
	c.cause(o)
	if c.kind != noFinding {
		o.awaitFinding(c.kind, c.text)
		o.expectMetric(c.kind, true)
		time.Sleep(reactionTime)
		o.finding = o.readFinding(o.awaitFinding(c.kind, c.text), printed)
	}
	source, words, _ := strings.Cut(key, ": ")
	switch {
	case strings.HasPrefix(source, "Whippet"):
		o.guide = o.runbook(source, words)
	case strings.HasPrefix(source, "#"):
		o.guide = o.section(source, words)
	default:
		o.guide = o.finding.saying(key)
	}
	c.remedies[key](o)
	if c.kind != noFinding {
		o.await("the end of the finding", func() bool { return len(o.findings(c.kind)) == 0 })
		o.expectMetric(c.kind, false)
	}
	o.await("a healthy cluster", func() bool { return o.health().Healthy })
	o.expectAlertsEnd()
	o.expectService()
}
