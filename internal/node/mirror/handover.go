package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// A Kafka group may get its first reader of a topic in this cluster only when it has none at the source, and its offsets in that topic
// equal those that the source has afterwards. Only rounds store offsets, so the mirror then also has all that a consumer at the source
// could read when the old members left. The same applies whenever it starts here again, because it may have gone back meanwhile.

const (
	// handoverTimeout limits how long a join waits for the answer.
	handoverTimeout = 4 * time.Second
	// lenientTimeout is how long a lenient check waits for the source.
	lenientTimeout = 2 * time.Second
)

var (
	errSourceMembers = errors.New("it has members at the source")
	errNotCreated    = errors.New("which has not been created yet")
	errGroupDenied   = errors.New("the profile's user lacks Describe on it at the source: grant that, or exclude the group from the mirror")
)

// HandOver returns [coordinator.ErrHandover] while a group must not get a reader of the topics in origin.Added.
func (s *Service) HandOver(ctx context.Context, group string, origin coordinator.GroupOrigin) error {
	ctx, cancel := context.WithTimeout(ctx, handoverTimeout)
	defer cancel()
	cat, reads := s.Store.Catalog(), origin.Added
	lenient := origin.Used && !origin.FirstRead || reads.Opaque
	localQueue := reads.Share && cat.Queue(group) != nil && !cat.Queue(group).IsCopy()
	if localQueue {
		return nil
	}
	for _, m := range cat.Mirrors() {
		if !m.MatchesGroup(group) || !readsMirror(ctx, cat, m, reads) {
			continue
		}
		req := handoverRequest{
			Mirror: m.ID, Group: group, Share: reads.Share, Used: origin.Used, Lenient: lenient || m.Completed,
			Topics: reads.Topics, Pattern: reads.Pattern,
		}
		free, err := handoverCall.Call(ctx, s.Router, req)
		if !free && (err == nil || !req.Lenient) {
			return coordinator.ErrHandover
		}
	}
	return nil
}

// readsMirror reports whether a member may read a topic that a mirror copies or is about to create. A mirror whose topics are all
// promoted delays no group, because its source may be gone.
func readsMirror(ctx context.Context, cat *metadata.Catalog, m *metadata.Mirror, reads coordinator.Interest) bool {
	unpromoted := namesOf(slices.DeleteFunc(slices.Collect(cat.MirrorTopics(m.ID)), func(t *metadata.Topic) bool { return !t.ReadOnly() }))
	switch {
	case cat.MirrorIdle(m), m.Completed && reads.Opaque:
		return false
	case reads.Opaque, slices.ContainsFunc(reads.Topics, func(name string) bool { return getsOffsets(cat, m, name) }):
		return true
	case len(unpromoted) == 0: // a pattern cannot match yet
		return reads.Unresolved || reads.Pattern != ""
	}
	return len(coordinator.MatchTopics(ctx, slices.Values(unpromoted), reads.Pattern)) > 0 || ctx.Err() != nil
}

// getsOffsets reports whether a mirror copies the offsets of a topic.
func getsOffsets(cat *metadata.Catalog, m *metadata.Mirror, name string) bool {
	t := cat.KafkaTopic(name)
	if t == nil {
		return needsCopy(cat, cat.Move(m.SourceCluster), m, name)
	}
	return t.ReadOnly() && t.Mirror.Mirror == m.ID
}

// handoverRequest is the request of cluster.CodeHandOverGroup. The reply says whether the group may get a member.
type handoverRequest struct {
	Mirror uint64
	Group  string
	Share  bool `json:",omitempty"`
	Used   bool `json:",omitempty"` // see [coordinator.GroupOrigin]
	// Lenient admits the group unless it is known to be in use at the source. An outage there must not stop what already runs here.
	Lenient bool `json:",omitempty"`
	// Topics, which are sorted, and Pattern select the topics that are handed over. Without both, the whole group is.
	Topics  []string `json:",omitempty"`
	Pattern string   `json:",omitempty"`
}

func (req handoverRequest) isWhole() bool { return len(req.Topics) == 0 && req.Pattern == "" }

