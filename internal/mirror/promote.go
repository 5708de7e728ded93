package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/whippetmq/whippet/internal/clock"
	"github.com/whippetmq/whippet/internal/cluster"
	"github.com/whippetmq/whippet/internal/command"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/mirror/source"
	"github.com/whippetmq/whippet/internal/route"
	"github.com/whippetmq/whippet/internal/topicconfig"
	"github.com/whippetmq/whippet/wire"
)

const (
	// promoteTimeout covers the checks, the pause of the writes, and the wait for the primaries.
	promoteTimeout = 25 * time.Second
	checkTimeout   = 8 * time.Second
	pauseTimeout   = 10 * time.Second
	openTimeout    = 3 * time.Second
	// pollInterval is the pause between the reports that a promotion waits for.
	pollInterval = 50 * time.Millisecond
	// maxBlockers is how many a refusal lists.
	maxBlockers = 10
)

// promotion is the request of cluster.CodeMirrorPromote.
type promotion struct {
	Mirror     string
	Topics     []string // empty = all
	DenyWrites bool
	Failover   bool
}

// Promote makes topics writable once they have every record and offset of the source; no topics means all. It promotes all or none, and
// fails with [command.ErrMirrorConflict] and the reason while that is not safe. Repeating it is harmless.
func (s *Service) Promote(ctx context.Context, name string, topics []string, denyWrites bool) (*wire.MirrorStatus, error) {
	return s.callPromote(ctx, promotion{Mirror: name, Topics: topics, DenyWrites: denyWrites})
}

// Failover makes topics writable as they are, without the source; no topics means all.
func (s *Service) Failover(ctx context.Context, name string, topics []string) (*wire.MirrorStatus, error) {
	return s.callPromote(ctx, promotion{Mirror: name, Topics: topics, Failover: true})
}

func (s *Service) callPromote(ctx context.Context, p promotion) (*wire.MirrorStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, promoteTimeout)
	defer cancel()
	return route.CallLeaderJSON[*wire.MirrorStatus](ctx, s.Router, s.Store.Metadata(), cluster.CodeMirrorPromote, p)
}

func (s *Service) servePromote(ctx context.Context, p promotion) (*wire.MirrorStatus, error) {
	sup, err := s.supervisorOf(p.Mirror)
	if err != nil {
		return nil, err
	}
	run := promoter{supervisor: sup, promotion: p}
	if p.Failover {
		err = run.failOver(ctx)
	} else {
		err = run.promote(ctx)
	}
	if err != nil {
		return nil, err
	}
	return run.result(ctx)
}

// promoter executes one promotion or failover.
type promoter struct {
	*supervisor
	promotion
}

// pending returns the requested topics that are not promoted, from the current catalog. Its first call fixes what "all" means.
func (p *promoter) pending() ([]*metadata.Topic, error) {
	cat, m := p.mirror()
	if m == nil {
		return nil, notFound(p.name)
	}
	topics, err := selectTopics(cat, m, p.Topics)
	if err == nil && len(topics) == 0 {
		err = topicconfig.Errorf(command.ErrMirrorConflict, "mirror %s has no topics", p.name)
	}
	p.Topics = namesOf(topics)
	return slices.DeleteFunc(topics, func(t *metadata.Topic) bool { return !t.ReadOnly() }), err
}

func (p *promoter) failOver(ctx context.Context) error {
	reports := p.progress(ctx)
	topics, err := p.pending()
	if err != nil {
		return err
	}
	if err = p.markPromoted(ctx, topics, reports); errors.Is(err, command.ErrMirrorConflict) {
		return wire.ErrTransientNotAccepted // a state has just changed, and the call is repeated
	}
	return err
}

func (p *promoter) markPromoted(ctx context.Context, topics []*metadata.Topic, reports map[source.Partition]progress) error {
	return p.changeTopics(ctx, topics, func(t *metadata.Topic, m *metadata.TopicMirror) {
		m.State, m.Reason, m.Synced = wire.MirrorPromoted, "", syncedOf(t, reports)
	})
}

