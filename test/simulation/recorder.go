package simulation

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/test/simulation/model"
)

// recorder collects the result of a run. It is the only part that is also used from outside the synctest bubble.
type recorder struct {
	verbose bool
	elapsed atomic.Int64 // virtual time, updated a few times a second

	mu        sync.Mutex
	trace     []string
	violation *model.Violation
	coverage  Coverage
	excused   model.Tally
	effects   counts[string]
}

func (r *recorder) log(at time.Duration, who, text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.trace = append(r.trace, fmt.Sprintf("%8.3f  %-10s %s", at.Seconds(), who, text))
}

// violated keeps the earliest violation.
func (r *recorder) violated(v *model.Violation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.violation == nil || v != nil && v.At < r.violation.At {
		r.violation = v
	}
}

// abort fails a run that cannot continue, and adds the stacks of its goroutines to the trace.
func (r *recorder) abort(why string) {
	r.violated(&model.Violation{Invariant: model.NoPanic, At: time.Duration(r.elapsed.Load()) + time.Second, Detail: why})
	r.mu.Lock()
	defer r.mu.Unlock()
	r.trace = append(r.trace, bubbleStacks()...)
}

// saw counts a coverage condition.
func (r *recorder) saw(condition string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.coverage[condition] = 1
}

func (r *recorder) countEffect(row string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.effects.add(map[string]int{row: 1})
}

func (r *recorder) setExcused(t model.Tally) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.excused = t
}

func (r *recorder) result(stuck bool) Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	return Result{r.violation, slices.Clone(r.trace), maps.Clone(r.coverage), r.excused, maps.Clone(r.effects), stuck}
}

// nodeLog is the slog.Handler that copies a process's log to the trace.
type nodeLog struct {
	p     *process
	attrs []slog.Attr
}

func (l *nodeLog) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo && !l.p.Dead()
}

func (l *nodeLog) Handle(_ context.Context, r slog.Record) error {
	n := l.p.node
	text, panicked := strings.ToLower(r.Level.String())+": "+r.Message, false
	r = r.Clone()
	r.AddAttrs(l.attrs...)
	r.Attrs(func(a slog.Attr) bool {
		text, panicked = text+" "+a.String(), panicked || a.Key == "stack"
		if a.Key == "dir" && strings.Contains(r.Message, "from before a recovery") &&
			n.w.history.HasRecovery(n.replicaDirs()[a.Value.String()]) {
			n.superseded.Store(a.Value.String(), true)
		}
		if a.Key == "step" {
			n.w.noteMoveStep(a.Value.String())
		}
		return true
	})
	n.w.logLines.Add(1)
	n.checkDiskVerdict(text)
	if r.Message == "changing membership" {
		n.w.moveSteps.note(text, n.w.now())
	}
	if r.Message == stoppingMessage {
		close(l.p.stopping)
	}
	if strings.Contains(r.Message, flushedMessage) {
		l.p.noteFlush()
	}
	if advice := copyMetadataAdvice.FindStringSubmatch(text); advice != nil {
		n.w.advice.Store(&advice)
	}
	if strings.Contains(r.Message, lostMarkerMessage) || strings.Contains(r.Message, "transaction whose marker is corrupt") {
		n.w.history.MarkerLost(n.name + " logs " + text)
	}
	for condition, message := range loggedConditions {
		if strings.Contains(r.Message, message) {
			n.w.rec.saw(condition)
		}
	}
	switch {
	case panicked:
		n.w.fail(model.NoPanic, "%s: %s", n.name, text)
	case r.Level >= slog.LevelWarn:
		n.w.log(n.name, "%s", text)
	default:
		n.w.debug(n.name, "%s", text)
	}
	return nil
}

func (l *nodeLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &nodeLog{l.p, slices.Concat(l.attrs, attrs)}
}

func (l *nodeLog) WithGroup(string) slog.Handler { return l }