func (req handoverRequest) key() handoverKey {
	return handoverKey{req.Group, xxh3.HashString(req.Pattern + "\x00" + strings.Join(req.Topics, "\x00"))}
}

// selectTopics returns those of a group's topics that are mirrored and handed over.
func (req handoverRequest) selectTopics(ctx context.Context, g *sourceGroup, mirrored func(string) bool) (map[string]bool, error) {
	topics, selected := g.topics(), map[string]bool{}
	for _, p := range g.unstable {
		topics = append(topics, p.Topic)
	}
	topics = slices.DeleteFunc(topics, func(name string) bool { return !mirrored(name) })
	for _, name := range topics {
		_, named := slices.BinarySearch(req.Topics, name)
		selected[name] = named || req.isWhole()
	}
	for _, name := range coordinator.MatchTopics(ctx, slices.Values(topics), req.Pattern) {
		selected[name] = true
	}
	return selected, ctx.Err()
}

var handoverCall = route.MetadataCall[handoverRequest, bool]{Code: cluster.CodeHandOverGroup, Effect: command.Idempotent}

func (s *Service) serveHandover(ctx context.Context, req handoverRequest) (bool, error) {
	sup := s.supervisor(req.Mirror)
	if sup == nil {
		return false, nil // the client retries
	}
	g, key := sup.groups, req.key()
	if free, check := g.handovers.begin(key, time.Now()); !check {
		return free, nil
	}
	err := g.checkHandover(ctx, req)
	if errors.Is(err, errOffsetsDiffer) && !g.handovers.overdue(key, time.Now()) {
		task.Signal(g.hurry)
	}
	if first, stuck := g.handovers.end(key, err, time.Now()); stuck {
		s.Logger.Warn("group cannot be handed over from the source", "mirror", g.name, "group", req.Group, "reason", err)
	} else if first && err != nil {
		s.Logger.Info("group waits for its handover from the source", "mirror", g.name, "group", req.Group, "reason", err)
	}
	return err == nil, nil
}

// checkHandover returns why a group has to wait.
func (l *link) checkHandover(ctx context.Context, req handoverRequest) error {
	if !req.Lenient {
		return l.compareWithSource(ctx, req)
	}
	ctx, cancel := context.WithTimeout(ctx, lenientTimeout)
	defer cancel()
	err := l.compareWithSource(ctx, req)
	if errors.Is(err, errSourceMembers) || errors.Is(err, errOffsetsDiffer) || errors.Is(err, errUnstableOffset) ||
		errors.Is(err, errLocalBehind) || errors.Is(err, errNotCreated) {
		return err
	}
	return nil
}

func (l *link) compareWithSource(ctx context.Context, req handoverRequest) error {
	name, group := req.Group, newSourceGroup(req.Share)
	cat, m := l.mirror()
	if m == nil || group.queue != nil && lacksAPI(ctx, l.source, kmsg.DescribeShareGroupOffsets) {
		return nil
	}
	mirrored := func(topic string) bool { return getsOffsets(cat, m, topic) }
	groups := sourceGroups{name: group}
	if groups.readMembers(ctx, l.source); group.members > 0 {
		selected, err := req.selectTopics(ctx, group, mirrored)
		if err != nil || req.isWhole() || group.mayRead(selected) {
			return errSourceMembers
		}
	}
	groups.readQueues(ctx, l.source, mirrored)
	if groups.readOffsets(ctx, l.source, true); errors.Is(group.err, kerr.GroupAuthorizationFailed) {
		return errGroupDenied
	} else if group.err != nil {
		return fmt.Errorf("its state at the source is unknown: %w", group.err)
	}
	if _, err := l.source.Topics(ctx, nil); err != nil { // checks the cluster id
		return err
	}
	selected, err := req.selectTopics(ctx, group, mirrored)
	if err != nil {
		return err
	} else if group.queue != nil {
		return l.compareQueue(ctx, name, group, selected)
	}
	other := func(p source.Partition) bool { return !selected[p.Topic] }
	maps.DeleteFunc(group.offsets, func(p source.Partition, _ sourceOffset) bool { return other(p) })
	if unstable := slices.DeleteFunc(group.unstable, other); len(unstable) > 0 {
		return unstableOffset(unstable[0])
	}
	// Without an end, the offset has to be equal.
	partitions := slices.Collect(maps.Keys(group.offsets))
	ends, _ := l.source.ListOffsets(ctx, partitions, source.End)
	var stable map[source.Partition]int64
	// A group that has been used here ignores a clamped offset, and would repeat all that it has read at the source.
	if !req.Lenient && !req.Used {
		stable, _ = l.source.ListOffsets(ctx, partitions, source.Stable)
	}
	expected, err := expectedOffsets(name, group, cat.KafkaTopic, ends, stable)
	if err != nil {
		return err
	}
	return resultOf(runCommits(ctx, l.Router, []coordinator.MirrorCommit{expected})[name]).err
}