func (p *promoter) promote(ctx context.Context) error {
	checking, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	if !p.takeTurn(checking) {
		return blocked(errors.New("the mirror is busy with another promotion, or is waiting for the source"))
	}
	defer p.endTurn()
	topics, deny, err := p.prepare(checking)
	if err == nil && p.DenyWrites {
		err = p.denyPromoted(checking)
	}
	if err != nil || len(topics) == 0 {
		return err
	}
	err = p.changeTopics(ctx, topics, func(t *metadata.Topic, m *metadata.TopicMirror) {
		m.State, m.DeniesWrites = wire.MirrorPromoting, m.DeniesWrites || slices.Contains(deny, t.Kafka.Name)
	})
	if err == nil {
		err = p.finish(ctx, deny)
	}
	if err == nil {
		return nil
	}
	undoing, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	_ = p.cancelPromotions(undoing) // it is also a duty, which retries and reports
	if errors.Is(err, wire.ErrTransientNotCommitted) {
		return err // the topics may have been promoted
	}
	return blocked(err)
}

// denyPromoted denies writes at the source to the requested topics that were promoted without that.
func (p *promoter) denyPromoted(ctx context.Context) error {
	open := p.topicsWhere(func(t *metadata.Topic) bool {
		return !t.ReadOnly() && !t.Mirror.DeniesWrites && slices.Contains(p.Topics, t.Kafka.Name)
	})
	if len(open) == 0 {
		return nil
	}
	deny, err := topicsToDeny(ctx, p.source, namesOf(open))
	if err != nil {
		return err
	}
	if err := denyWrites(ctx, p.source, deny); err != nil {
		return topicconfig.Errorf(command.ErrMirrorSource, "cannot %v", err)
	}
	return nil
}

// blocked returns a conflict, which callers may retry, unless the mirror's login lacks a permission.
func blocked(why error) error {
	if errors.Is(why, kerr.ClusterAuthorizationFailed) {
		return topicconfig.Errorf(command.ErrMirrorSource, "cannot promote: the profile's user lacks an ACL on the cluster: %.4000v", why)
	}
	return topicconfig.Errorf(command.ErrMirrorConflict, "cannot promote: %.4000v", why)
}

// prepare returns the topics to promote, and the names of those that need a deny ACL at the source.
func (p *promoter) prepare(ctx context.Context) (topics []*metadata.Topic, deny []string, err error) {
	var unsynced error
	if _, m := p.mirror(); m != nil && !m.Paused {
		unsynced = p.syncACLsAndTopics(ctx) // the source may have new topics and partitions
	}
	if topics, err = p.pending(); err != nil || len(topics) == 0 {
		return nil, nil, err
	}
	if err = unsynced; err == nil {
		err = p.checkBlockers(ctx, topics, p.progress(ctx))
	}
	if err == nil {
		err = p.topics.syncConfigs(ctx)
	}
	if err != nil {
		return nil, nil, blocked(err)
	}
	if p.DenyWrites {
		deny, err = topicsToDeny(ctx, p.source, namesOf(topics))
	}
	return topics, deny, err
}

func (p *promoter) checkBlockers(ctx context.Context, topics []*metadata.Topic, reports map[source.Partition]progress) error {
	readers, err := p.groups.activeGroups(ctx, topics)
	_, m := p.mirror()
	if m == nil {
		return notFound(p.name)
	}
	var all []string
	for _, t := range topics {
		for _, blocker := range blockersOf(m, t, reports, readers[t.Kafka.Name]) {
			all = append(all, fmt.Sprintf("topic %s: %s", t.Kafka.Name, blocker))
		}
	}
	if len(all) > maxBlockers {
		all = append(all[:maxBlockers], fmt.Sprintf("and %d more", len(all)-maxBlockers))
	}
	if len(all) > 0 {
		return errors.New(strings.Join(all, "; "))
	}
	return err
}

