package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// otherTopicsWait is how long the check of a promotion waits for the topics that are not part of it.
const otherTopicsWait = 3 * time.Second

// blockers asks the source what keeps the readers of some topics from moving. The result may also name other topics. It comes with
// the round that it is based on.
func (g *groupSync) blockers(ctx context.Context, topics []*metadata.Topic) ([]blocker, *offsetRound, error) {
	_, m := g.mirror()
	if m == nil {
		return nil, nil, notFound(g.name)
	}
	promoted := map[uint64]bool{}
	for _, t := range topics {
		promoted[t.Created] = true
	}
	r, err := g.readLastRound(ctx, m, func(t *metadata.Topic) bool { return promoted[t.Created] })
	if err != nil {
		return nil, nil, err
	}
	excluded, err := g.excludedMembers(ctx, r.excluded)
	result := g.offer(ctx, m, r, r.groups, r.finalTargets(promoted), true)
	all := slices.Concat(r.inUse(), excluded, g.activity.blockers(m, time.Now()), result.blockers(r))
	if (len(r.topics) > len(topics) || len(r.siblings) > 0) && m.Groups != "" {
		if _, err := g.awaitPassed(ctx, r, otherTopicsWait); err != nil {
			all = append(all, blocker{reason: fmt.Sprintf("the last offsets wait for a topic that may have their output: %v", err)})
		}
	}
	return distinctBlockers(all), r, cmp.Or(r.incomplete, err, result.iggyFailure)
}

// knownBlockers is blockers as of the last round. It does no I/O.
func (g *groupSync) knownBlockers() []blocker {
	_, m := g.mirror()
	if m == nil {
		return nil
	}
	return distinctBlockers(append(g.report.blockers(), g.activity.blockers(m, time.Now())...))
}

func distinctBlockers(all []blocker) []blocker {
	slices.SortFunc(all, func(a, b blocker) int { return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.reason, b.reason)) })
	return slices.Compact(all)
}

// finalTargets returns the targets that some topics, given by their Created, have once they are completely copied.
func (r *offsetRound) finalTargets(promoted map[uint64]bool) offsetTargets {
	targets := offsetTargets{}
	for _, t := range r.topics {
		for _, p := range mirroredPartitions(t) {
			if promoted[t.Created] && r.hasEnd(p) {
				targets[p] = offsetTarget{topic: t, end: r.ends[p].at, final: true}
			}
		}
	}
	return targets
}

// excludedMembers finds the members of groups that the mirror does not copy, as far as it may describe them.
func (l *link) excludedMembers(ctx context.Context, groups sourceGroups) (all []blocker, failure error) {
	groups.readMembers(ctx, l.source)
	opaque := groups.where(func(_ string, g *sourceGroup) bool { return g.members > 0 && len(g.subscribed) == 0 })
	opaque.readOffsets(ctx, l.source, false)
	for name, g := range groups {
		if refusal, _ := errors.AsType[*kerr.Error](g.err); g.err != nil && refusal != kerr.GroupAuthorizationFailed &&
			refusal != kerr.TopicAuthorizationFailed && refusal != kerr.InvalidGroupID {
			failure = cmp.Or(failure, groupError(name, g.err))
		}
		all = append(all, g.memberBlockers(name)...)
	}
	return all, failure
}

func hasMembers(r reader) blocker {
	return blocker{topic: r.topic, reason: fmt.Sprintf("%v has members at the source: move or stop them", r), forcible: r.kind == queueReader}
}

func (g *sourceGroup) memberBlockers(name string) (all []blocker) {
	for _, topic := range g.topicsOfMembers() {
		all = append(all, hasMembers(g.reader(name, topic)))
	}
	return all
}

// inUse returns a blocker for each member and worker at the source.
func (r *offsetRound) inUse() (all []blocker) {
	for name, g := range r.groups {
		if all = append(all, g.memberBlockers(name)...); g.readsUnknownTopics() {
			reason := fmt.Sprintf("group %.255q of type %.40q has members at the source, which may use any topic: move or stop them, or %s",
				name, g.protocol, exclusionOf(name))
			all = append(all, blocker{reason: reason, forcible: true})
		}
		if g.queue != nil && g.members == 0 {
			for _, topic := range g.queue.workedOn {
				reason := fmt.Sprintf("%v has workers or locked messages at the source: stop its workers", g.reader(name, topic))
				all = append(all, blocker{topic: topic, reason: reason, forcible: true})
			}
		}
	}
	for _, t := range r.topics {
		for _, o := range r.consumers[source.Partition{Topic: t.Kafka.Name}] { // any partition reports all groups
			if o.Members > 0 {
				all = append(all, hasMembers(iggyReader(o, t.Kafka.Name)))
			}
		}
	}
	return all
}

// blockers has one for each topic of each reader that has not been copied.
func (result roundResult) blockers(r *offsetRound) (all []blocker) {
	add := func(who reader, err error) {
		reason := fmt.Sprintf("%v is not copied: %.500v: wait, or %s", who, err, exclusionOf(who.name))
		if isOmission(err) {
			reason = fmt.Sprintf("%v: %v, or %s", who, err, exclusionOf(who.name))
		}
		all = append(all, blocker{topic: who.topic, reason: reason, forcible: isOmission(err)})
	}
	for name, offered := range result.groups {
		switch g := r.groups[name]; {
		case offered.err == nil, errors.Is(offered.err, errOffsetsDiffer):
		case g.err != nil:
			add(g.reader(name, ""), offered.err)
		default:
			for _, topic := range g.topics() {
				add(g.reader(name, topic), offered.err)
			}
		}
	}
	for _, who := range result.iggyBehind {
		add(who, errIggyBehind)
	}
	return all
}

// unsafeInPattern matches the characters that a pattern in a shell command cannot have literally.
var unsafeInPattern = regexp.MustCompile(`[^[:print:]]|'`)

// exclusionOf returns the advice to exclude a group.
func exclusionOf(name string) string {
	shown := fmt.Sprintf("%.255s", name)
	pattern := unsafeInPattern.ReplaceAllStringFunc(regexp.QuoteMeta(shown), func(c string) string {
		return fmt.Sprintf(`\x{%x}`, []rune(c)[0])
	})
	if shown != name {
		pattern += ".*"
	}
	return fmt.Sprintf("add '^%s$' to --exclude-groups of the mirror", pattern)
}