// compareQueue returns nil once the copy of a share group has its settings and all of its progress in the selected topics.
func (l *link) compareQueue(ctx context.Context, name string, group *sourceGroup, selected map[string]bool) error {
	if slices.ContainsFunc(group.queue.workedOn, func(topic string) bool { return selected[topic] }) {
		return errSourceMembers
	}
	groups, targets := sourceGroups{name: group}, offsetTargets{}
	for p := range group.queue.progress {
		if !selected[p.Topic] {
			continue
		}
		t := l.Store.Catalog().KafkaTopic(p.Topic)
		if t == nil || t.Mirror == nil || int(p.ID) >= len(t.Partitions) {
			return fmt.Errorf("it has consumed %v, %w", p, errNotCreated)
		}
		targets[p] = offsetTarget{topic: t}
	}
	l.defineQueues(ctx, groups)
	return l.offerQueues(ctx, groups, targets, true)[name].err
}

// storeHandovers stores the offsets of the groups that wait here, in the topics that they no longer read at the source, once the mirror has
// passed the source's last stable offsets. The rest of the round also waits for open transactions, in case of a failover. These groups
// need not: the source is alive, and a promotion checks every end.
func (g *groupSync) storeHandovers(ctx context.Context, r *offsetRound) {
	moved := sourceGroups{}
	for name := range g.handovers.awaitingOffsets(time.Now()) {
		if group := r.groups[name]; group != nil && (group.members == 0 || group.queue == nil) {
			moved[name] = group.withoutTopicsOfMembers()
		}
	}
	early := &offsetRound{number: r.number, began: r.began, topics: r.topics, partial: true, handover: true, groups: moved}
	if len(moved) == 0 || g.readEnds(ctx, early, source.Stable) != nil {
		return
	}
	if targets, err := g.awaitPassed(ctx, early, roundInterval-roundPause); err == nil {
		_ = g.store(ctx, early, targets) // the next check of each group finds a failure
	}
}

// expectedOffsets returns the offsets that a group must have before it gets a member. current finds a topic in the current catalog. An
// offset past the start of an open transaction is clamped to the stable offset, as its copy is, so the group repeats the later records.
func expectedOffsets(
	name string, g *sourceGroup, current func(string) *metadata.Topic, ends, stable map[source.Partition]int64,
) (coordinator.MirrorCommit, error) {
	c := coordinator.MirrorCommit{Group: name, CompareOnly: true}
	for p, committed := range g.offsets {
		t := current(p.Topic)
		if t == nil || int(p.ID) >= len(t.Partitions) {
			return c, fmt.Errorf("it has an offset in %v, %w", p, errNotCreated)
		}
		o, err := localOffset(t, p.ID, committed)
		limit, limited := stable[p]
		switch end, known := ends[p]; {
		case err != nil:
			return c, err
		case known && o.Offset > end: // its copy is clamped, and would never be equal
			c.Defaults = append(c.Defaults, o)
		case limited:
			c.Offsets = append(c.Offsets, o.ClampTo(limit))
		default:
			c.Offsets = append(c.Offsets, o)
		}
	}
	return c, nil
}
