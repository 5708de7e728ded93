package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

const (
	// maxBlockers is how many a refusal lists.
	maxBlockers = 10

	openTransaction = "has an open transaction at the source: stop its producer, or abort the transaction there if it hangs"
)

// blocker is an item of the source's inventory that a promotion would leave behind, or an application that it would harm.
type blocker struct {
	topic  string // the Kafka name of the mirror topic that it blocks; "" = every topic
	reason string // names the item and the remedy
	// forcible means that the operator may accept the consequence with --force.
	forcible bool
}

func (b blocker) describe() string {
	if b.forcible && !strings.Contains(b.reason, "--force") {
		return b.reason + " (--force overrides this)"
	}
	return b.reason
}

// inventory is what is known of the source and its copy. The status and a promotion judge it by the same rules.
type inventory struct {
	mirror  *metadata.Mirror
	reports map[source.Partition]progress
	others  map[string][]blocker // those that do not follow from the reports, by blocker.topic
}

// inventory adds the blockers that the supervisor knows to those of the groups.
func (s *supervisor) inventory(m *metadata.Mirror, reports map[source.Partition]progress, ofGroups []blocker) inventory {
	inv := inventory{m, reports, map[string][]blocker{}}
	for _, b := range slices.Concat(ofGroups, s.topics.aclBlockers(), overlapBlockers(s.Store.Catalog(), m), s.attempts.blockers(time.Now())) {
		inv.others[b.topic] = append(inv.others[b.topic], b)
	}
	return inv
}

// blockersOf returns what prevents the promotion of a topic.
func (inv inventory) blockersOf(t *metadata.Topic) (blockers []blocker) {
	name := t.Kafka.Name
	switch {
	case !t.ReadOnly():
		return nil
	case t.Mirror.State == wire.MirrorStopped:
		reason := fmt.Sprintf("it is stopped: %s. %s", t.Mirror.Reason, diagnosis.StoppedMirrorAdvice(inv.mirror, t))
		return []blocker{{topic: name, reason: strings.TrimSuffix(reason, ".")}}
	case inv.mirror.Paused:
		return []blocker{{topic: name, reason: "the mirror is paused"}}
	}
	if why := inv.firstPartition(t, progress.blocker); why != "" {
		blockers = append(blockers, blocker{name, why, false})
	}
	if why := inv.firstPartition(t, func(p progress) string {
		if !p.Verified { // the source's start is unknown
			return ""
		}
		return lacksOldest(inv.mirror, t, p.Start, p.SourceStart)
	}); why != "" {
		blockers = append(blockers, blocker{name, why, true})
	}
	for _, l := range exceededLimits(inv.mirror, t, inv.reports) {
		blockers = append(blockers, blocker{name, l.reason(inv.mirror), true})
	}
	return slices.Concat(blockers, inv.others[name], inv.others[""])
}

// firstPartition describes the first partition for which why returns a reason. The others usually have the same.
func (inv inventory) firstPartition(t *metadata.Topic, why func(progress) string) string {
	for _, p := range mirroredPartitions(t) {
		if reason := why(inv.reports[p]); reason != "" {
			return fmt.Sprintf("partition %d %s", p.ID, reason)
		}
	}
	return ""
}

// blocker returns what prevents the promotion of a partition, or "". The zero progress is that of a partition without a report.
func (p progress) blocker() string {
	switch {
	case p.Created == 0:
		return "has no reachable primary"
	case !p.Verified:
		return "is not being copied: " + cmp.Or(p.Problem, "it is connecting to the source")
	case p.Undecided:
		return openTransaction
	case p.Synced == 0:
		return "is in its first copy"
	case p.Lag > maxLag:
		return fmt.Sprintf("is %v behind the source", p.Lag.Round(time.Second))
	case p.Quiet < quietPeriod && p.Direct:
		return fmt.Sprintf("was written directly at the source in the last %v", quietPeriod)
	case p.Quiet < quietPeriod:
		return fmt.Sprintf("has a new primary, which must watch the source's writes for %v", quietPeriod)
	}
	return ""
}

// refusalOf lists blockers once each, without the forcible ones if force is set. It returns nil if none is left.
func refusalOf(blockers []blocker, force bool) error {
	var lines []string
	seen := map[blocker]bool{}
	for _, b := range blockers {
		if seen[b] || force && b.forcible {
			continue
		}
		line := b.describe()
		if seen[b] = true; b.topic != "" {
			line = "topic " + b.topic + ": " + line
		}
		lines = append(lines, line)
	}
	if len(lines) == 0 {
		return nil
	} else if len(lines) > maxBlockers {
		lines = append(lines[:maxBlockers], fmt.Sprintf("and %d more", len(lines)-maxBlockers))
	}
	return errors.New(strings.Join(lines, "; "))
}
