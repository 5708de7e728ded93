package upkeep

import (
	"errors"
	"slices"

	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

// ReplaceObjects has the primary make one attempt, in the background, to upload the lost objects with some base offsets again. It
// ignores those whose segments are not local.
func (p Partition) ReplaceObjects(bases []uint64) error {
	plan, leads := p.planTiering()
	if !leads {
		return wire.ErrTransientNotAccepted
	}
	state := p.tierState()
	state.mu.Lock()
	defer state.mu.Unlock()
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(state.lost, bases))))
	state.lost = slices.DeleteFunc(all, func(base uint64) bool { return base < plan.Local[0].BaseOffset })
	p.s.retention.due.Add(p)
	return nil
}

// nextLost returns the oldest local segment whose object is to be replaced.
func (s *tierState) nextLost(plan *tierPlan) (segment.Info, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for ; len(s.lost) > 0; s.lost = s.lost[1:] {
		for _, seg := range plan.Local {
			if seg.BaseOffset == s.lost[0] && seg.BaseOffset < seg.NextOffset && seg.NextOffset <= plan.Manifest.End() {
				return seg, true
			}
		}
	}
	return segment.Info{}, false
}

// replace uploads a segment again if its object is indeed lost. It does not retry, since that would block the partition's other uploads.
// The metadata leader repeats its request.
func (j *tierJob) replace(seg segment.Info) error {
	_, err := j.verifyObjects([]segment.Info{seg})
	if tier.IsLost(err) {
		err = j.uploadAgain(seg, err)
	}
	if state := j.part.tierState(); !errors.Is(err, errNoSlot) {
		state.mu.Lock()
		defer state.mu.Unlock()
		state.lost = slices.DeleteFunc(state.lost, func(base uint64) bool { return base == seg.BaseOffset })
	}
	return err
}

// uploadAgain verifies the whole new object, so that a store that corrupts it again causes an error, and not an endless loop.
func (j *tierJob) uploadAgain(seg segment.Info, problem error) error {
	if err := j.upload(seg, true); err != nil {
		return err
	}
	j.s.tierLog.Log(j.s.cfg.Logger.Warn, "an object failed verification and was uploaded again", j.part.Labels("error", problem)...)
	return nil
}
