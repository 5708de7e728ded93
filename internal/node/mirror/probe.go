package mirror

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/mirror/convert"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
)

// probeTimeout bounds how long the local reads for one response delay its other partitions.
const probeTimeout = 2 * time.Second

// checkProbes fails each probe of a response that does not match the copy. It reads local logs, so c.mu must not be held.
func (f *fetcher) checkProbes(ctx context.Context, r *fetch) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	for i := range r.asked {
		if a := &r.asked[i]; a.probe && a.err == nil && !a.deferred {
			a.err = f.checkProbe(ctx, a)
		}
	}
}

// checkProbe compares the copy's last offset with the source's, as far as both still have it. Equal epochs are not enough: they repeat in a
// recreated topic, and in a source that has returned to an older copy of its disks.
func (f *fetcher) checkProbe(ctx context.Context, a *askedPartition) error {
	began, last := a.session.began, a.next-1
	if epoch, found := convert.EpochAt(a.answer, last); found && began.Epoch >= 0 && epoch != began.Epoch {
		return truncated(int64(last), began.End)
	}
	original, found := digestAt(*a.answer, last)
	if !found || last < began.Start {
		return nil
	}
	local := localLog{topic: a.topic, part: a.session.copy.part, budget: f.c.Store.NewBudget(nil)}
	copied, _, err := local.read(ctx, last)
	if err != nil && ctx.Err() != nil { // a record that is lost or corrupt here must not block the later ones
		return fmt.Errorf("read the local log at offset %d: %w", last, err)
	}
	if len(copied) > 0 && copied[0].offset == last && (copied[0].key != original.key || copied[0].value != original.value) {
		return stopf("the source has another record at offset %d: its log was truncated or recreated", last)
	}
	return nil
}

// digestAt finds a visible record in the first batch of a response. An invalid batch has none.
func digestAt(p kmsg.FetchResponseTopicPartition, offset uint64) (d recordDigest, found bool) {
	p.RecordBatches, _, _ = recordbatch.ParseFetched(p.RecordBatches)
	digests, _, err := digestResponse(&p, offset)
	if err != nil || len(digests) == 0 {
		return d, false
	}
	return digests[0], digests[0].offset == offset
}