// finish promotes topics whose writes are paused.
func (p *promoter) finish(ctx context.Context, deny []string) error {
	topics, err := p.pending()
	if err != nil {
		return err
	}
	paused, cancel := context.WithTimeout(ctx, pauseTimeout)
	defer cancel()
	if err := denyWrites(paused, p.source, deny); err != nil {
		return err
	}
	reports, err := p.awaitSettled(paused, topics)
	if err != nil {
		return err
	}
	if err := p.checkBlockers(paused, topics, reports); err != nil { // a client may have returned to the source
		return err
	}
	if err := p.groups.round(paused); err != nil {
		return fmt.Errorf("copy the group offsets: %v", err)
	}
	ends, err := p.source.ListOffsets(paused, mirroredPartitions(topics...), source.End)
	if err != nil {
		return err
	}
	for partition, end := range ends {
		if end != reports[partition].End {
			return fmt.Errorf("%v was written directly at the source during the promotion", partition)
		}
	}
	return p.markPromoted(ctx, topics, reports)
}

// awaitSettled waits until every primary has paused its writes, and has then found the source's end equal to its own.
func (p *promoter) awaitSettled(ctx context.Context, topics []*metadata.Topic) (map[source.Partition]progress, error) {
	err := context.DeadlineExceeded
	for clock.Sleep(ctx, pollInterval) {
		reports := p.progress(ctx)
		if ctx.Err() != nil {
			break
		}
		if err = checkSettled(topics, reports); err == nil {
			return reports, nil
		}
	}
	return nil, err
}

func checkSettled(topics []*metadata.Topic, reports map[source.Partition]progress) error {
	for _, t := range topics {
		for _, partition := range mirroredPartitions(t) {
			switch r := reports[partition]; {
			case r.Settled == t.Mirror.Revision:
			case r.blocker() != "":
				return fmt.Errorf("%v %s", partition, r.blocker())
			default:
				return fmt.Errorf("%v ends at %d, and at %d in the source, where a transaction may be open", partition, r.End, r.SourceEnd)
			}
		}
	}
	return nil
}

// result describes the promoted topics, once they take writes or have had some time for that.
func (p *promoter) result(ctx context.Context) (*wire.MirrorStatus, error) {
	slices.Sort(p.Topics)
	for deadline := time.Now().Add(openTimeout); ; {
		status, err := p.status(ctx)
		if err != nil {
			return nil, err
		}
		closed := false
		status.Topics = slices.DeleteFunc(status.Topics, func(t wire.MirrorTopic) bool {
			_, requested := slices.BinarySearch(p.Topics, t.Name)
			closed = closed || requested && slices.ContainsFunc(t.Partitions, func(p wire.MirrorPartition) bool { return p.Problem != "" })
			return !requested
		})
		if !closed || time.Now().After(deadline) || !clock.Sleep(ctx, pollInterval) {
			return status, nil
		}
	}
}

// cancelPromotions undoes the promotions that have failed, or were left by an earlier leader. It requires the turn.
func (s *supervisor) cancelPromotions(ctx context.Context) error {
	promoting := s.topicsWhere(func(t *metadata.Topic) bool { return t.Mirror.State == wire.MirrorPromoting })
	err := s.changeTopics(ctx, promoting, func(_ *metadata.Topic, m *metadata.TopicMirror) { m.State = wire.MirrorMirroring })
	denied := s.topicsWhere(func(t *metadata.Topic) bool { return t.ReadOnly() && t.Mirror.DeniesWrites })
	if err != nil || len(denied) == 0 {
		return err
	}
	if !s.Store.Metadata().ReadBarrier(ctx) { // a deposed leader would remove the ACLs of its successor's promotion
		return wire.ErrTransientNotAccepted
	}
	if err := allowWrites(ctx, s.source, namesOf(denied)); err != nil {
		return err
	}
	return s.changeTopics(ctx, denied, func(_ *metadata.Topic, m *metadata.TopicMirror) { m.DeniesWrites = false })
}
