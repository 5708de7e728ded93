package mirror

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"
)

const (
	// handoverInterval is how long the result of a check is reused. Each member of a waiting group retries several times a second.
	handoverInterval = 250 * time.Millisecond
	// handoverPatience is the time after which a wait is a problem, and a group whose members have stopped asking is forgotten.
	handoverPatience = 10 * time.Second
	// deniedHandoverRetention keeps a missing permission in the status after a client has given up.
	deniedHandoverRetention = time.Minute
	// maxHandovers bounds the table. Further groups wait until an entry is free.
	maxHandovers = 1 << 14
	// maxHandoverChecks bounds the checks in flight.
	maxHandoverChecks = 64
)

// handovers remembers the groups that have recently asked to join. It limits the load on the source, and explains long waits.
type handovers struct {
	mu       sync.Mutex
	groups   map[handoverKey]*handover
	checking int
	swept    time.Time
}

// handoverKey identifies a group and, by a hash, the topics that a member adds to it.
type handoverKey struct {
	group  string
	topics uint64
}

type handover struct {
	checking bool
	checked  time.Time
	reason   error     // nil = it may join
	since    time.Time // from when it has waited for something other than the source's members
}

func (h *handover) abandoned(now time.Time) bool {
	limit := handoverPatience
	if errors.Is(h.reason, errGroupDenied) {
		limit = deniedHandoverRetention
	}
	return !h.checking && now.Sub(h.checked) > limit
}

func (h *handover) overdue(now time.Time) bool {
	return errors.Is(h.reason, errGroupDenied) || h.reason != nil && now.Sub(h.since) > handoverPatience
}

// begin returns whether a group may join, or that the caller has to check it and call end.
func (t *handovers) begin(key handoverKey, now time.Time) (free, check bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now.Sub(t.swept) > handoverInterval {
		maps.DeleteFunc(t.groups, func(_ handoverKey, h *handover) bool { return h.abandoned(now) })
		t.swept = now
	}
	h := t.groups[key]
	switch {
	case h != nil && now.Sub(h.checked) < handoverInterval:
		return h.reason == nil, false
	case h != nil && h.checking, t.checking >= maxHandoverChecks, h == nil && len(t.groups) >= maxHandovers:
		return false, false
	case h == nil:
		if h = (&handover{since: now}); t.groups == nil {
			t.groups = map[handoverKey]*handover{}
		}
		t.groups[key] = h
	}
	h.checking = true
	t.checking++
	return false, true
}

// overdue reports whether a group that is being checked has waited for long.
func (t *handovers) overdue(key handoverKey, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.groups[key].overdue(now)
}

// end records the result of a check, and reports whether it is the group's first, and whether its wait has just become a problem.
func (t *handovers) end(key handoverKey, reason error, now time.Time) (first, stuck bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.groups[key]
	reported := h.overdue(h.checked)
	if first = h.checked.IsZero(); reason == nil || errors.Is(reason, errSourceMembers) {
		h.since = now
	}
	h.checking, h.checked, h.reason = false, now, reason
	t.checking--
	return first, !reported && h.overdue(now)
}

func (t *handovers) problems(now time.Time) (problems []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, h := range t.groups {
		if h.overdue(h.checked) && !h.abandoned(now) {
			problems = append(problems, fmt.Sprintf("members of group %.255q cannot join: %.500v", key.group, h.reason))
		}
	}
	return limitGroupProblems(problems)
}

// awaitingOffsets returns the groups in which a member waits only for the copy of the last offsets.
func (t *handovers) awaitingOffsets(now time.Time) map[string]bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	groups := map[string]bool{}
	for key, h := range t.groups {
		if !h.abandoned(now) && errors.Is(h.reason, errOffsetsDiffer) {
			groups[key.group] = true
		}
	}
	return groups
}
