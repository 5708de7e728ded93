package mirror

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"sync"

	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// omission says why a group cannot be copied until a user acts, and ends with that action. It does not fail a round, but blocks a
// promotion unless that is forced.
type omission string

func (o omission) Error() string { return string(o) }

func isOmission(err error) bool {
	_, ok := errors.AsType[omission](err)
	return ok
}

const (
	errQueueName   omission = "a queue in this cluster has its name: delete the queue"
	errInvalidID   omission = "its id is empty, too long or not UTF-8, so it cannot exist here: delete it at the source"
	errLocalBehind omission = "it has been used here, and has later offsets at the source: stop it here, and if that is not enough, " +
		"delete its offsets in the unpromoted topics here"
	errIggyBehind omission = "it has been used here, and has a later offset at the source: stop it, and set or delete its offset here"
)

var errOffsetsDiffer = errors.New("its last offsets at the source have not been copied yet")

// groupResult is the result of offering the offsets of a group, or the progress of a queue.
type groupResult struct {
	copied bool // they have reached their owner
	local  bool // it has been used in this cluster
	err    error
}

func resultOf(o coordinator.MirrorOutcome) groupResult {
	switch o {
	case coordinator.MirrorStored:
		return groupResult{copied: true}
	case coordinator.MirrorLocal:
		return groupResult{copied: true, local: true}
	case coordinator.MirrorLocalBehind:
		return groupResult{copied: true, local: true, err: errLocalBehind}
	case coordinator.MirrorDiffers:
		return groupResult{err: errOffsetsDiffer}
	case coordinator.MirrorFull:
		return groupResult{err: coordinator.ErrOffsetsFull}
	case coordinator.MirrorInvalid:
		return groupResult{err: errInvalidID}
	default:
		return groupResult{err: coordinator.ErrUnavailable}
	}
}

// roundResult is the result of offering a round.
type roundResult struct {
	groups      map[string]groupResult
	iggyBehind  []reader // see errIggyBehind
	iggyFailure error
}

// failure returns an error that a later round may not have.
func (result roundResult) failure() error {
	for name, g := range result.groups {
		if g.err != nil && !isOmission(g.err) {
			return groupError(name, g.err)
		}
	}
	return result.iggyFailure
}

// offer makes one attempt to store all that a round has of the selected groups and of Iggy's consumers.
func (l *link) offer(
	ctx context.Context, m *metadata.Mirror, r *offsetRound, groups sourceGroups, targets offsetTargets, compareOnly bool,
) (result roundResult) {
	ctx, cancel := context.WithTimeout(ctx, storeRoundTimeout)
	defer cancel()
	var others sync.WaitGroup
	var queues map[string]groupResult
	others.Go(func() {
		result.iggyBehind, result.iggyFailure = l.offerConsumerOffsets(ctx, m, r, targets, compareOnly)
	})
	others.Go(func() { queues = l.offerQueues(ctx, groups, targets, compareOnly) })
	result.groups = l.offerGroupOffsets(ctx, groups, targets, compareOnly)
	others.Wait()
	maps.Copy(result.groups, queues)
	return result
}

func (l *link) offerGroupOffsets(ctx context.Context, groups sourceGroups, targets offsetTargets, compareOnly bool) map[string]groupResult {
	var commits []coordinator.MirrorCommit
	results := map[string]groupResult{}
	for name, group := range groups {
		c, err := targets.commit(name, group)
		switch c.CompareOnly = compareOnly; {
		case err == nil && len(c.Offsets)+len(c.Defaults) == 0:
		case name == "": // which some sources refuse to describe
			results[name] = groupResult{err: errInvalidID}
		case err != nil, l.Store.Catalog().Queue(name) != nil: // offsets would make it a consumer group, which share consumers cannot join
			results[name] = groupResult{err: cmp.Or[error](err, errQueueName)}
		default:
			commits = append(commits, c)
		}
	}
	outcomes := runCommits(ctx, l.Router, commits)
	for _, c := range commits {
		results[c.Group] = resultOf(outcomes[c.Group])
	}
	return results
}
