package keeper

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/wire"
)

const (
	maxVerifications  = 4 // concurrent calls of Verify on a node
	concurrentFooters = 8
	// A page ends after this time or number of problems.
	pageTime     = 2 * time.Second
	pageProblems = 1000
	// downloadTimeout limits the deep verification of a few objects.
	downloadTimeout = 20 * time.Minute
)

// Problem is an object that is missing, corrupt or archived.
type Problem struct {
	Object     string // with the location
	Base, Next uint64 // its offsets
	Cause      string
	Local      bool // its segment is still on the disks

	name tier.Name
}

// Verification is one page of the result of [Keeper.Verify].
type Verification struct {
	Objects  int
	Bytes    uint64 // of the objects
	Problems []Problem
	More     bool
	Next     uint64 // the offset at which the next page begins

	intact []tier.Name // verified completely
}

// Verify reads the footers of a partition's objects from an offset on, and with deep all their blocks. It reports its results to
// the metadata leader, which has lost objects replaced.
func (k *Keeper) Verify(ctx context.Context, t *metadata.Topic, p metadata.Partition, from uint64, deep bool) (Verification, error) {
	if k.bucket == nil {
		return Verification{}, command.Refusef(wire.ErrFeatureUnavailable, "%v", ErrNoLocation)
	}
	if k.verifying.Acquire(ctx, 1) != nil {
		return Verification{}, wire.ErrTransientNotAccepted
	}
	defer k.verifying.Release(1)
	page, err := verifyPage(ctx, k.bucket, clusterView{k.cfg}, partition{t, p}, from, deep)
	var localStart uint64
	if err == nil && len(page.Problems) > 0 {
		localStart, err = k.localStart(ctx, partition{t, p})
	}
	if err != nil {
		return Verification{}, err
	}
	found := objectReport{Intact: page.intact}
	for i, problem := range page.Problems {
		page.Problems[i].Local, found.Lost = problem.Next > localStart, append(found.Lost, problem.name)
	}
	k.report(ctx, found)
	return page, nil
}

func verifyPage(ctx context.Context, store objstore.Store, source partitionSource, p partition, from uint64, deep bool) (
	page Verification, _ error,
) {
	v, err := source.inventory(ctx, p)
	if err != nil {
		return page, err
	}
	remaining := slices.DeleteFunc(slices.Clone(v.objects), func(o tier.Object) bool { return o.Next <= from })
	concurrent, began := concurrentFooters, time.Now()
	if deep {
		concurrent = 1
	}
	for batch := range slices.Chunk(remaining, concurrent) {
		if page.More = page.Objects > 0 && time.Since(began) >= pageTime || len(page.Problems) >= pageProblems; page.More {
			break
		}
		problems, err := verifyObjects(ctx, store, v, batch, deep)
		if err != nil {
			return page, command.Refusef(wire.ErrCannotReadMessage, "cannot read the object store: %v", err)
		}
		page.Problems = append(page.Problems, problems...)
		for _, o := range batch {
			page.Objects, page.Bytes, page.Next = page.Objects+1, page.Bytes+uint64(o.Size), o.Next
			if deep && len(problems) == 0 {
				page.intact = append(page.intact, v.name(o))
			}
		}
	}
	if len(page.Problems) == 0 {
		return page, nil
	}
	now, err := source.inventory(ctx, p) // an object may have been collected in the meantime
	page.Problems = slices.DeleteFunc(page.Problems, func(p Problem) bool { return now.floor.Dead(v.name(tier.Object{Next: p.Next})) })
	return page, err
}

// verifyObjects checks objects concurrently. It fails if the store does not say what has become of one.
func verifyObjects(ctx context.Context, store objstore.Store, v inventory, objects []tier.Object, deep bool) ([]Problem, error) {
	limit := requestTimeout
	if deep {
		limit = downloadTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	results := task.Map(objects, func(o tier.Object) error { return tier.VerifyObject(ctx, store, v.name(o).String(), o, deep) })
	var problems []Problem
	for i, o := range objects {
		problem := Problem{Object: store.String() + "/" + v.name(o).String(), Base: o.Base, Next: o.Next, name: v.name(o)}
		switch err := results[i]; {
		case err == nil:
			continue
		case errors.Is(err, fs.ErrNotExist):
			problem.Cause = "missing"
		case errors.Is(err, objstore.ErrArchived):
			problem.Cause = "archived"
		case tier.IsLost(err):
			problem.Cause = err.Error()
		default:
			return nil, err
		}
		problems = append(problems, problem)
	}
	return problems, nil
}
